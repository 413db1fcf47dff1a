ctl_sources += files(
  'owners.cc',
  'queues.cc',
)
command_sources += files(
  'commands.cc',
)
