# Agreement: who leads, and which entries are committed.
zab_lib = static_library('zab',
  'bootstrap.cc',
  'configurations.cc',
  'election.cc',
  'follower.cc',
  'history.cc',
  'journal.cc',
  'leader.cc',
  'leader_sending.cc',
  'member_entries.cc',
  'membership.cc',
  'reconfiguration.cc',
  'sync_plan.cc',
  'zab.cc',
  'zab_peers.cc',
  'zab_roles.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  dependencies : [proto_dep, entry_dep, peer_dep, xxhash_dep])
zab_dep = declare_dependency(
  link_with : zab_lib,
  include_directories : root_include,
  dependencies : [proto_dep, entry_dep, peer_dep, xxhash_dep])
