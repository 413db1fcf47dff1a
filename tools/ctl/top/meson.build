ctl_sources += files(
  'estimate.cc',
  'sessions.cc',
  'terminal.cc',
  'view.cc',
)
command_sources += files(
  'command.cc',
  'listing_commands.cc',
)
