client_tests = files(
  'contender_test.cc',
  'lock_test.cc',
  'login_test.cc',
  'queue_test.cc',
  'session_test.cc',
  'tls_end_test.cc',
)
