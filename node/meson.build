# The node: real sockets, disks and clocks around the engine's host.
# The event loop: of the node, and of programs that load one.
loop_lib = static_library(
  'quorate_loop',
  'poller.cc',
  include_directories: root_inc,
  dependencies: [engine_dep, tcp_dep],
)
loop_dep = declare_dependency(link_with: loop_lib, include_directories: root_inc, dependencies: [engine_dep, tcp_dep])

reply_json_lib = static_library(
  'quorate_reply_json',
  'reply_json.cc',
  include_directories: root_inc,
  dependencies: [engine_dep, net_dep, json_dep],
)
reply_json_dep = declare_dependency(
  link_with: reply_json_lib,
  include_directories: root_inc,
  dependencies: [net_dep],
)
version_args = '-DQUORATE_VERSION="@0@"'.format(meson.project_version())
node_lib = static_library(
  'quorate_node',
  'api/call.cc',
  'api/cluster.cc',
  'api/errors.cc',
  'api/namespaces.cc',
  'http/admin.cc',
  'http/admin_tls.cc',
  'http/routes.cc',
  'resp/client_command.cc',
  'resp/connection_commands.cc',
  'resp/data_commands.cc',
  'resp/dispatch.cc',
  'resp/glob.cc',
  'resp/kv_commands.cc',
  'resp/management_commands.cc',
  'resp/multi_commands.cc',
  'resp/range_commands.cc',
  'resp/server.cc',
  'resp/server_commands.cc',
  'resp/session.cc',
  'resp/table.cc',
  'authenticator.cc',
  'certificates.cc',
  'dial_plan.cc',
  'files.cc',
  'group_watch.cc',
  'journal.cc',
  'lives.cc',
  'map_flusher.cc',
  'member_book.cc',
  'metrics.cc',
  'node.cc',
  'offline.cc',
  'password_hash.cc',
  'peers.cc',
  'readiness.cc',
  'replica_health.cc',
  'resolver.cc',
  'settings.cc',
  'stores.cc',
  'supervisor.cc',
  'trust.cc',
  'users.cc',
  'version1_limits.cc',
  cpp_args: version_args,
  include_directories: root_inc,
  dependencies: [engine_dep, rocks_dep, net_dep, tcp_dep, json_dep, gnutls_dep, microhttpd_dep, reply_json_dep, loop_dep, crypto_dep, systemd_dep],
)
node_dep = declare_dependency(
  link_with: node_lib,
  include_directories: root_inc,
  dependencies: [engine_dep, rocks_dep, net_dep, tcp_dep, microhttpd_dep, reply_json_dep, loop_dep, systemd_dep],
)
quorate_node = executable(
  'quorate-node',
  'main.cc',
  cpp_args: version_args,
  include_directories: root_inc,
  dependencies: [malloc_dep, node_dep],
  install: true,
)
