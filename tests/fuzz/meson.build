# `tools/build fuzz fuzzers` builds the program `fuzzer` with libFuzzer, which comes with clang. Every
# compiler builds `replay`, which runs a target over the inputs that are kept in corpus/.
fuzz_sources = [
  'archive_fuzz.cc',
  'client_frame_fuzz.cc',
  'configuration_fuzz.cc',
  'connect_fuzz.cc',
  'etcd_confinement_fuzz.cc',
  'etcd_deletions_fuzz.cc',
  'etcd_export_fuzz.cc',
  'grpc_session_fuzz.cc',
  'http_request_fuzz.cc',
  'join_fuzz.cc',
  'json_session_fuzz.cc',
  'lmdb_pages_fuzz.cc',
  'lmdb_row_fuzz.cc',
  'log_batch_fuzz.cc',
  'login_fuzz.cc',
  'member_status_fuzz.cc',
  'peer_link_fuzz.cc',
  'peer_message_fuzz.cc',
  'peer_tls_fuzz.cc',
  'proxy_fuzz.cc',
  'record_fuzz.cc',
  'snapshot_rows_fuzz.cc',
  'takeover_settings_fuzz.cc',
  'tls_fuzz.cc',
  'zookeeper_log_fuzz.cc',
  'zookeeper_snapshot_fuzz.cc',
]

# Two targets need a header of clang. Other compilers can use it, but must search their own headers
# first.
clang = find_program('clang-22', required : false)
provider_args = []
if clang.found()
  clang_folder = run_command(clang, '-print-resource-dir', check : true).stdout().strip()
  provider_args = ['-idirafter', clang_folder / 'include']
endif
if cpp.has_header('fuzzer/FuzzedDataProvider.h', args : provider_args)
  fuzz_sources += ['config_fuzz.cc', 'four_letter_fuzz.cc']
endif

fuzzed = [drivers_dep, server_dep, ctl_dep]
replay = executable('replay', fuzz_sources, 'target.cc', 'replay.cc',
  kwargs : test_program + {'cpp_args' : [unoptimized_args, provider_args]},
  dependencies : fuzzed)
has_libfuzzer = cpp.get_id() == 'clang'
if has_libfuzzer
  fuzzer = executable('fuzzer', fuzz_sources, 'target.cc',
    kwargs : hot_code,
    cpp_args : '-fsanitize=fuzzer',
    link_args : '-fsanitize=fuzzer',
    build_by_default : false,
    dependencies : fuzzed)
  alias_target('fuzzers', fuzzer)
endif

foreach index : range(fuzz_sources.length())
  name = fuzz_sources[index].split('.')[0]
  corpus = meson.current_source_dir() / 'corpus' / name
  test(name + ' corpus', replay, args : corpus, env : {'FUZZ_TARGET' : name}, suite : unit_suites)
  if has_libfuzzer
    test(name, find_program('../stages/fuzz'),
      args : [fuzzer.full_path(), corpus],
      depends : fuzzer,
      timeout : 60,
      suite : stage[['fuzz', 'fuzz_second', 'fuzz_third'][index % 3]])
  endif
endforeach
