# What is fuzzed: NAME_fuzz.cc -> the library. `tools/build fuzz fuzzers` builds NAME_fuzz with
# libFuzzer, which comes with clang; every compiler builds NAME_replay, a test over the inputs
# that are kept in corpus/NAME_fuzz.
fuzzed = {
  'archive_fuzz.cc' : declare_dependency(
    sources : files('../unit/storage/simulated_file.cc'),
    dependencies : storage_dep),
  'client_frame_fuzz.cc' : state_dep,
  'config_fuzz.cc' : config_dep,
  'configuration_fuzz.cc' : state_dep,
  'connect_fuzz.cc' : declare_dependency(
    sources : files('../unit/replica/ensemble_clients.cc', '../unit/replica/ensemble_driver.cc',
                    '../unit/replica/replica_driver.cc'),
    dependencies : recovery_dep),
  'etcd_deletions_fuzz.cc' : state_dep,
  'etcd_export_fuzz.cc' : declare_dependency(
    sources : files('../../tools/ctl/transfer/etcd_export.cc', '../../tools/ctl/cli/text.cc'),
    dependencies : [client_dep, state_dep, fmt_dep, json_dep]),
  'four_letter_fuzz.cc' : admin_dep,
  'grpc_session_fuzz.cc' : grpc_dep,
  'http_request_fuzz.cc' : http_server_dep,
  'join_fuzz.cc' : join_dep,
  'json_session_fuzz.cc' : grpc_dep,
  'lmdb_pages_fuzz.cc' : storage_dep,
  'lmdb_row_fuzz.cc' : storage_dep,
  'login_fuzz.cc' : sasl_dep,
  'log_batch_fuzz.cc' : declare_dependency(
    sources : files('../unit/storage/simulated_file.cc'),
    dependencies : storage_dep),
  'peer_link_fuzz.cc' : net_dep,
  'peer_tls_fuzz.cc' : net_dep,
  'record_fuzz.cc' : ctl_dep,
  'snapshot_rows_fuzz.cc' : storage_dep,
  'tls_fuzz.cc' : config_dep,
  'zookeeper_log_fuzz.cc' : declare_dependency(dependencies : [zookeeper_dep, zlib_dep]),
  'zookeeper_snapshot_fuzz.cc' : declare_dependency(dependencies : [zookeeper_dep, zlib_dep]),
}

# clang's header that cuts an input into values; other compilers can use it, but must not see
# the rest of that folder before their own headers.
clang = find_program('clang', required : false)
provider_args = []
if clang.found()
  clang_folder = run_command(clang, '-print-resource-dir', check : true).stdout().strip()
  provider_args = ['-idirafter', clang_folder / 'include']
endif
has_provider = cpp.has_header('fuzzer/FuzzedDataProvider.h', args : provider_args)
needs_provider = ['config', 'four_letter']

fuzzers = []
foreach source, dep : fuzzed
  name = source.substring(0, -8)
  if name in needs_provider and not has_provider
    continue
  endif
  if cpp.get_id() == 'clang'
    fuzzer = executable(name + '_fuzz', source,
      include_directories : root_include,
      implicit_include_directories : false,
      cpp_args : '-fsanitize=fuzzer',
      link_args : '-fsanitize=fuzzer',
      build_by_default : false,
      dependencies : [proto_dep, dep])
    test('fuzz_' + name, find_program('../stages/fuzz'),
      args : [fuzzer.full_path(), meson.current_source_dir() / 'corpus' / name + '_fuzz'],
      depends : fuzzer,
      timeout : 60,
      suite : [['fuzz', 'fuzz_second', 'fuzz_third'][fuzzers.length() % 3], 'full'])
    fuzzers += fuzzer
  endif
  test('replay_' + name,
    executable(name + '_replay', source, 'replay.cc',
      kwargs : test_program,
      cpp_args : provider_args,
      dependencies : [proto_dep, dep]),
    args : meson.current_source_dir() / 'corpus' / name + '_fuzz',
    suite : unit_suites)
endforeach
if fuzzers.length() > 0
  alias_target('fuzzers', fuzzers)
endif
