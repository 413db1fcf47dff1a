zookeeper_tests = files(
  'conversion_test.cc',
  'export_test.cc',
  'log_test.cc',
  'rebuild_test.cc',
  'snapshot_test.cc',
  'streams_test.cc',
  'transactions_test.cc',
)
