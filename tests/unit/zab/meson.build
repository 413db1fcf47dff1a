test('zab', executable('zab_test',
    'bootstrap_test.cc',
    'election_test.cc',
    'journal_test.cc',
    'quorum_test.cc',
    'sync_plan_test.cc',
    kwargs : test_program,
    dependencies : [zab_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites)
