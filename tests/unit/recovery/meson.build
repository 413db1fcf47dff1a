recovery_tests = files(
  'feature_level_test.cc',
  'installed_tree_test.cc',
  'member_start_test.cc',
  'newer_data_test.cc',
  'refused_start_test.cc',
  'rewind_test.cc',
  'small_files_test.cc',
  'startup_salvage_test.cc',
  'startup_test.cc',
)
