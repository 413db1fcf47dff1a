# From a disk to a running replica.
recovery_lib = static_library('recovery',
  'feature_level.cc',
  'forced_recovery.cc',
  'listed_members.cc',
  'log_place.cc',
  'lost_data.cc',
  'open_directory.cc',
  'replay.cc',
  'replica_config.cc',
  'rewind.cc',
  'rewind_in_place.cc',
  'salvage.cc',
  'startup.cc',
  'state_rows.cc',
  'stopped_tree.cc',
  'stored_tree.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [replica_dep, storage_dep, config_dep, system_dep])
recovery_dep = declare_dependency(
  link_with : recovery_lib,
  include_directories : root_include,
  dependencies : [replica_dep, storage_dep, config_dep, system_dep])
