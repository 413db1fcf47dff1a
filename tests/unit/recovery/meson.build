test('recovery', executable('recovery_test',
    'feature_level_test.cc',
    'installed_tree_test.cc',
    'member_start_test.cc',
    'refused_start_test.cc',
    'rewind_test.cc',
    'small_files_test.cc',
    '../state/state_driver.cc',
    kwargs : test_program,
    dependencies : [recovery_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : [unit_suites, 'asan'], timeout : 120)

# Those that also run what was started.
test('startup', executable('startup_test',
    'newer_data_test.cc',
    'startup_salvage_test.cc',
    'startup_test.cc',
    '../../scenario/one_node.cc',
    '../state/state_driver.cc',
    '../storage/simulated_file.cc',
    kwargs : test_program,
    dependencies : [loop_dep, gtest_main_dep, gmock_dep]),
  protocol : 'gtest', suite : [unit_suites, 'asan'], timeout : 120)
