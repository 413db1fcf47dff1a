# The tests of the stages in stages.txt. Unit tests and fuzzers are declared beside their sources.

# These suites hold the tests by which --full extends a stage of a smaller tier.
full_size = ['full', 'full_size']
sanitizers = {
  'ASAN_OPTIONS' : 'detect_stack_use_after_return=1:strict_string_checks=1',
  'UBSAN_OPTIONS' : 'print_stacktrace=1:halt_on_error=1',
  'TSAN_OPTIONS' : 'halt_on_error=1',
}
# Without --suite, `meson test` runs the quick tier.
add_test_setup('ordinary', is_default : true, timeout_multiplier : 3,
  exclude_suites : ['extended', 'full', 'by_name'],
  env : sanitizers + {'SEEDS' : '1..15'})
add_test_setup('full', timeout_multiplier : 24,
  env : sanitizers + {
    'FULL' : '1', 'FIGURES' : '1', 'SEEDS' : '1..200', 'KILL_CYCLES' : '200',
    'LEADER_KILLS' : '100', 'ENSEMBLE_FAULTS' : '60', 'REGISTER_FAULTS' : '40', 'CUT_ROUNDS' : '40',
    'CATCH_UP_WRITES' : '1000000', 'LOCKS_SECONDS' : '300', 'FUZZ_SECONDS' : '600',
  })

root = meson.project_source_root()
# Meson would make malloc fill all memory, which changes the speed and size of a server.
plain_malloc = {'MALLOC_PERTURB_' : '0'}
script = {'workdir' : root, 'timeout' : 600}

# Linters.
foreach linter : [['format', '--check'], ['tidy', []], ['lint', []]]
  test(linter[0], find_program(root / 'tools' / linter[0]), args : linter[1], kwargs : script,
    env : plain_malloc, suite : stage['source'])
endforeach
tidy = find_program(root / 'tools/tidy')
alone = {'workdir' : root, 'timeout' : 3600, 'is_parallel' : false, 'priority' : -2}
test('clang-tidy', tidy, args : ['--clang', '--quick'], kwargs : alone, env : plain_malloc,
  suite : stage['tidy'])
test('clang-analyzer', tidy, args : '--clang', kwargs : alone, env : plain_malloc,
  suite : stage['clang_tidy'])

# The stage smoke: end-to-end tests of every feature that README.md names. They run beside other
# tests, so each must be cheap, and must pass under any load. The stages wire, transcripts,
# differential and libraries cover the ZooKeeper protocol, its limits, and real clients with locks.
features = {
  'quick start, status and doctor' : ['deploy.test_quick_start', 'incidents.test_table'],
  'topoctl put and get' : ['topoctl.test_data.Data'],
  'Vitess records' : ['topoctl.test_topology.Topology.test_lists_what_there_is'],
  'etcd API, and migration from etcd' : ['etcd.test_etcdctl'],
  'owners of locks and watches' : ['etcd.test_owners'],
  'killed leader' : ['ensemble.test_leader_kill'],
  'silent leader, and two failures of five' : ['ensemble.test_tolerance'],
  'silent cell' : ['ensemble.test_dark_cell'],
  'init and join' : [
    'joining.test_joining.Joining.test_three_commands_make_three_voters_while_a_client_writes'],
  'rolling restart' : ['joining.test_restart', 'ensemble.test_unlinked'],
  'restores in a deployment' : ['deployment.test_restores'],
  'replacing a server' : [
    'joining.test_joining.Joining.test_a_lost_server_is_replaced_and_another_one_leaves'],
  'a deployment of nine servers' : ['deployment.test_manual.Manual'],
  'sessions behind the proxy' : ['proxy.test_sessions', 'proxy.test_guards', 'proxy.test_order'],
  'a lock behind the proxy has one holder' : [
    'proxy.test_parity.Parity.test_the_clients_are_cut_off_with_the_member',
    'proxy.test_certificates'],
  'monitoring of the proxy' : ['monitoring.test_proxy'],
  'rights of every kind of certificate' : ['joining.test_access_table',
    'monitoring.test_access.WithoutLogin'],
  'certificates confined to a prefix' : ['joining.test_confinement', 'joining.test_prefixes'],
  'quotas and shares of the memory' : ['joining.test_tenants', 'topoctl.test_quota'],
  'revocations and renewals' : ['joining.test_connected',
    'deployment.test_renewals.Renewing.test_a_restriction_holds_wherever_it_was_issued_and_is_renewed'],
  'mutual TLS and identities' : ['tls.test_clients.Kazoo', 'identity.test_certificates.Enforced'],
  'zoo.cfg' : [
    'deploy.test_configurations.Samples.test_every_ensemble_is_accepted_on_each_of_its_machines'],
  'migration from ZooKeeper' : ['topoctl.test_mirror.UnderLoad',
    'takeover.test_installations.Standalone.test_kafkas_properties_go_to_topod_and_back'],
  'exact mirrors' : ['migration.test_acls', 'migration.test_counters', 'migration.test_cut_over',
                     'migration.test_random'],
  'durable writes' : ['crashes.test_kill.KillTest'],
  'linearizable writes' : [
    'ensemble.test_registers.RegisterTest.test_registers_are_linearizable_over_kills_and_pauses'],
  'history of both protocols' : [
    'topoctl.test_history.Reading.test_writes_of_both_protocols_are_listed_with_their_diffs'],
  'undo in a browser' : [
    'ui.test_history.Undo.test_a_deleted_keyspace_is_attributed_and_comes_back_while_others_write'],
  'undo across a deployment' : ['deployment.test_vitess_undo.Deletions',
    'deployment.test_vitess_undo.Facts.test_no_command_restores_a_former_primary_without_force',
    'deployment.test_paths.Paths.test_every_data_command_reaches_the_cell'],
  'revert' : [
    'topoctl.test_history.Reverting.test_data_acls_and_kinds_return_and_newer_znodes_stay_without_delete'],
  'backup and restore' : [
    'topoctl.test_backup_files.BackupFiles.test_over_the_network',
    'topoctl.test_backup_files.BackupFiles.test_a_network_backup_is_larger_than_the_memory_that_it_takes',
    'deploy.test_backups.Kubernetes.test_the_restore_procedure_of_the_manual'],
  'memory limit' : ['memory.test_cap.OneServer.test_large_znodes'],
  'scrapes with a certificate' : ['monitoring.test_https.HttpsTest.test_prometheus_scrapes_with_a_certificate'],
  'reloading, and named threads' : ['monitoring.test_reload', 'monitoring.test_threads'],
  'files that topoctl reads and writes' : ['topoctl.test_files'],
  'hardening and stack traces' : ['crashes.test_stack_trace'],
  'web UI' : [
    'ui.test_site.Site.test_search_finds_names_and_decoded_values',
    'ui.test_site.Site.test_advice_can_be_pasted'],
  'benchmarks' : [
    'topoctl.test_topobench.Topobench.test_its_own_root_is_made_anew_each_time_and_deleted_at_last'],
  'Kubernetes manifests' : ['deploy.test_kubernetes.Rendered'],
  'Helm chart and image' : ['pods.test_chart', 'pods.test_lifecycle.Installation'],
  'tarball, and building without apt' : [
    'deploy.test_tarball.Tarball.test_it_needs_only_glibc_2_34_openssl_3_and_kerberos',
    'deploy.test_tarball.Tarball.test_init_works_without_systemd_and_a_second_run_changes_nothing',
    'deploy.test_setup'],
  'system call filters of the units' : ['deploy.test_systemd.Filters',
    'deploy.test_backups.Systemd.test_the_service_makes_a_backup_night_after_night'],
  'Debian package' : [
    'deploy.test_package.Package.test_it_is_installed_serves_and_goes_without_the_data'],
  'data and names of every release' : ['released'],
}

# Client suites. `run` has the arguments of run.py, and defaults to the name. `shards` splits a long
# suite into tests that run in parallel. `is_alone` is for suites that depend on their own timing.
sanitized = ['asan_clients', 'tsan_clients']
real_clients = ['kazoo_suite', 'c_client', 'java_cli', 'curator', 'go_client']
quick_incidents = ['incidents.test_incidents.Quick', 'incidents.test_table',
                   'incidents.test_production']
# The comparisons with a current ZooKeeper and etcd need `tools/setup clients`.
debians_differential = ['differential', '--without', 'differential.test_current']
client_suites = {
  'transcripts' : {'suites' : stage['transcripts']},
  'wire' : {'suites' : [stage['wire'], sanitized]},
  'differential' : {'suites' : [stage['differential'], sanitized], 'run' : debians_differential},
  'libraries' : {'suites' : stage['libraries'], 'run' : [
    'curator.test_curator.Curator.test_operations',
    'go_client.test_go_client.GoClient.test_locks',
    'c_client.test_c_client.CClient.test_watches',
    'locks.test_exclusion.Exclusion.test_a_lock_with_kazoos_names_and_kazoos_lock_exclude_each_other',
    'etcd.test_etcdctl.Etcdctl.test_lock',
  ]},
  'ensemble' : {'suites' : [stage['ensemble'], sanitized], 'shards' : 3},
  'wire_via_all' : {'suites' : stage['ensemble'], 'run' : 'wire', 'env' : {'VIA' : 'all'}},
  'topoctl' : {'suites' : [stage['topoctl'], sanitized], 'shards' : 2},
  'migration' : {'suites' : [stage['topoctl'], sanitized], 'run' : features['exact mirrors']},
  'memory' : {'suites' : stage['memory']},
  'joining' : {'suites' : stage['joining']},
  'takeover' : {'suites' : stage['takeover'], 'shards' : 2, 'timeout' : 1200, 'run' : [
    'takeover', '--without', 'takeover.test_round_trip', '--without', 'takeover.test_kafka']},
  'deployment' : {'suites' : stage['deployment'], 'shards' : 2},
  'booted' : {'suites' : stage['systemd'], 'shards' : 2, 'timeout' : 1200,
              'depends' : [client_archive, generated_documents]},
  'workflows' : {'suites' : stage['workflows'], 'timeout' : 1200,
                 'depends' : [client_archive, generated_documents]},
  'proxy' : {'suites' : [stage['proxy'], sanitized]},
  'ui' : {'suites' : stage['page']},
  'tls' : {'suites' : stage['tls']},
  'identity' : {'suites' : [stage['identity'], sanitized]},
  'etcd' : {'suites' : stage['etcd'], 'run' : ['etcd', '--without', 'etcd.test_current']},
  'monitoring' : {'suites' : [stage['monitoring'], sanitized]},
  'released' : {'suites' : stage['released']},
  'crashes' : {'suites' : [stage['crashes'], sanitized]},
  'locks' : {'suites' : [stage['locks'], sanitized], 'is_alone' : true},
  'deploy' : {'suites' : stage['deploy'], 'run' : ['deploy', 'toposphere'],
              'depends' : [client_archive, generated_documents], 'is_alone' : true},
  'incidents' : {'suites' : stage['incidents'], 'run' : quick_incidents, 'is_alone' : true},
  'slow_incidents' : {'suites' : ['incidents', full_size], 'is_alone' : true,
                      'run' : ['incidents', '--without', quick_incidents[0],
                               '--without', quick_incidents[1], '--without', quick_incidents[2]]},
  # Vitess's topo suite has deadlines of a few seconds.
  'vitess' : {'suites' : stage['vitess'], 'is_alone' : true,
              'run' : ['vitess.test_topo_suite', 'vitess.test_tour']},
  'vitess_life_cycle' : {'suites' : stage['vitess_life_cycle'], 'shards' : 2,
                         'timeout' : 1200,
                         'run' : ['vitess.test_life_cycle', 'vitess.test_damage',
                                  'vitess.test_migration']},
  'vitess_undo' : {'suites' : stage['vitess_life_cycle'], 'is_alone' : true,
                   'timeout' : 1200, 'run' : 'vitess.test_undo'},
  'current_java_and_kazoo' : {'suites' : stage['current_clients'], 'run' : [
    'programs.test_zookeeper', 'programs.test_curator', 'programs.test_kazoo']},
  'takeover_round_trip' : {'suites' : stage['current_clients'], 'run' : 'takeover.test_round_trip'},
  'takeover_under_kafka' : {'suites' : stage['programs'], 'run' : 'takeover.test_kafka'},
  'current_etcd' : {'suites' : stage['current_clients'], 'run' : 'programs.test_etcd'},
  'hbase' : {'suites' : stage['programs'], 'timeout' : 1200, 'run' : 'programs.test_hbase'},
  'programs' : {'suites' : stage['programs'], 'timeout' : 1200,
                'run' : ['programs.test_flink', 'programs.test_kafka', 'programs.test_pulsar']},
  'clickhouse' : {'suites' : stage['programs'],
                  'run' : ['programs.test_clickhouse', 'migration.test_keeper']},
  'migration_manual' : {'suites' : stage['programs'], 'run' : 'migration.test_manual'},
  'current_peers' : {'suites' : stage['programs'],
                     'run' : ['differential.test_current', 'etcd.test_current']},
  # The suite compiles lock_step.c itself, so that it can count any topod, such as a released one.
  'costs' : {'suites' : stage['costs'], 'shards' : 2},
  'upgrade' : {'suites' : stage['upgrade'], 'timeout' : 3600},
} + pod_suites
foreach feature, tests : features
  assert(feature not in client_suites, 'the feature would replace the suite ' + feature)
  client_suites += {feature : {'suites' : stage['smoke'], 'run' : tests,
                               'depends' : [client_archive, generated_documents]}}
endforeach
foreach name : real_clients
  client_suites += {name : {'suites' : [stage['clients'], sanitized]}}
endforeach
foreach via : ['leader', 'follower', 'observer', 'all']
  client_suites += {'members_via_' + via : {
    'suites' : stage['members'], 'run' : ['wire', real_clients, debians_differential],
    'env' : {'VIA' : via, 'SEEDS' : '1..40'}, 'timeout' : 1800}}
endforeach

run_clients = find_program(root / 'tests/clients/run.py')
foreach name, declared : client_suites
  shards = declared.get('shards', 1)
  is_alone = declared.get('is_alone', false)
  foreach shard : range(1, shards + 1)
    part = '@0@/@1@'.format(shard, shards)
    test(shards == 1 ? name : name + ' ' + part, run_clients,
      args : [declared.get('run', name), '--tap', '--shard', part],
      env : plain_malloc + {'TOPOD' : topod.full_path()} + declared.get('env', {}),
      depends : [topod, topoctl, topobench, client_programs, declared.get('depends', [])],
      protocol : 'tap', workdir : root, suite : declared['suites'],
      timeout : declared.get('timeout', 600), is_parallel : not is_alone,
      # The longest suites start first.
      priority : is_alone ? -1 : shards)
  endforeach
endforeach

# The previous release's own suites, except for those that build or package its sources, or need
# programs from outside Debian.
previous_tests = find_program(root / 'tests/clients/released/previous_tests.py')
previous_suites = {'toposphere' : {}, 'real clients' : {'run' : real_clients}}
foreach name : ['transcripts', 'wire', 'ensemble', 'topoctl', 'memory', 'joining', 'deployment',
                'proxy', 'ui', 'tls', 'identity', 'etcd', 'monitoring', 'crashes', 'locks', 'incidents']
  previous_suites += {name : client_suites[name]}
endforeach
foreach name, declared : previous_suites
  shards = declared.get('shards', 1)
  is_alone = declared.get('is_alone', false)
  foreach shard : range(1, shards + 1)
    part = '@0@/@1@'.format(shard, shards)
    test('previous @0@ @1@'.format(name, part), previous_tests,
      args : [declared.get('run', name), '--shard', part],
      env : plain_malloc + {'TOPOD' : topod.full_path()},
      depends : [topod, topoctl, topobench, client_programs],
      protocol : 'tap', suite : stage['previous_release'], kwargs : script,
      is_parallel : not is_alone, priority : is_alone ? -1 : shards)
  endforeach
endforeach

# Simulated worlds: [suites, first seed, last seed, worlds in one test, options].
worlds = find_program('worlds')
foreach runs : [
  [stage['sim'], 1, 250, 50, []],
  [stage['sim'], 1, 30, 30, ['--locks']],
  [stage['sim'], 1, 30, 30, ['--takeover']],
  [stage['more_worlds'], 251, 500, 50, []],
  [stage['takeover'], 31, 120, 30, ['--takeover']],
  [['takeover', full_size], 121, 1200, 120, ['--takeover']],
  [['more_worlds', full_size], 501, 7500, 250, []],
  [stage['locks'], 31, 120, 30, ['--locks']],
  [['locks', full_size], 121, 2400, 120, ['--locks']],
  [stage['sim_second'], 7501, 15000, 250, []],
  [stage['sim_third'], 15001, 22500, 250, []],
  [stage['sim_fourth'], 22501, 30000, 250, []],
]
  foreach first : range(runs[1], runs[2] + 1, runs[3])
    last = first + runs[3] - 1
    test(' '.join(['worlds @0@..@1@'.format(first, last)] + runs[4]), worlds,
      args : [topod_sim, first.to_string(), last.to_string(), runs[4]],
      kwargs : script, env : plain_malloc, suite : runs[0])
  endforeach
endforeach
# One known bug can be put back in every build. If it is not found, the simulator has gone blind.
test('canary', topod_sim, args : ['--seeds', '1..1000', '--mutants', 'DurableTooEarly'],
  kwargs : script, env : plain_malloc, suite : stage['sim'])
test('mutants', topod_sim, args : ['--mutants', '--jobs', '2'], kwargs : alone, env : plain_malloc,
  suite : stage['mutants'])
test('membership model', topod_model, kwargs : alone, env : plain_malloc, suite : stage['model'])

# Benchmarks are in no tier. When one is run by name, it fails if it misses a target.
compare = find_program(root / 'tools/compare')
foreach name, command : {
  'metrics_cost' : [find_program(root / 'tools/metrics_cost'), []],
  'compare' : [compare, ['--nodes', '1', '--again', '--require-targets']],
  'compare_ensemble' : [compare, ['--nodes', '3', '--again', '--require-targets']],
}
  test(name, command[0], args : command[1], depends : [topod, topobench], kwargs : alone,
    env : plain_malloc, verbose : true, suite : stage[name])
endforeach
