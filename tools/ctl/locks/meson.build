locks_sources = files(
  'child_process.cc',
  'commands.cc',
  'queues.cc',
)
