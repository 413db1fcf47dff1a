past_sources = files(
  'moments.cc',
  'records.cc',
  'sources.cc',
)
