record_sources = files(
  'log_copy.cc',
  'record_file.cc',
  'recorder_store.cc',
  'sketch.cc',
)
