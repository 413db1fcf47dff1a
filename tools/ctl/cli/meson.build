ctl_sources += files(
  'cell_roots.cc',
  'child_process.cc',
  'client_addresses.cc',
  'clusters.cc',
  'config_file.cc',
  'connect_string.cc',
  'connections.cc',
  'consent.cc',
  'context.cc',
  'deployment.cc',
  'interruption.cc',
  'local_server.cc',
  'request_length.cc',
  'super_znode.cc',
  'walk.cc',
  'znodes.cc',
)
command_sources += files(
  'command_line.cc',
  'completion.cc',
  'habits.cc',
  'help_commands.cc',
)
