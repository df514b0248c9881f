foreach name, output : {'health.proto': for_size, 'reflection.proto': for_size}
  proto_targets += custom_target(input: name, output: proto_outputs, command: [protoc, output, meson.current_source_dir() / name])
  install_data(name, install_dir: proto_dir / 'grpc')
endforeach
