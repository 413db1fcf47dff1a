# What etcd's clients speak, without sockets.
grpc_lib = static_library('grpc',
  'json_call.cc',
  'json_request.cc',
  'json_routes.cc',
  'json_session.cc',
  'message_queue.cc',
  'message_reader.cc',
  'methods.cc',
  'percent.cc',
  'session.cc',
  'session_json.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [replica_dep, http_server_dep, json_dep, nghttp2_dep])
grpc_dep = declare_dependency(
  link_with : grpc_lib,
  include_directories : root_include,
  dependencies : [replica_dep, http_server_dep, json_dep, nghttp2_dep])
