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

# Each unity batch holds whole directories. Ninja starts targets in the order of their definition, so these, the slowest,
# come first.
node_batches = {
  'server': [
    'authenticator.cc',
    'backup_views.cc',
    'certificates.cc',
    'client_memory.cc',
    'command_line.cc',
    'descriptors.cc',
    'dial_plan.cc',
    'background_worker.cc',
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
    'round_runner.cc',
    'scrub_pacer.cc',
    'scrubber.cc',
    'settings.cc',
    'shutdown_timer.cc',
    'state_damage_watch.cc',
    'stores.cc',
    'supervisor.cc',
    'trust.cc',
    'users.cc',
    'version1_limits.cc',
    'http/admin.cc',
    'http/admin_tls.cc',
    'http/routes.cc',
    'http/status_page.cc',
    'monitor/alarm_log.cc',
    'monitor/monitor.cc',
    'monitor/monitor_metrics.cc',
    'monitor/request_watch.cc',
    'monitor/resources.cc',
    'monitor/transfer_watch.cc',
  ],
  'commands': [
    'api/call.cc',
    'api/cluster.cc',
    'api/error.cc',
    'api/errors.cc',
    'api/health.cc',
    'api/history.cc',
    'api/namespaces.cc',
    'api/scrub.cc',
    'api/text_commands.cc',
    'resp/backup_commands.cc',
    'resp/client_command.cc',
    'resp/computation.cc',
    'resp/connection_commands.cc',
    'resp/data_commands.cc',
    'resp/dispatch.cc',
    'resp/expiry_counter.cc',
    'resp/flush_commands.cc',
    'resp/glob.cc',
    'resp/info_command.cc',
    'resp/kv_commands.cc',
    'resp/management_commands.cc',
    'resp/multi_commands.cc',
    'resp/range_commands.cc',
    'resp/script_commands.cc',
    'resp/server.cc',
    'resp/server_commands.cc',
    'resp/server_stats.cc',
    'resp/session.cc',
    'resp/shared_cache.cc',
    'resp/string_commands.cc',
    'resp/table.cc',
    'resp/unsupported.cc',
    'resp/watch_sender.cc',
  ],
}
node_needs = [engine_dep, rocks_dep, net_dep, tcp_dep, json_dep, gnutls_dep, microhttpd_dep, reply_json_dep, loop_dep, crypto_dep, systemd_dep, lua_headers_dep]
node_objects = []
foreach name, sources : node_batches
  node_objects += static_library(
    'quorate_node_' + name,
    sources,
    cpp_args: version_args,
    include_directories: root_inc,
    dependencies: node_needs,
  ).extract_all_objects(recursive: false)
endforeach
node_lib = static_library('quorate_node', objects: node_objects, dependencies: node_needs)

subdir('proto')
# A library of its own, because only these sources have to wait for the generated headers, and parse them.
grpc_lib = static_library(
  'quorate_grpc',
  'grpc/credentials.cc',
  'grpc/framing.cc',
  'grpc/gateway.cc',
  'grpc/gateway_call.cc',
  'grpc/gateway_json.cc',
  'grpc/http2.cc',
  'grpc/http2_gateway.cc',
  'grpc/http2_grpc.cc',
  'grpc/methods.cc',
  'grpc/requests.cc',
  'grpc/response_budget.cc',
  'grpc/rpc.cc',
  'grpc/scheduler.cc',
  'grpc/server.cc',
  'grpc/status.cc',
  'grpc/etcd_checks.cc',
  'grpc/etcd_cluster.cc',
  'grpc/etcd_kv.cc',
  'grpc/etcd_lease.cc',
  'grpc/etcd_maintenance.cc',
  'grpc/etcd_range.cc',
  'grpc/etcd_requests.cc',
  'grpc/etcd_watch.cc',
  'grpc/native_admin.cc',
  'grpc/native_kv.cc',
  'grpc/standard_services.cc',
  cpp_args: version_args,
  include_directories: root_inc,
  dependencies: [engine_dep, net_dep, tcp_dep, microhttpd_dep, nghttp2_dep, proto_dep],
)
subdir('script')
node_dep = declare_dependency(
  link_with: [node_lib, grpc_lib, script_lib],
  include_directories: root_inc,
  dependencies: [engine_dep, rocks_dep, net_dep, tcp_dep, microhttpd_dep, reply_json_dep, loop_dep, systemd_dep],
)
quorate_node = executable(
  'quorate-node',
  'main.cc',
  include_directories: root_inc,
  dependencies: [malloc_dep, node_dep],
  install: true,
)
