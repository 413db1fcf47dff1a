ctl_sources += files(
  'console.cc',
  'files.cc',
  'finding.cc',
  'listeners.cc',
  'message.cc',
  'message_json.cc',
  'moments.cc',
  'output.cc',
  'result.cc',
  'text.cc',
  'written_text.cc',
)
