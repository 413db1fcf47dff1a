system_tests = files(
  'logging_test.cc',
  'service_manager_test.cc',
  'worker_test.cc',
)
