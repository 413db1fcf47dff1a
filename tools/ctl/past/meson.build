past_sources = files(
  'absences.cc',
  'ailments.cc',
  'causes.cc',
  'clients.cc',
  'judgement.cc',
  'moments.cc',
  'records.cc',
  'sources.cc',
)
