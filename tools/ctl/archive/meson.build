# The simulator replays its members' history with these.
replay_sources = files('live_log.cc', 'replay.cc')

ctl_sources += replay_sources + files('backup.cc', 'local_history.cc')
command_sources += files('past.cc')
