grpc_tests = files(
  'client.cc',
  'json_request_test.cc',
  'json_session_test.cc',
  'message_reader_test.cc',
  'methods_test.cc',
  'percent_test.cc',
  'session_flow_test.cc',
  'session_json_test.cc',
  'session_limits_test.cc',
  'session_test.cc',
)
