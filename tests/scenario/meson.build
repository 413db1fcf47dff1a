# Regression tests for the bugs of other systems, with one server and with several.
server_scenarios = files(
  'disk_test.cc',
  'epochs_test.cc',
  'one_node.cc',
  'ordering_test.cc',
  'sessions_test.cc',
  'stored_state_test.cc',
  'watches_test.cc',
)
ensemble_scenarios = files(
  'ensemble_crash_test.cc',
  'ensemble_election_test.cc',
  'ensemble_guest_test.cc',
  'ensemble_synchronisation_test.cc',
)
