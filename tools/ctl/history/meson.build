ctl_sources += files(
  'changes.cc',
  'kinds.cc',
  'recent_changes.cc',
  'rollback.cc',
  'undo.cc',
)
command_sources += files(
  'history_command.cc',
  'revert_command.cc',
  'undo_command.cc',
)
