audit_tests = files(
  'audit_line_test.cc',
  'audit_log_test.cc',
)
