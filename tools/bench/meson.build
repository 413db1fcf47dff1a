cli11_dep = dependency('CLI11')

bench_lib = static_library('bench',
  'address.cc',
  'connection.cc',
  'driver.cc',
  'echo_server.cc',
  'event_loop.cc',
  'first_read.cc',
  'histogram.cc',
  'idle_driver.cc',
  'interruption.cc',
  'lock_driver.cc',
  'options.cc',
  'preparation.cc',
  'probe_disk.cc',
  'quiet_client.cc',
  'report.cc',
  'request.cc',
  'request_driver.cc',
  'run.cc',
  'session_driver.cc',
  'watch_driver.cc',
  'workload.cc',
  implicit_include_directories : false,
  include_directories : root_include,
  dependencies : [client_dep, fmt_dep, cli11_dep, json_dep, threads])
bench_dep = declare_dependency(
  link_with : bench_lib,
  include_directories : root_include,
  dependencies : [client_dep, fmt_dep])

topobench = executable('topobench', 'main.cc',
  implicit_include_directories : false,
  dependencies : [bench_dep, threads],
  install : true)
