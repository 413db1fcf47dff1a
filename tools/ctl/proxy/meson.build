# These lie on the path of a request, unlike the rest of topoctl.
proxy_sources = files(
  'cluster.cc',
  'connection.cc',
  'core/request.cc',
  'core/session.cc',
  'core/watches.cc',
  'grpc_client.cc',
  'metrics.cc',
  'peer_user.cc',
  'probe.cc',
  'proxy.cc',
  'route.cc',
  'stream.cc',
)
command_sources += files('command.cc')
