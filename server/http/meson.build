http_sources = files(
  'answer.cc',
  'body_reader.cc',
  'connection.cc',
  'port.cc',
  'request.cc',
  'server.cc',
  'tokens.cc',
)
