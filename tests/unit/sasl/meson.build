test('sasl', executable('sasl_test',
    'credentials_test.cc',
    'jaas_test.cc',
    'login_test.cc',
    kwargs : test_program,
    cpp_args : '-DJAVA_LOGINS="@0@"'.format(meson.current_source_dir() / 'java_logins.txt'),
    dependencies : [sasl_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites)
