# An HTTP server without what it serves; topoctl has it, too.
http_server_lib = static_library('http_server',
  'answer.cc',
  'body_reader.cc',
  'connection.cc',
  'port.cc',
  'request.cc',
  'server.cc',
  'tokens.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [config_dep, system_dep, asio_dep])
http_server_dep = declare_dependency(
  link_with : http_server_lib,
  include_directories : root_include,
  dependencies : [config_dep, system_dep, asio_dep])
