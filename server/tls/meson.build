# TLS without sockets, and what certificates say. Clients have it too, without any configuration.
tls_session_lib = static_library('tls_session',
  'access.cc',
  'authority.cc',
  'chain_cache.cc',
  'context.cc',
  'expiry.cc',
  'listed_authority.cc',
  'openssl.cc',
  'secrets.cc',
  'self_signed.cc',
  'session.cc',
  'stores.cc',
  'subject.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [proto_dep, ssl_dep, crypto_dep, expected_dep])
tls_session_dep = declare_dependency(
  link_with : tls_session_lib,
  include_directories : root_include,
  dependencies : [proto_dep, ssl_dep, crypto_dep, expected_dep])
