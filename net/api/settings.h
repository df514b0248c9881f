// net/api/settings.h — the values of a node's settings. node/settings.h reads, checks and documents them.
#pragma once
#include <cstdint>
#include <string>

#include "absl/container/btree_map.h"
#include "engine/options.h"
#include "net/transport/endpoint.h"
#include "net/transport/tls.h"

namespace quorate {

struct Settings {
  std::string cluster = "quorate";
  NodeId node;
  absl::btree_map<NodeId, Endpoint> members;  // where each can be reached by the others
  std::string data;

  Endpoint client_listen{"127.0.0.1", 7001};
  absl::btree_map<NodeId, Endpoint> client_addresses;  // where clients reach each member
  std::string sentinel_listen;                         // "" = no Sentinel port
  absl::btree_map<NodeId, Endpoint> sentinel_addresses;
  std::uint64_t sentinel_namespaces = 100;  // the ports after the Sentinel port
  std::string grpc_listen;                  // "" = no gRPC port
  absl::btree_map<NodeId, Endpoint> grpc_addresses;
  std::string etcd_namespace;  // "" = the gRPC port does not serve etcd's API
  Endpoint admin_listen{"127.0.0.1", 7201};
  std::string peer_listen;       // "" = where the others reach this node
  std::string peer_secret_file;  // what the members prove themselves by: this,
  TlsFiles peer_tls;             // or certificates
  std::string peer_alternate_secret_file;
  TlsFiles client_tls;
  std::string users_file;  // "" = nobody has to say who he is
  bool insecure_listen = false;
  bool is_open_to_anybody =
      false;  // follows from the others: it is waived, and nobody has to say who he is
  std::uint64_t max_clients = 10'000;
  std::uint64_t client_memory_mb = 512;
  std::uint64_t disk_reserve_mb = 256;
  std::uint64_t scrub_rate_mb = 4;  // per second and store; 0: no background scrub
  Duration scrub_pause = Seconds(3600);
  std::uint64_t cache_mb = 256;
  std::uint64_t map_buffer_mb = 64;
  std::uint64_t log_budget_mb = Options().log_budget_bytes >> 20;
  std::uint64_t log_cache_mb = Options().log_cache_budget_bytes >> 20;
  bool balance_leaders = true;
  std::string map_compression = "none";
  Duration script_timeout = Seconds(1);
  std::uint64_t script_memory_mb = 64;
  Duration slow_request = Milliseconds(500);  // 0: none is logged
  bool allow_faults = false;
  std::uint64_t max_cluster_version = kLatestClusterVersion.value();

  Options engine;
};

}  // namespace quorate
