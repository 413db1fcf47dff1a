test('join', executable('join_test',
    'join_test.cc',
    kwargs : test_program,
    dependencies : [join_dep, gtest_main_dep]),
  protocol : 'gtest', suite : unit_suites)
