ctl_sources += files(
  'editor.cc',
  'lockout.cc',
  'password.cc',
  'removal.cc',
)
command_sources += files(
  'acl_commands.cc',
  'commands.cc',
  'import_commands.cc',
  'put_command.cc',
  'quota_commands.cc',
  'search_commands.cc',
  'watch_command.cc',
)
