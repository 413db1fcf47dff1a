proto_tests = files(
  'codes_test.cc',
  'frame_test.cc',
  'ids_test.cc',
  'jute_test.cc',
  'records_property_test.cc',
  'records_test.cc',
  'requests_test.cc',
  'base/address_test.cc',
  'base/encoding_test.cc',
  'base/escape_test.cc',
  'base/histogram_test.cc',
  'base/subjects_test.cc',
)
