client_lib = static_library('client',
  'core/contender.cc',
  'core/error.cc',
  'core/leader_watch.cc',
  'core/queue.cc',
  'core/recipes.cc',
  'core/request.cc',
  'core/session.cc',
  'core/tls_end.cc',
  'core/watch_table.cc',
  'address.cc',
  'blocking_connection.cc',
  'client.cc',
  'connection.cc',
  'four_letter.cc',
  'lock.cc',
  'recipe_runner.cc',
  'tls.cc',
  kwargs : hot_code,
  dependencies : [tls_session_dep, asio_dep, json_dep])
client_dep = declare_dependency(link_with : client_lib, dependencies : [tls_session_dep, asio_dep])

# For programs elsewhere: one archive, and the headers in the folders by which they include each other.
client_headers = 'topod'
client_archive = static_library('topod-client',
  link_whole : [client_lib, tls_session_lib, proto_lib],
  install : true)
install_headers(
  'address.h',
  'client.h',
  'connection.h',
  'core/contender.h',
  'core/error.h',
  'core/leader_watch.h',
  'core/login.h',
  'core/queue.h',
  'core/recipes.h',
  'core/request.h',
  'core/session.h',
  'core/watch_table.h',
  'four_letter.h',
  'lock.h',
  'recipe_runner.h',
  'tls.h',
  preserve_path : true,
  subdir : client_headers / 'tools/client')
install_headers(
  '../../proto/codes.h',
  '../../proto/ids.h',
  '../../proto/jute.h',
  '../../proto/records.h',
  subdir : client_headers / 'proto')
import('pkgconfig').generate(
  name : 'topod-client',
  description : 'Client of topod and ZooKeeper, with locks and elections',
  subdirs : client_headers,
  # By name: for the target itself, users would need all that it is compiled with.
  libraries : ['-L${libdir}', '-ltopod-client', threads],
  requires : ['libssl', 'libcrypto'],
  # asio's classes depend on them; here and there they must be the same.
  extra_cflags : asio_args)
