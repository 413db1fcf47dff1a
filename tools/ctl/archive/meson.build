# The simulator replays its members' history with these.
replay_sources = files('live_log.cc', 'replay.cc')

ctl_sources += replay_sources + files(
  'backup.cc',
  'free_memory.cc',
  'history_source.cc',
  'remote_history.cc',
  'temporary_files.cc',
)
command_sources += files('past.cc')
