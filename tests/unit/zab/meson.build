zab_tests = files(
  'bootstrap_test.cc',
  'election_test.cc',
  'journal_test.cc',
  'quorum_test.cc',
  'sync_plan_test.cc',
)
