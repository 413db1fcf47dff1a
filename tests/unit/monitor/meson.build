monitor_tests = files(
  'load_meter_test.cc',
  'lock_owner_test.cc',
  'lock_tracker_test.cc',
  'namespace_quotas_test.cc',
  'quota_warning_test.cc',
  'recorder_test.cc',
)
