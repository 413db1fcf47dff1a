ctl_sources += files(
  'counts.cc',
  'ledger.cc',
  'mirror.cc',
  'side.cc',
  'writer.cc',
)
command_sources += files(
  'command.cc',
)
