# An exhaustive model of how members change; tools/check --full runs it. Always optimized: how much it
# sees is a matter of speed.
model_files = files(
  'founding.cc',
  'options.cc',
  'quorums.cc',
  'sameness.cc',
  'search.cc',
  'state.cc',
  'steps.cc',
  'survivors.cc',
  'telling.cc',
)
model_program = {
  'include_directories' : root_include,
  'implicit_include_directories' : false,
  'override_options' : ['optimization=3'],
}

topod_model = executable('topod_model', model_files, 'main.cc',
  kwargs : model_program,
  build_by_default : false)

if has_tests
  test('model', executable('model_test', model_files, 'model_test.cc',
      kwargs : model_program,
      dependencies : gtest_main_dep),
    protocol : 'gtest', suite : unit_suites, timeout : 120)
endif
