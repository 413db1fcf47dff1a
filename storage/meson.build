# The log: storage/file is the only part that talks to the operating system about it.
storage_sources = files(
  'file.cc',
  'wal/disk_reserve.cc',
  'wal/history_reader.cc',
  'wal/log.cc',
  'wal/log_contents.cc',
  'wal/log_format.cc',
  'wal/log_reader.cc',
  'wal/log_recovery.cc',
  'wal/log_repair.cc',
  'wal/log_segment.cc',
  'wal/log_tail.cc',
  'wal/log_thread.cc',
)

# The tree at rest: LMDB.
storage_sources += files(
  'archive.cc',
  'archive_format.cc',
  'atomic_file.cc',
  'backup.cc',
  'checkpoint.cc',
  'compaction.cc',
  'data_dir.cc',
  'descriptors.cc',
  'foreign_data.cc',
  'identity.cc',
  'leaf_packer.cc',
  'lmdb/lmdb.cc',
  'lmdb/lmdb_pages.cc',
  'loader.cc',
  'lost_identity.cc',
  'row_writer.cc',
  'scrub.cc',
  'snapshot_stream.cc',
  'store.cc',
  'store_space.cc',
  'store_thread.cc',
  'tree_schema.cc',
  'verify.cc',
)

storage_lib = static_library('storage', storage_sources,
  include_directories : root_include,
  # proto/limits.h must not stand in for <limits.h>.
  implicit_include_directories : false,
  dependencies : [proto_dep, entry_dep, expected_dep, xxhash_dep, lmdb_dep, crypto_dep, zlib_dep,
                  threads])
storage_dep = declare_dependency(
  link_with : storage_lib,
  include_directories : root_include,
  dependencies : [proto_dep, entry_dep, expected_dep, xxhash_dep, lmdb_dep, crypto_dep, zlib_dep,
                  threads])
