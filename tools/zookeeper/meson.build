zookeeper_sources = files(
  'conversion.cc',
  'directories.cc',
  'export.cc',
  'files.cc',
  'log.cc',
  'rebuild.cc',
  'rebuilt_tree.cc',
  'replay.cc',
  'snapshot.cc',
  'stored_copy.cc',
  'streams.cc',
  'transactions.cc',
)
