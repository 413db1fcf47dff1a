# What a server writes down about itself: lines of JSON in memory and in a file.
record_lib = static_library('record',
  'log_copy.cc',
  'record_file.cc',
  'recorder_store.cc',
  'sketch.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [config_dep, storage_dep, system_dep, json_dep])
record_dep = declare_dependency(
  link_with : record_lib,
  include_directories : root_include,
  dependencies : [config_dep, storage_dep, system_dep, json_dep])
