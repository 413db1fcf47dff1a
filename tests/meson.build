# What a test does takes its time in the libraries, which are optimized; so its own code is not.
# That almost halves the time to compile the tests.
unoptimized_args = ['-U_FORTIFY_SOURCE']
test_program = hot_code + {'override_options' : ['optimization=0'], 'cpp_args' : unoptimized_args}

# A test is in the Meson suites of its stage and of that stage's tier.
stage = {}
foreach line : import('fs').read('stages/stages.txt').strip().split('\n')
  if not line.startswith('#')
    stage += {line.split()[0] : [line.split()[0], line.split()[1]]}
  endif
endforeach
unit_suites = stage['unit']

# The drivers and fakes that several test programs use.
drivers_dep = declare_dependency(
  link_with : static_library('drivers',
    'unit/replica/ensemble_clients.cc',
    'unit/replica/ensemble_driver.cc',
    'unit/replica/invariants.cc',
    'unit/replica/replica_driver.cc',
    'unit/state/state_driver.cc',
    'unit/storage/simulated_file.cc',
    'unit/tls/certificates.cc',
    kwargs : test_program,
    build_by_default : false,
    dependencies : [core_dep, gtest_dep]),
  dependencies : [core_dep, gtest_dep])

# The programs that the client suites run, besides those that are installed.
client_programs = []

subdir('clients/c_client')
subdir('clients/harness')
subdir('clients/locks')
subdir('sim')
subdir('model')
if has_tests
  subdir('scenario')
  subdir('unit')
  subdir('fuzz')
  subdir('clients/pods')
  subdir('stages')
endif
