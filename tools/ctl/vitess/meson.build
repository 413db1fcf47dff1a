ctl_sources += files(
  'cell_members.cc',
  'ensembles.cc',
  'record_kinds.cc',
  'registry_sync.cc',
  'restore_check.cc',
  'routing_check.cc',
  'serving_check.cc',
  'topology.cc',
  'topology_check.cc',
  'validation.cc',
)
command_sources += files(
  'cell_commands.cc',
  'topology_commands.cc',
)
