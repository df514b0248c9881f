# The node: real sockets, disks and clocks around the engine's host.
# The CLI compiles these too, which is cheaper than a batch of their own.
shared_with_cli = files('poller.cc', 'reply_json.cc')

node_lib = static_library(
  'quorate_node',
  shared_with_cli,
  'authenticator.cc',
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
  'real_process.cc',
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
  'monitor/alarm_log.cc',
  'monitor/monitor.cc',
  'monitor/monitor_metrics.cc',
  'monitor/request_watch.cc',
  'monitor/resources.cc',
  'monitor/transfer_watch.cc',
  cpp_args: version_args,
  dependencies: [commands_dep, rocks_dep, json_dep, crypto_dep, systemd_dep],
)

# The sockets of the client ports. They see only engine/api, so most changes of the engine do not rebuild them.
ports_lib = static_library(
  'quorate_ports',
  'grpc/gateway.cc',
  'grpc/server.cc',
  'http/admin.cc',
  'http/admin_tls.cc',
  'resp/server.cc',
  cpp_args: version_args,
  dependencies: [grpc_dep, gnutls_dep, microhttpd_dep],
)
node_dep = declare_dependency(link_with: [node_lib, ports_lib], dependencies: [grpc_dep, rocks_dep, microhttpd_dep, systemd_dep])
quorate_node = executable(
  'quorate-node',
  'main.cc',
  dependencies: [malloc_dep, node_dep],
  install: true,
)
