test('system', executable('system_test',
    'logging_test.cc',
    'service_manager_test.cc',
    kwargs : test_program,
    dependencies : [system_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites)
