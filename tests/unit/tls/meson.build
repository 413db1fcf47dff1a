tls_tests = files(
  'access_test.cc',
  'authority_test.cc',
  'chain_cache_test.cc',
  'odd_client_test.cc',
  'port_keys_test.cc',
  'session_test.cc',
  'stores_test.cc',
  'subject_test.cc',
)
