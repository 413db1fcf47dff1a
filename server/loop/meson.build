# The loop and what stands between it and the disk; and who has changed what, in a file.
loop_lib = static_library('loop',
  'disk_monitor.cc',
  'event_loop.cc',
  'heap_trimmer.cc',
  'housekeeper.cc',
  'log_adapter.cc',
  'login_adapter.cc',
  'memory_budget.cc',
  'memory_monitor.cc',
  'snapshot_adapter.cc',
  'snapshot_receiver.cc',
  'snapshot_sender.cc',
  'space_budget.cc',
  'tree_adapter.cc',
  '../audit/audit_line.cc',
  '../audit/audit_log.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [recovery_dep, sasl_dep, asio_dep, json_dep])
loop_dep = declare_dependency(
  link_with : loop_lib,
  include_directories : root_include,
  dependencies : [recovery_dep, sasl_dep, asio_dep, json_dep])
