# The contract of the gRPC port, and its generated code. Meson writes outputs to the directory of the meson.build that
# names them, and generated files include each other by import path, so each directory has its own.
protoc = [find_program('protoc'), '-I', meson.current_source_dir()]
proto_outputs = ['@BASENAME@.pb.cc', '@BASENAME@.pb.h']
# Messages that are rarely sent are parsed by reflection, which compiles in a fraction of the time.
for_speed = '--cpp_out=' + meson.current_build_dir()
for_size = '--cpp_out=code_size:' + meson.current_build_dir()
proto_dir = get_option('datadir') / 'quorate/proto'
proto_targets = []
subdir('etcd')
subdir('grpc')
subdir('quorate/v1')

proto_headers = []
parts = ''
foreach generated : proto_targets
  proto_headers += generated[1]
  source = generated[0].full_path().replace(meson.current_build_dir() + '/', '')
  parts += '#define PART @0@\n#include <@1@>\n#undef PART\n'.format(proto_headers.length(), source)
endforeach
alias_target('protos', proto_targets)
proto_inc = include_directories('.', is_system: true)
proto_dep = declare_dependency(
  link_with: static_library(
    'quorate_proto',
    configure_file(input: 'messages.cc.in', output: 'messages.cc', configuration: {'PARTS': parts}),
    proto_headers,
    cpp_args: '-w',
    include_directories: proto_inc,
    dependencies: protobuf_dep,
    override_options: ['unity=off'],
  ),
  sources: proto_headers,
  include_directories: proto_inc,
  dependencies: protobuf_dep,
)
