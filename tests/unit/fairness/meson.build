fairness_tests = files(
  'fair_queue_test.cc',
  'log_window_test.cc',
)
