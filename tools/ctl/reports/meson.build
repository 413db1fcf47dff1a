ctl_sources += files(
  'connections.cc',
  'discovery.cc',
  'fetch.cc',
  'gateway.cc',
  'member.cc',
  'no_session.cc',
  'text_status.cc',
)
