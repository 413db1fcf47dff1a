# These lie on the path of a request, unlike the rest of topoctl.
proxy_sources = files(
  'cluster.cc',
  'connection.cc',
  'core/http2_relay.cc',
  'core/request.cc',
  'core/session.cc',
  'core/session_deadline.cc',
  'core/watches.cc',
  'grpc_client.cc',
  'metrics.cc',
  'peer_user.cc',
  'port.cc',
  'probe.cc',
  'proxy.cc',
  'route.cc',
  'status_socket.cc',
  'stream.cc',
)
ctl_sources += files('status.cc')
command_sources += files('command.cc')
