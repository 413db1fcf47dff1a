vitess_sources = files(
  'cell_commands.cc',
  'cell_members.cc',
  'message.cc',
  'message_json.cc',
  'topology.cc',
  'topology_check.cc',
  'topology_commands.cc',
)
