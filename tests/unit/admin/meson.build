admin_tests = files(
  'four_letter_test.cc',
  'http_status_test.cc',
  'metrics_test.cc',
  'text_test.cc',
)
