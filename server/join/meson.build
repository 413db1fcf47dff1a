join_sources = files(
  'client_list.cc',
  'invitations.cc',
  'messages.cc',
  'token.cc',
  '../net/peer/frame.cc',
)
