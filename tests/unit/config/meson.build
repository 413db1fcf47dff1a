# What a node is told before it starts, and how it speaks.
config_test = executable('config_test',
  'changes_test.cc',
  'client_ports_test.cc',
  'command_line_test.cc',
  'config_ensemble_test.cc',
  'config_file_test.cc',
  'config_keys_test.cc',
  'config_node_test.cc',
  'config_peer_trust_test.cc',
  'config_test.cc',
  'http_keys_test.cc',
  'memory_cap_test.cc',
  'properties_test.cc',
  'tls_port_test.cc',
  kwargs : test_program,
  cpp_args : '-DTOPOD_SAMPLE_CONFIG="@0@"'.format(
    meson.project_source_root() / 'conf' / 'topod.cfg'),
  dependencies : [config_dep, gtest_main_dep, gmock_dep])
test('config', config_test, protocol : 'gtest', suite : unit_suites, timeout : 120)
