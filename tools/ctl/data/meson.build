ctl_sources += files(
  'editor.cc',
  'inheritance.cc',
  'lockout.cc',
  'removal.cc',
  'sequence.cc',
  'snapshot.cc',
  'value.cc',
)
command_sources += files(
  'acl_commands.cc',
  'commands.cc',
  'put_command.cc',
  'search_commands.cc',
  'watch_command.cc',
)
