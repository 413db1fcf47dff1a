# The simulator replays its members' history with these.
replay_sources = files(
  'live_log.cc',
  'replay.cc',
)

history_sources = replay_sources + files(
  'changes.cc',
  'history_command.cc',
  'kinds.cc',
  'local_history.cc',
  'past.cc',
  'revert_command.cc',
)
