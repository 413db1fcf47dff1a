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
  'certificate_ends.cc',
  'client_access.cc',
  'config_reader.cc',
  'door.cc',
  'ensemble_log.cc',
  'key_watch.cc',
  'main.cc',
  'member_links.cc',
  'monitoring.cc',
  'named_files.cc',
  'named_hosts.cc',
  'options.cc',
  'own_session.cc',
  'server.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [admin_dep, net_dep],
  link_whole : commit,
  install : true)
