# What the operating system gives.
system_lib = static_library('system',
  'bus_errors.cc',
  'clock.cc',
  'disk.cc',
  'entropy.cc',
  'logging.cc',
  'service_manager.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [proto_dep, fmt_dep, spdlog_dep])
system_dep = declare_dependency(
  link_with : system_lib,
  include_directories : root_include,
  dependencies : [proto_dep, fmt_dep, spdlog_dep])
