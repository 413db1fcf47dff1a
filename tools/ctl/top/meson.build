ctl_sources += files(
  'estimate.cc',
  'terminal.cc',
  'view.cc',
)
command_sources += files(
  'command.cc',
  'listing_commands.cc',
)
