ctl_sources += files(
  'client_flags.cc',
  'installation.cc',
  'join_client.cc',
  'joining.cc',
  'new_server.cc',
  'rekeying.cc',
  'running_server.cc',
  'service.cc',
  'settings.cc',
)
command_sources += files(
  'client_command.cc',
  'commands.cc',
  'init_command.cc',
  'invite_command.cc',
  'join_command.cc',
  'leave_command.cc',
  'rekey_command.cc',
)
