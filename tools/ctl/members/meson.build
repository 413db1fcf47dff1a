ctl_sources += files(
  'agreed_members.cc',
  'change.cc',
  'held_locks.cc',
  'maintenance.cc',
  'newcomers.cc',
  'operator_login.cc',
  'owners.cc',
  'quorum_check.cc',
  'roles.cc',
  'standby.cc',
)
command_sources += files(
  'commands.cc',
  'ensemble_commands.cc',
  'maintenance_commands.cc',
  'recover_command.cc',
)
