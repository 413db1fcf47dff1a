mirror_sources = files(
  'command.cc',
  'counts.cc',
  'ledger.cc',
  'mirror.cc',
  'side.cc',
  'writer.cc',
)
