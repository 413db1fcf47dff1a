# The order is the direction of the includes: each library may use those above it.
subdir('system')
subdir('state')
subdir('tls')
subdir('config')
subdir('join')
subdir('sasl')
subdir('http')
subdir('zab')
subdir('replica')
subdir('grpc')
subdir('recovery')
subdir('loop')
subdir('record')
subdir('admin')
subdir('net')

topod = executable('topod',
  'main.cc',
  'app/certificate_expiry.cc',
  'app/check_files.cc',
  'app/check_hosts.cc',
  'app/client_access.cc',
  'app/config_reader.cc',
  'app/credentials.cc',
  'app/ensemble_log.cc',
  'app/join_service.cc',
  'app/key_reloader.cc',
  'app/loopback_session.cc',
  'app/member_links.cc',
  'app/monitoring.cc',
  'app/options.cc',
  'app/readiness.cc',
  'app/restart_check.cc',
  'app/server.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [admin_dep, net_dep],
  link_whole : commit,
  install : true)
