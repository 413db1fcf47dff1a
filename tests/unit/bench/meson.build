bench_tests = files(
  'histogram_test.cc',
  'request_test.cc',
  'run_test.cc',
)
