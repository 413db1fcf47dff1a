test('app', executable('app_test',
    'certificate_expiry_test.cc',
    'options_test.cc',
    '../../../server/app/certificate_expiry.cc',
    '../../../server/app/options.cc',
    kwargs : test_program,
    dependencies : [loop_dep, net_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites)
