client_test = executable('client_test',
  'contender_test.cc',
  'lock_test.cc',
  'login_test.cc',
  'queue_test.cc',
  'session_test.cc',
  'tls_end_test.cc',
  '../tls/certificates.cc',
  kwargs : test_program,
  dependencies : [client_dep, gtest_main_dep, gmock_dep])
test('client', client_test, protocol : 'gtest', suite : unit_suites, timeout : 60)
