subdir('admin')
subdir('app')
subdir('audit')
subdir('bench')
subdir('client')
subdir('config')
subdir('ctl')
subdir('grpc')
subdir('http')
subdir('join')
subdir('loop')
subdir('monitor')
subdir('net')
subdir('proto')
subdir('record')
subdir('recovery')
subdir('replica')
subdir('sasl')
subdir('state')
subdir('storage')
subdir('system')
subdir('tls')
subdir('fairness')
subdir('zab')
subdir('zookeeper')

here = meson.current_source_dir()
unit_args = unoptimized_args
foreach macro, path : {
  'CRASH_WORKLOAD' : crash_workload.full_path(),
  'JAVA_LOGINS' : here / 'sasl/java_logins.txt',
  'JAVA_SUBJECTS' : here / 'tls/java_subjects.txt',
  'LMDB_RECORDER' : lmdb_recorder.full_path(),
  'PAST_SAMPLES' : here / 'ctl/doctor/samples',
  'TOPOD_CONF_DIRECTORY' : meson.project_source_root() / 'conf',
  'TOPOD_SAMPLE_CONFIG' : meson.project_source_root() / 'conf/topod.cfg',
}
  unit_args += '-D@0@="@1@"'.format(macro, path)
endforeach

# The programs are few, because most of the compile time of a small one goes into headers.
foreach name, program : {
  'state' : {'sources' : [state_tests, proto_tests], 'needs' : rapidcheck_dep},
  # This one replaces operator new.
  'state_cost' : {'sources' : 'state/cost_test.cc'},
  'replica' : {'sources' : [fairness_tests, zab_tests, replica_tests, ensemble_scenarios]},
  'storage' : {'sources' : storage_tests, 'suite' : 'asan',
    'depends' : [lmdb_recorder, crash_workload]},
  'loop' : {'needs' : server_dep, 'suite' : 'asan', 'sources' : [
    recovery_tests, loop_tests, audit_tests, record_tests, monitor_tests, server_scenarios]},
  'server' : {'needs' : server_dep, 'sources' : [system_tests, config_tests, tls_tests, join_tests,
    sasl_tests, http_tests, grpc_tests, net_tests, admin_tests, app_tests]},
  'tools' : {'needs' : [bench_dep, ctl_dep, server_dep], 'sources' : [
    bench_tests, client_tests, ctl_tests, zookeeper_tests]},
}
  test(name,
    executable(name + '_test', program['sources'],
      kwargs : test_program + {'cpp_args' : unit_args},
      dependencies : [drivers_dep, gtest_main_dep, gmock_dep, program.get('needs', [])]),
    depends : program.get('depends', []),
    protocol : 'gtest', suite : [unit_suites, program.get('suite', [])], timeout : 600)
endforeach
