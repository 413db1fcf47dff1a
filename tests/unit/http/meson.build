http_tests = files(
  'request_test.cc',
  'server_test.cc',
  'tls_test.cc',
  'tokens_test.cc',
)
