# Under this macro the headers of map fields add a member that the installed library does not have.
layout_args = get_option('b_sanitize').contains('thread') ? ['-U__SANITIZE_THREAD__'] : []
# Generated code does not meet our warnings; each message file is a library of its own.
foreach name : ['entry', 'etcd', 'peer', 'status', 'topodata']
  generated = custom_target(name + '_proto',
    input : name + '.proto',
    output : [name + '.pb.cc', name + '.pb.h'],
    command : [protoc, '--proto_path=@SOURCE_ROOT@', '--cpp_out=@BUILD_ROOT@', '@INPUT@'])
  generated_lib = static_library(name, generated,
    # proto/limits.h must not stand in for <limits.h>.
    implicit_include_directories : false,
    include_directories : root_include,
    dependencies : protobuf_dep,
    override_options : ['werror=false', 'warning_level=0'] + (name == 'topodata' ? cold_options : []),
    cpp_args : ['-w', layout_args])
  set_variable(name + '_dep', declare_dependency(
    link_with : generated_lib,
    compile_args : name == 'topodata' ? layout_args : [],
    include_directories : root_include,
    sources : generated[1],
    dependencies : protobuf_dep.as_system('system')))
endforeach

proto_lib = static_library('proto',
  'codes.cc',
  'frame.cc',
  'jute.cc',
  'receive_buffer.cc',
  'records.cc',
  'requests.cc',
  'base/address.cc',
  'base/check.cc',
  'base/codecs.cc',
  'base/encoding.cc',
  'base/escape.cc',
  'base/local_socket.cc',
  'base/log_format.cc',
  'base/queue_names.cc',
  'base/subjects.cc',
  'base/text.cc',
  'base/worker.cc',
  implicit_include_directories : false,
  include_directories : root_include,
  dependencies : expected_dep,
  # Where their number is a multiple of it, Meson wants one object too many for the client's archive.
  override_options : 'unity_size=32')
proto_dep = declare_dependency(
  link_with : proto_lib,
  include_directories : root_include,
  dependencies : expected_dep)
