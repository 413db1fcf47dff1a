record_tests = files(
  'log_copy_test.cc',
  'recorder_store_test.cc',
  'sketch_test.cc',
)
