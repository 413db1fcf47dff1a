# What a test does takes its time in the libraries, which are optimized; so its own code is not.
# That almost halves the time to compile the tests.
test_program = {
  'include_directories' : root_include,
  'implicit_include_directories' : false,
  'override_options' : ['optimization=0'],
}

unit_suites = ['unit', 'quick']
# The programs that the client suites run, besides those that are installed.
client_programs = []

subdir('clients/c_client')
subdir('clients/harness')
subdir('clients/locks')
subdir('sim')
subdir('model')
# Meson builds the programs of all declared tests before an installation. So tests are only declared
# when optional features are enabled, which tools/build does when a test is requested.
if get_option('auto_features').enabled()
  subdir('unit')
  subdir('scenario')
  subdir('fuzz')
  subdir('stages')
endif
