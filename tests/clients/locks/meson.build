# One who takes a lock again and again, by the library under tools/client; test_mixed.py runs it.
client_programs += executable('lock_worker', 'lock_worker.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  build_by_default : false,
  dependencies : [client_dep, threads])
