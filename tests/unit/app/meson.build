app_tests = files(
  'certificate_expiry_test.cc',
  'options_test.cc',
)
