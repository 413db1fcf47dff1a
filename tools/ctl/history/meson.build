ctl_sources += files(
  'changes.cc',
  'deployment_undo.cc',
  'event_merger.cc',
  'events.cc',
  'evidence.cc',
  'kinds.cc',
  'recent_changes.cc',
  'record_guard.cc',
  'rollback.cc',
  'selection.cc',
  'undo.cc',
)
command_sources += files(
  'history_command.cc',
  'revert_command.cc',
  'undo_command.cc',
)
