bench_test = executable('bench_test',
  'histogram_test.cc',
  'request_test.cc',
  'run_test.cc',
  kwargs : test_program,
  dependencies : [bench_dep, gtest_main_dep, gmock_dep])
test('bench', bench_test, protocol : 'gtest', suite : unit_suites, timeout : 120)
