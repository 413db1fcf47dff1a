system_tests = files(
  'core_sharing_test.cc',
  'logging_test.cc',
  'service_manager_test.cc',
  'worker_test.cc',
)
