# The files that include CLI11 are in command_sources, so that it is compiled only once.
ctl_sources = []
command_sources = []
subdir('archive')
subdir('base')
subdir('cli')
subdir('data')
subdir('doctor')
subdir('history')
subdir('locks')
subdir('login')
subdir('members')
subdir('mirror')
subdir('nodes')
subdir('proxy')
subdir('reports')
subdir('setup')
subdir('takeover')
subdir('top')
subdir('transfer')
subdir('ui')
subdir('vitess')

ctl_needs = [client_dep, core_dep, topodata_dep, snappy_dep]
# Clients wait for the conversions of a takeover.
zookeeper_lib = static_library('zookeeper', zookeeper_sources,
  kwargs : hot_code,
  dependencies : ctl_needs)
ctl_lib = static_library('ctl', ctl_sources,
  kwargs : cold_code,
  dependencies : ctl_needs)
proxy_needs = [ctl_needs, nghttp2_dep, prometheus_dep]
proxy_lib = static_library('proxy', proxy_sources,
  kwargs : hot_code,
  dependencies : proxy_needs)
ctl_dep = declare_dependency(link_with : [proxy_lib, ctl_lib, zookeeper_lib],
  dependencies : proxy_needs)

commands_lib = static_library('commands', command_sources, 'main.cc',
  kwargs : cold_code,
  dependencies : [ctl_needs, cli11_dep])

# The linker keeps the first copy of an inline function, so the hot code comes first.
topoctl = executable('topoctl',
  dependencies : ctl_dep,
  link_whole : [core_lib, storage_lib, client_lib, zookeeper_lib, proxy_lib, commands_lib,
                commit],
  install_rpath : bundled_libraries,
  install : true)
