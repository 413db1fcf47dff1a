top_sources = files(
  'command.cc',
  'estimate.cc',
  'listing_commands.cc',
  'terminal.cc',
  'view.cc',
)
