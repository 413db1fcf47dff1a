ctl_sources += files(
  'backup_download.cc',
  'compare.cc',
  'etcd_export.cc',
  'exported.cc',
  'from_zookeeper.cc',
  'importer.cc',
  'later_data.cc',
  'new_data_dir.cc',
  'omissions.cc',
  'restore.cc',
  'source.cc',
  'spool.cc',
  'to_zookeeper.cc',
  'zookeeper_process.cc',
)
command_sources += files(
  'backup_commands.cc',
  'commands.cc',
)
