test('record', executable('record_test',
    'log_copy_test.cc',
    'recorder_store_test.cc',
    'sketch_test.cc',
    kwargs : test_program,
    dependencies : [record_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites, timeout : 120)
