system_sources = files(
  'bus_errors.cc',
  'clock.cc',
  'crash_trace.cc',
  'disk.cc',
  'entropy.cc',
  'logging.cc',
  'service_manager.cc',
)
