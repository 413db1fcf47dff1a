test('audit', executable('audit_test',
    'audit_line_test.cc',
    'audit_log_test.cc',
    '../state/state_driver.cc',
    kwargs : test_program,
    dependencies : [loop_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites)
