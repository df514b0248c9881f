# Frames, codec and peer links: pure, without sockets. Knows the engine and nothing else.
net_lib = static_library(
  'quorate_net',
  'backup_records.cc',
  'codec.cc',
  'frame.cc',
  'link.cc',
  'link_table.cc',
  'resp.cc',
  'resp_reply.cc',
  'send_queue.cc',
  include_directories: root_inc,
  dependencies: [engine_dep, absl_deps],
)
net_dep = declare_dependency(
  link_with: net_lib,
  include_directories: root_inc,
  dependencies: [engine_dep, absl_deps],
)

# Sockets: only real nodes and their clients have them.
tcp_lib = static_library(
  'quorate_tcp',
  'secret_text.cc',
  'tcp.cc',
  'tls.cc',
  include_directories: root_inc,
  dependencies: [engine_dep, absl_deps, ssl_dep, crypto_dep],
)
tcp_dep = declare_dependency(
  link_with: tcp_lib,
  include_directories: root_inc,
  dependencies: [engine_dep, absl_deps, ssl_dep, crypto_dep],
)
