ctl_sources += files(
  'password_login.cc',
  'ticket_login.cc',
)
