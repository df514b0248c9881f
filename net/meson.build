# Frames, codec and peer links: pure, without sockets. Knows the engine and nothing else.
net_lib = static_library(
  'quorate_net',
  backup_format,
  'peer/codec.cc',
  'transport/endpoint.cc',
  'peer/frame.cc',
  'peer/link.cc',
  'peer/link_table.cc',
  'resp_codec/resp.cc',
  'resp_codec/resp_reply.cc',
  'peer/send_queue.cc',
  dependencies: engine_dep,
)
net_dep = declare_dependency(link_with: net_lib, dependencies: engine_dep)

# Sockets: only real nodes and their clients have them.
tcp_lib = static_library(
  'quorate_tcp',
  'transport/secret_text.cc',
  'transport/tcp.cc',
  'transport/tls.cc',
  dependencies: [net_dep, ssl_dep, crypto_dep],
)
tcp_dep = declare_dependency(link_with: tcp_lib, dependencies: [net_dep, ssl_dep, crypto_dep])

# The management operations, the admin API and the Redis commands, without sockets: a node and the simulator both link them.
subdir('script')
commands_lib = static_library(
  'quorate_commands',
  backup_views,
  'api/call.cc',
  'api/cluster.cc',
  'api/error.cc',
  'api/errors.cc',
  'api/health.cc',
  'api/history.cc',
  'api/namespaces.cc',
  'api/readiness.cc',
  'api/scrub.cc',
  'api/secrets.cc',
  'api/text_commands.cc',
  'http/routes.cc',
  'http/status_page.cc',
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
  'resp/port.cc',
  'resp/range_commands.cc',
  'resp/script_commands.cc',
  'resp/sentinel_commands.cc',
  'resp/sentinel_monitor.cc',
  'resp/server_commands.cc',
  'resp/server_stats.cc',
  'resp/session.cc',
  'resp/shared_cache.cc',
  'resp/string_commands.cc',
  'resp/subscriptions.cc',
  'resp/table.cc',
  'resp/unsupported.cc',
  'resp/watch_sender.cc',
  cpp_args: version_args,
  dependencies: [net_dep, tcp_dep, lua_headers_dep],
)
commands_dep = declare_dependency(link_with: [commands_lib, script_lib], dependencies: [net_dep, tcp_dep, threads_dep])

# gRPC and etcd's API, also without sockets. A batch of its own, because only these sources parse the generated headers.
subdir('proto')
grpc_lib = static_library(
  'quorate_grpc',
  'grpc/credentials.cc',
  'grpc/framing.cc',
  'grpc/gateway_call.cc',
  'grpc/gateway_json.cc',
  'grpc/http2.cc',
  'grpc/http2_gateway.cc',
  'grpc/http2_grpc.cc',
  'grpc/methods.cc',
  'grpc/native_admin.cc',
  'grpc/native_kv.cc',
  'grpc/requests.cc',
  'grpc/response_budget.cc',
  'grpc/rpc.cc',
  'grpc/scheduler.cc',
  'grpc/standard_services.cc',
  'grpc/status.cc',
  'etcd/checks.cc',
  'etcd/cluster.cc',
  'etcd/kv.cc',
  'etcd/lease.cc',
  'etcd/maintenance.cc',
  'etcd/range.cc',
  'etcd/requests.cc',
  'etcd/watch.cc',
  cpp_args: version_args,
  dependencies: [net_dep, nghttp2_dep, proto_dep],
)
grpc_dep = declare_dependency(link_with: grpc_lib, dependencies: [commands_dep, protobuf_dep])
