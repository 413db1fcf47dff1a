project('topod', 'cpp', 'c',
  version : '0.4.0',
  meson_version : '>=1.0.1',
  license : 'Apache-2.0',
  default_options : [
    'warning_level=3',
    'buildtype=debugoptimized',
    'b_ndebug=false',
    # Most of the compile time goes into headers, so each library is compiled as one unit. The names
    # in a library must therefore differ. tools/tidy --clang compiles each file alone.
    'unity=on',
    'unity_size=200',
  ])

cpp = meson.get_compiler('cpp')
if not cpp.version().version_compare({'gcc' : '>=16', 'clang' : '>=22'}.get(cpp.get_id(), '<0'))
  error(cpp.get_id(), cpp.version(), 'cannot build topod. Install GCC 16 or later, name it in CXX',
    'and CC, and remove the build directory')
endif
# The Meson of Debian 12 does not know these values of cpp_std and c_std.
add_project_arguments('-std=c++23', language : 'cpp')
add_project_arguments('-std=c23', language : 'c')
add_project_arguments(
  cpp.get_supported_arguments('-Wconversion', '-Wshadow', '-fno-omit-frame-pointer',
    # Meson compiles static libraries with -fPIC, under which GCC would inline no global function.
    '-fno-semantic-interposition',
    # All symbols are bound at startup, so a call into a shared library needs no stub.
    '-fno-plt'),
  language : 'cpp')

# Stack traces and perf need only line tables. Types and variables would take a third longer.
if get_option('buildtype') == 'debugoptimized' and get_option('cpp_args').length() == 0
  add_project_arguments('-g1', language : 'cpp')
endif

# Hardening. The checked functions of libc need optimization, and would bypass a sanitizer.
add_project_arguments(
  cpp.get_supported_arguments('-fstack-protector-strong', '-fstack-clash-protection'),
  language : 'cpp')
if get_option('optimization') not in ['0', 'plain'] and get_option('b_sanitize') == 'none'
  add_project_arguments('-U_FORTIFY_SOURCE', '-D_FORTIFY_SOURCE=2', language : 'cpp')
endif
add_project_link_arguments('-Wl,-z,relro,-z,now', '-Wl,--build-id', language : 'cpp')

# A libstdc++ that was built for an old glibc, as on conda-forge, would time condition variables by
# the wall clock. A step of that clock would then delay the background threads.
if cpp.get_define('_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT', prefix : '#include <version>') == ''
  add_project_arguments('-D_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1', language : 'cpp')
endif

asio_args = [
  '-DASIO_STANDALONE', '-DASIO_NO_DEPRECATED',
  # Else it depends on the order of the includes, and files that disagree are linked together.
  '-DASIO_DISABLE_STD_ALIGNED_ALLOC',
]
add_project_arguments(asio_args, '-DSPDLOG_FMT_EXTERNAL', language : 'cpp')

# Binaries and their build ids must not depend on the directory of the clone. This also lets clones
# share ccache.
add_project_arguments(
  '-fdebug-prefix-map=@0@=build/release'.format(meson.project_build_root()),
  '-ffile-prefix-map=@0@/../../=../../'.format(meson.project_build_root()),
  language : ['c', 'cpp'])

root_include = include_directories('.')
# With implicit include directories, proto/limits.h would replace <limits.h>.
hot_code = {'include_directories' : root_include, 'implicit_include_directories' : false}
# The commands of topoctl get only the cheap optimizations, to shorten the build.
cold_options = get_option('optimization') in ['1', '2'] ? ['optimization=g'] : []
cold_code = hot_code + {'override_options' : cold_options}

# tools/package puts the libraries that a host may lack here.
bundled_libraries = '$ORIGIN/../lib/topod'

threads = dependency('threads')

# asio is headers only and ships no pkg-config file.
asio_dep = declare_dependency(dependencies : threads)
if not cpp.has_header('asio.hpp')
  error('asio.hpp not found: install libasio-dev')
endif
expected_dep = dependency('tl-expected', method : 'cmake', modules : ['tl::expected'])
protobuf_dep = dependency('protobuf')
xxhash_dep = dependency('libxxhash')
# storage/lmdb/lmdb_pages.cc reads the page format of LMDB 0.9, which 1.0 has changed. Its development
# versions are numbered from 0.9.90.
# LMDB itself ships no pkg-config file; only some distributions add one. The same holds for snappy.
lmdb_dep = dependency('lmdb', required : false)
if not lmdb_dep.found()
  lmdb_dep = cpp.find_library('lmdb', has_headers : 'lmdb.h')
endif
if not cpp.compiles('''#include <lmdb.h>
    static_assert(MDB_VERSION_MAJOR == 0 && MDB_VERSION_MINOR == 9 && MDB_VERSION_PATCH < 90);''',
    dependencies : lmdb_dep)
  error('this version of LMDB has another page format: install a release of LMDB 0.9')
endif
fmt_dep = dependency('fmt')
spdlog_dep = dependency('spdlog')
crypto_dep = dependency('libcrypto')
ssl_dep = dependency('libssl')
gssapi_dep = [dependency('krb5-gssapi'), dependency('krb5')]
prometheus_dep = dependency('prometheus-cpp-core')
zlib_dep = dependency('zlib')
nghttp2_dep = dependency('libnghttp2')
snappy_dep = dependency('snappy', required : false)
if not snappy_dep.found()
  snappy_dep = cpp.find_library('snappy', has_headers : 'snappy.h')
endif
json_dep = dependency('nlohmann_json')
cli11_dep = dependency('CLI11')
# The tests are declared if GoogleTest is installed. -Dauto_features=disabled leaves them out.
needs_tests = get_option('auto_features').enabled()
gtest_dep = dependency('gtest', main : false, required : needs_tests)
gmock_dep = dependency('gmock', main : false, required : needs_tests)
gtest_main_dep = dependency('gtest', main : true, required : needs_tests)
has_tests = gtest_dep.found() and gmock_dep.found() and not get_option('auto_features').disabled()
rapidcheck_dep = dependency('rapidcheck', method : 'cmake', modules : ['rapidcheck'], required : false)
if rapidcheck_dep.found() and cpp.get_id() == 'clang'
  # RapidCheck's headers use std::aligned_storage, which C++23 deprecates.
  rapidcheck_dep = declare_dependency(dependencies : rapidcheck_dep,
    compile_args : '-Wno-deprecated-declarations')
endif

protoc = find_program('protoc')

# For programs that tell their version, which link it whole. A library of its own, so that a new commit
# compiles nothing else. Without its history a tree has no commit.
commit = static_library('commit',
  vcs_tag(
    command : ['git', 'rev-parse', '--short=8', 'HEAD'],
    input : 'server/config/commit.cc.in',
    output : 'commit.cc',
    replace_string : '@COMMIT@',
    fallback : ''),
  implicit_include_directories : false,
  include_directories : root_include)

subdir('proto')
subdir('storage')
subdir('server')
subdir('tools')

# The operator's manual keeps the layout of the repository, so that its relative links work.
documents = get_option('datadir') / 'doc/topod'
install_subdir('conf/docs', install_dir : documents / 'conf')
install_data('LICENSE', 'tools/client/README.md', preserve_path : true, install_dir : documents)

# What the programs say of themselves: a page of the manual for each, and the completion of the shell.
man_page = find_program('tools/man_page')
generated_documents = []
foreach page : [
  [topod, '8', 'topology server for ZooKeeper clients'],
  [topoctl, '1', 'looks after a topology in topod or ZooKeeper'],
  [topobench, '1', 'load generator for ZooKeeper servers'],
]
  generated_documents += custom_target(
    output : page[0].name() + '.' + page[1],
    command : [man_page, page[0], page[1], meson.project_version(), page[2]],
    capture : true,
    install : true,
    install_dir : get_option('mandir') / 'man' + page[1])
endforeach
generated_documents += custom_target('completion',
  output : 'topoctl',
  command : [topoctl, 'completion', 'bash'],
  capture : true,
  install : true,
  install_dir : get_option('datadir') / 'bash-completion/completions')

alias_target('installed', topod, topoctl, topobench, client_archive, generated_documents)

# Samples to start from, also where the manual has them, and the units that run it.
samples = get_option('datadir') / 'topod'
install_data('conf/topod.cfg', install_dir : samples)
sample_folders = ['ansible', 'cells', 'grafana', 'haproxy', 'kubernetes', 'prometheus', 'systemd']
foreach folder : sample_folders
  install_subdir('conf' / folder, install_dir : samples)
endforeach
foreach sample : ['topod.cfg'] + sample_folders
  install_symlink(sample,
    install_dir : documents / 'conf',
    pointing_to : '../../../topod' / sample)
endforeach
install_data('conf/systemd/topod.service', 'conf/systemd/topod@.service',
  'conf/systemd/topod-backup@.service', 'conf/systemd/topod-backup@.timer',
  'conf/systemd/topod-sync@.service', 'conf/systemd/topod-sync@.timer',
  'conf/systemd/topod-disks.target', 'conf/systemd/topod-proxy.service',
  install_dir : 'lib/systemd/system')
foreach mounts : ['var-lib-topod-', 'var-lib-topod\\x2dlog-']
  # Not joined with the operator /, which turns the backslash into a slash.
  install_data('conf/systemd/topod-disks.conf',
    install_dir : 'lib/systemd/system/' + mounts + '.mount.d')
endforeach
install_data('conf/backup/topod-keep-backup', install_dir : get_option('bindir'),
  install_mode : 'rwxr-xr-x')
install_data('conf/systemd/topod.sysusers', rename : 'topod.conf', install_dir : 'lib/sysusers.d')

subdir('tests')
