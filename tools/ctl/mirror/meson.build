ctl_sources += files(
  'counters.cc',
  'cut_over.cc',
  'guards.cc',
  'ledger.cc',
  'mirror.cc',
  'scan.cc',
  'side.cc',
  'writer.cc',
)
command_sources += files(
  'command.cc',
)
