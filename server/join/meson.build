# What a member and topoctl have to agree on when a machine joins or a client is let in.
join_lib = static_library('join',
  'client_list.cc',
  'invitations.cc',
  'messages.cc',
  'token.cc',
  '../net/peer/frame.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [config_dep, xxhash_dep])
join_dep = declare_dependency(
  link_with : join_lib,
  include_directories : root_include,
  dependencies : [config_dep, xxhash_dep])
