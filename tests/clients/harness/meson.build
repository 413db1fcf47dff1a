# What slow_disk.py loads into a server, to be found in the build folder of the topod under test.
client_programs += shared_library('slow_disk', 'slow_disk.c',
  build_by_default : false,
  dependencies : cpp.find_library('dl', required : false),
  override_options : ['b_sanitize=none'])
# The pure core behind a pipe, for core.py; found in the same way.
client_programs += executable('core', 'core.cc',
  '../../unit/replica/ensemble_clients.cc',
  '../../unit/replica/ensemble_driver.cc',
  '../../unit/replica/replica_driver.cc',
  include_directories : root_include,
  implicit_include_directories : false,
  override_options : ['optimization=1'],
  build_by_default : false,
  dependencies : [recovery_dep])
