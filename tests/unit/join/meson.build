join_tests = files(
  'join_test.cc',
)
