ctl_sources += custom_target(
  input : files(
    'page/api.js',
    'page/app.js',
    'page/chart.js',
    'page/dom.js',
    'page/history.js',
    'page/index.html',
    'page/live.js',
    'page/locks.js',
    'page/overview.js',
    'page/parts.js',
    'page/past.js',
    'page/servers.js',
    'page/shards.js',
    'page/state.js',
    'page/timeline.js',
    'page/tree.js',
    'page/ui.css',
    'page/ui.js',
    'page/undo.js',
    'page/znodes.js',
  ),
  output : 'page_files.cc',
  command : [find_program('embed'), '@INPUT@'],
  capture : true)

ctl_sources += files(
  'board.cc',
  'changes.cc',
  'gate.cc',
  'history_questions.cc',
  'incidents.cc',
  'member_poller.cc',
  'messages.cc',
  'questions.cc',
  'site.cc',
  'stats.cc',
  'toposphere_monitor.cc',
  'tree_copy.cc',
)
command_sources += files(
  'ui_command.cc',
)
