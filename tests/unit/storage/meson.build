# The log.
storage_test_sources = files(
  'archive_test.cc',
  'data_dir_crash_test.cc',
  'file_test.cc',
  'history_reader_test.cc',
  'log_contents_test.cc',
  'log_crash_test.cc',
  'log_format_test.cc',
  'log_recovery_test.cc',
  'log_repair_test.cc',
  'log_test.cc',
  'log_thread_test.cc',
  'log_workload.cc',
  'simulated_file.cc',
  'simulated_file_test.cc',
  'tree_model.cc',
)

if storage_test_sources.length() > 0
  test('storage',
    executable('storage_test', storage_test_sources,
      kwargs : test_program,
      dependencies : [storage_dep, gtest_main_dep, gmock_dep]),
    protocol : 'gtest', suite : [unit_suites, 'asan'], timeout : 300)
endif

# The tree at rest. LMDB's own system calls are recorded by a preloaded library.
lmdb_recorder = shared_module('lmdb_recorder', 'lmdb_recorder.cc',
  name_prefix : '',
  implicit_include_directories : false,
  override_options : ['b_sanitize=none', 'b_lundef=false'],
  dependencies : cpp.find_library('dl', required : false))
crash_workload = executable('crash_workload', 'crash_workload.cc', 'tree_model.cc',
  kwargs : test_program,
  dependencies : storage_dep)
test('storage_tree',
  executable('storage_tree_test',
    'backup_test.cc',
    'data_dir_test.cc',
    'full_disk_test.cc',
    'lmdb_crash_test.cc',
    'snapshot_stream_test.cc',
    'store_test.cc',
    'store_thread_test.cc',
    'tree_damage_test.cc',
    'tree_model.cc',
    'tree_schema_test.cc',
    'verify_test.cc',
    kwargs : test_program,
    cpp_args : [
      '-DLMDB_RECORDER="' + lmdb_recorder.full_path() + '"',
      '-DCRASH_WORKLOAD="' + crash_workload.full_path() + '"',
    ],
    dependencies : [storage_dep, gtest_main_dep, gmock_dep]),
  depends : [lmdb_recorder, crash_workload],
  protocol : 'gtest', suite : [unit_suites, 'asan'], timeout : 600)
