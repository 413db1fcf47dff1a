top_sources = files(
  'command.cc',
  'estimate.cc',
  'terminal.cc',
  'view.cc',
)
