data_sources = files(
  'acl_commands.cc',
  'commands.cc',
  'editor.cc',
  'inheritance.cc',
  'lockout.cc',
  'put_command.cc',
  'removal.cc',
  'search_commands.cc',
  'sequence.cc',
  'snapshot.cc',
  'value.cc',
  'watch_command.cc',
)
