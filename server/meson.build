subdir('admin')
subdir('app')
subdir('config')
subdir('grpc')
subdir('http')
subdir('join')
subdir('loop')
subdir('monitor')
subdir('net')
subdir('record')
subdir('recovery')
subdir('replica')
subdir('sasl')
subdir('state')
subdir('system')
subdir('tls')
subdir('fairness')
subdir('zab')

# Each library is one unity unit, and each unit compiles the templates of asio, protobuf and nlohmann
# again. The libraries are therefore few, and do not follow the layers, which tools/tidy checks.

# topoctl links these two as well. They refer to each other.
core_needs = [storage_dep, tls_session_dep, etcd_dep, peer_dep, status_dep, asio_dep, fmt_dep,
  gssapi_dep, json_dep, spdlog_dep]
core_lib = static_library('core',
  state_sources, fairness_sources, zab_sources, replica_sources, recovery_sources,
  kwargs : hot_code,
  dependencies : core_needs)
support_lib = static_library('support',
  system_sources, config_sources, join_sources, sasl_sources, http_sources,
  kwargs : hot_code,
  cpp_args : '-DTOPOD_VERSION="@0@"'.format(meson.project_version()),
  dependencies : core_needs)
core_dep = declare_dependency(link_with : [core_lib, support_lib], dependencies : core_needs)

# These two also refer to each other.
server_needs = [core_dep, nghttp2_dep, prometheus_dep]
serving_lib = static_library('serving', grpc_sources, loop_sources, net_sources, monitor_sources,
  kwargs : hot_code,
  dependencies : server_needs)
app_lib = static_library('app', record_sources, admin_sources, app_sources,
  kwargs : hot_code,
  dependencies : server_needs)
server_dep = declare_dependency(link_with : [serving_lib, app_lib], dependencies : server_needs)

topod = executable('topod', 'main.cc',
  kwargs : hot_code,
  dependencies : server_dep,
  link_whole : commit,
  install_rpath : bundled_libraries,
  install : true)
