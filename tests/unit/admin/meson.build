admin_test = executable('admin_test',
  'four_letter_test.cc',
  'text_test.cc',
  kwargs : test_program,
  # g++ 12 with sanitizers sees an uninitialized value within its own <regex>.
  cpp_args : cpp.get_supported_arguments('-Wno-maybe-uninitialized'),
  dependencies : [admin_dep, config_dep, gtest_main_dep, gmock_dep])
test('status', executable('status_test',
    'http_status_test.cc',
    'metrics_test.cc',
    kwargs : test_program,
    dependencies : [admin_dep, net_dep, config_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites, timeout : 60)
test('admin', admin_test, protocol : 'gtest', suite : unit_suites, timeout : 120)
