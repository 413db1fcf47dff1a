sasl_tests = files(
  'credentials_test.cc',
  'jaas_test.cc',
  'login_test.cc',
)
