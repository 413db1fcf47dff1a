subdir('cli')
subdir('data')
subdir('doctor')
subdir('history')
subdir('locks')
subdir('members')
subdir('mirror')
subdir('setup')
subdir('top')
subdir('transfer')
subdir('ui')
subdir('vitess')

ctl_lib = static_library('ctl',
  cli_sources,
  data_sources,
  doctor_sources,
  history_sources,
  locks_sources,
  members_sources,
  mirror_sources,
  setup_sources,
  top_sources,
  transfer_sources,
  ui_sources,
  vitess_sources,
  implicit_include_directories : false,
  include_directories : root_include,
  dependencies : [client_dep, http_server_dep, join_dep, sasl_dep, topodata_dep, storage_dep, state_dep, recovery_dep, zookeeper_dep, crypto_dep,
                  fmt_dep, cli11_dep, json_dep, threads])
ctl_dep = declare_dependency(
  link_with : ctl_lib,
  include_directories : root_include,
  dependencies : [client_dep, topodata_dep, fmt_dep, cli11_dep, json_dep])

topoctl = executable('topoctl', 'main.cc',
  implicit_include_directories : false,
  dependencies : [ctl_dep, threads],
  link_whole : commit,
  install : true)
