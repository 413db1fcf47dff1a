# The stages of tools/check, except the unit tests and the fuzzers, which are declared beside their
# sources. Each test is in the suite of its stage and in the suite of the smallest tier that runs it:
# quick, extended or full. Tests in the suite full_size extend their stage under --full.

sanitizers = {
  'ASAN_OPTIONS' : 'detect_stack_use_after_return=1:strict_string_checks=1',
  'UBSAN_OPTIONS' : 'print_stacktrace=1:halt_on_error=1',
  'TSAN_OPTIONS' : 'halt_on_error=1',
}
add_test_setup('ordinary', is_default : true, timeout_multiplier : 3,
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
    env : plain_malloc, suite : ['source', 'quick'])
endforeach
tidy = find_program(root / 'tools/tidy')
alone = {'workdir' : root, 'timeout' : 3600, 'is_parallel' : false, 'priority' : -2}
test('clang-tidy', tidy, args : ['--clang', '--quick'], kwargs : alone, env : plain_malloc,
  suite : 'tidy')
test('clang-analyzer', tidy, args : '--clang', kwargs : alone, env : plain_malloc,
  suite : ['clang_tidy', 'full'])

# Client suites. `run` has the arguments of run.py, and defaults to the name. `shards` splits a long
# suite into tests that run in parallel. `is_alone` is for suites that depend on their own timing.
sanitized = ['asan_clients', 'tsan_clients']
real_clients = ['kazoo_suite', 'c_client', 'java_cli', 'curator', 'go_client', 'vitess']
quick_incidents = ['incidents.test_incidents.Quick', 'incidents.test_table',
                   'incidents.test_production']
client_suites = {
  'transcripts' : {'suites' : ['transcripts', 'quick']},
  'wire' : {'suites' : ['wire', 'quick', sanitized]},
  'differential' : {'suites' : ['differential', 'quick', sanitized]},
  'libraries' : {'suites' : ['libraries', 'quick'], 'run' : [
    'curator.test_curator.Curator.test_operations',
    'vitess.test_vitess.Vitess.test_locks',
    'c_client.test_c_client.CClient.test_watches',
    'locks.test_exclusion.Exclusion.test_a_lock_with_kazoos_names_and_kazoos_lock_exclude_each_other',
    'etcd.test_etcdctl.Etcdctl.test_lock',
  ]},
  'smoke' : {'suites' : ['smoke', 'quick'], 'run' : [
    'ensemble.test_leader_kill',
    'crashes.test_kill.KillTest',
    'etcd.test_etcdctl',
    'tls.test_clients.Kazoo',
    'joining.test_joining.Joining.test_three_commands_make_three_voters_while_a_client_writes',
    'topoctl.test_data.Data',
    'released.test_names',
  ]},
  'ensemble' : {'suites' : ['ensemble', 'extended', sanitized], 'shards' : 3},
  'wire_via_all' : {'suites' : ['ensemble', 'extended'], 'run' : 'wire', 'env' : {'VIA' : 'all'}},
  'topoctl' : {'suites' : ['topoctl', 'extended', sanitized], 'shards' : 2},
  'memory' : {'suites' : ['memory', 'extended']},
  'joining' : {'suites' : ['joining', 'extended']},
  'ui' : {'suites' : ['page', 'extended']},
  'tls' : {'suites' : ['tls', 'extended']},
  'identity' : {'suites' : ['identity', 'extended', sanitized]},
  'etcd' : {'suites' : ['etcd', 'extended']},
  'monitoring' : {'suites' : ['monitoring', 'extended', sanitized]},
  'released' : {'suites' : ['released', 'extended']},
  'crashes' : {'suites' : ['crashes', 'extended', sanitized]},
  'locks' : {'suites' : ['locks', 'extended', sanitized], 'is_alone' : true},
  'deploy' : {'suites' : ['deploy', 'extended'], 'run' : ['deploy', 'toposphere'],
              'depends' : [client_archive, generated_documents], 'is_alone' : true},
  'incidents' : {'suites' : ['incidents', 'extended'], 'run' : quick_incidents, 'is_alone' : true},
  'slow_incidents' : {'suites' : ['incidents', 'full', 'full_size'], 'is_alone' : true,
                      'run' : ['incidents', '--without', quick_incidents[0],
                               '--without', quick_incidents[1], '--without', quick_incidents[2]]},
  'upgrade' : {'suites' : ['upgrade', 'full'], 'timeout' : 3600},
}
foreach name : real_clients
  client_suites += {name : {'suites' : ['clients', 'extended', sanitized]}}
endforeach
foreach via : ['leader', 'follower', 'observer', 'all']
  client_suites += {'members_via_' + via : {
    'suites' : ['members', 'full'], 'run' : ['wire', real_clients, 'differential'],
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

# Simulated worlds: [suites, first seed, last seed, worlds in one test, options].
worlds = find_program('worlds')
foreach runs : [
  [['sim', 'quick'], 1, 250, 50, []],
  [['sim', 'quick'], 1, 30, 30, ['--locks']],
  [['more_worlds', 'extended'], 251, 500, 50, []],
  [['more_worlds', 'full', 'full_size'], 501, 7500, 250, []],
  [['locks', 'extended'], 31, 120, 30, ['--locks']],
  [['locks', 'full', 'full_size'], 121, 2400, 120, ['--locks']],
  [['sim_second', 'full'], 7501, 15000, 250, []],
  [['sim_third', 'full'], 15001, 22500, 250, []],
  [['sim_fourth', 'full'], 22501, 30000, 250, []],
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
  kwargs : script, env : plain_malloc, suite : ['sim', 'quick'])
test('mutants', topod_sim, args : ['--mutants', '--jobs', '2'], kwargs : alone, env : plain_malloc,
  suite : ['mutants', 'full'])
test('membership model', topod_model, kwargs : alone, env : plain_malloc, suite : ['model', 'full'])

# Benchmarks are in no tier. When one is run by name, it fails if it misses a target.
compare = find_program(root / 'tools/compare')
foreach name, command : {
  'metrics_cost' : [find_program(root / 'tools/metrics_cost'), []],
  'compare' : [compare, ['--nodes', '1', '--again', '--require-targets']],
  'compare_ensemble' : [compare, ['--nodes', '3', '--again', '--require-targets']],
}
  test(name, command[0], args : command[1], depends : [topod, topobench], kwargs : alone,
    env : plain_malloc, verbose : true, suite : name)
endforeach
