loop_tests = files(
  'adapters_test.cc',
  'event_loop_test.cc',
  'heap_trimmer_test.cc',
  'log_positions_test.cc',
  'loop_gate_test.cc',
  'loop_inbox_test.cc',
  'memory_budget_test.cc',
  'peer_channels_test.cc',
  'reloader_test.cc',
  'snapshot_test.cc',
  'space_budget_test.cc',
)
