ctl_sources += files(
  'absences.cc',
  'ailments.cc',
  'causes.cc',
  'clients.cc',
  'clusters_compared.cc',
  'diagnosis.cc',
  'failures.cc',
  'impacts.cc',
  'judgement.cc',
  'machine.cc',
  'members_compared.cc',
  'proxies.cc',
  'records.cc',
  'sources.cc',
)
command_sources += files(
  'command.cc',
)
