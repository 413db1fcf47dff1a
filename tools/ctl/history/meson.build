# The simulator replays its members' history with these.
replay_sources = files(
  'live_log.cc',
  'replay.cc',
)

ctl_sources += replay_sources
ctl_sources += files(
  'changes.cc',
  'kinds.cc',
  'local_history.cc',
)
command_sources += files(
  'history_command.cc',
  'past.cc',
  'revert_command.cc',
)
