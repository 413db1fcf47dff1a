grpc_sources = files(
  'json_call.cc',
  'json_request.cc',
  'json_routes.cc',
  'json_session.cc',
  'json_streams.cc',
  'message_queue.cc',
  'message_reader.cc',
  'methods.cc',
  'percent.cc',
  'session.cc',
)
