ctl_sources += files(
  'gateway.cc',
  'member.cc',
  'no_session.cc',
  'presented.cc',
)
