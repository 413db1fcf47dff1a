ctl_sources += files(
  'barrier.cc',
  'hand_back.cc',
  'key_files.cc',
  'machine.cc',
  'prepare.cc',
  'programs.cc',
  'switch.cc',
  'translation.cc',
  'voters.cc',
  'zookeeper_service.cc',
)
command_sources += files('commands.cc')
