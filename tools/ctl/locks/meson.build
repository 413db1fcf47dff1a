ctl_sources += files(
  'child_process.cc',
  'queues.cc',
)
command_sources += files(
  'commands.cc',
)
