ctl_sources += files(
  'changes.cc',
  'kinds.cc',
)
command_sources += files(
  'history_command.cc',
  'revert_command.cc',
)
