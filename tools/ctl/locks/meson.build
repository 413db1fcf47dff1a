ctl_sources += files(
  'queues.cc',
)
command_sources += files(
  'commands.cc',
)
