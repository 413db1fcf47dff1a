# Named histories: what went wrong elsewhere, told to one server, one test for each.
test('scenario', executable('scenario_test',
    'disk_test.cc',
    'epochs_test.cc',
    'one_node.cc',
    'ordering_test.cc',
    'sessions_test.cc',
    'stored_state_test.cc',
    'watches_test.cc',
    '../unit/state/state_driver.cc',
    '../unit/storage/simulated_file.cc',
    kwargs : test_program,
    dependencies : [loop_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites, timeout : 120)

# Histories of several servers, without disks and clocks.
test('ensemble', executable('ensemble_test',
    'ensemble_crash_test.cc',
    'ensemble_election_test.cc',
    'ensemble_guest_test.cc',
    'ensemble_synchronisation_test.cc',
    '../unit/replica/ensemble_clients.cc',
    '../unit/replica/ensemble_driver.cc',
    kwargs : test_program,
    dependencies : [recovery_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : unit_suites, timeout : 120)
