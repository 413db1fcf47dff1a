test('http', executable('http_test',
    'request_test.cc',
    'server_test.cc',
    'tls_test.cc',
    'tokens_test.cc',
    '../tls/certificates.cc',
    kwargs : test_program,
    dependencies : [http_server_dep, net_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites, timeout : 60)
