# What slow_disk.py loads into a server, to be found in the build folder of the topod under test.
client_programs += shared_library('slow_disk', 'slow_disk.c',
  build_by_default : false,
  dependencies : cpp.find_library('dl', required : false),
  override_options : ['b_sanitize=none'])
# The pure core behind a pipe, for core.py; found in the same way.
client_programs += executable('core', 'core.cc',
  kwargs : test_program,
  build_by_default : false,
  dependencies : drivers_dep)
