// node/settings.h — what an operator can set of one node.
//
// Model: one table of fields. Each can stand in a JSON file under its name, in the environment as QUORATE_NAME, and on the
//   command line as --name (dashes for underscores); the later of these wins. The effective settings can be printed, and
//   what is printed can be read.
// Units: as the name's ending says. Errors: InvalidArgument, naming where the wrong value stands and what is wrong with it;
//   an unknown name is one, and one that stands there twice. Unavailable: a host that cannot be looked up.
#pragma once
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <map>
#include "absl/status/statusor.h"
#include "engine/raft/configuration.h"
#include "engine/record.h"
#include "net/api/settings.h"
#include "net/transport/tcp.h"
#include "node/monitor/resources.h"

namespace quorate {

// What `cache_mb` is as "auto", for a process that may use `memory_bytes`.
std::uint64_t AutomaticCacheMb(std::uint64_t memory_bytes);
// Likewise for `map_buffer_mb` and `io_threads`.
std::uint64_t AutomaticMapBufferMb(std::uint64_t memory_bytes);
std::uint64_t AutomaticIoThreads(std::uint64_t cores);

struct Settings : ProtocolSettings {
  std::map<NodeId, Endpoint> members;  // where each can be reached by the others
  std::string data;
  Endpoint admin_listen{"127.0.0.1", 7201};
  std::string peer_listen;       // "" = where the others reach this node
  std::string peer_secret_file;  // what the members prove themselves by: this,
  TlsFiles peer_tls;             // or certificates
  std::string peer_alternate_secret_file;
  TlsFiles client_tls;
  std::string users_file;  // "" = nobody has to say who he is
  bool insecure_listen = false;
  std::uint64_t disk_reserve_mb = 256;
  std::uint64_t scrub_rate_mb = 4;  // per second and store; 0: no background scrub
  Duration scrub_pause = Seconds(3600);
  Duration damage_confirm = Seconds(15);
  std::uint64_t io_threads = AutomaticIoThreads(ReadCoreLimit());
  std::uint64_t cache_mb = AutomaticCacheMb(ReadMemoryLimit());
  std::uint64_t map_buffer_mb = AutomaticMapBufferMb(ReadMemoryLimit());
  std::uint64_t log_budget_mb = Options().log_budget_bytes >> 20;
  std::uint64_t log_cache_mb = Options().log_cache_budget_bytes >> 20;
  std::uint64_t fallback_memory_mb = Options().max_fallback_bytes >> 20;
  bool balance_leaders = true;
  bool detect_copies = true;
  std::string map_compression = "auto";
  Duration slow_request = Milliseconds(500);  // 0: none is logged
  std::uint64_t max_cluster_version = kLatestClusterVersion.value();
};

Identity IdentityOf(const Settings& settings);
Configuration MembersOf(const Settings& settings);
// Where the other members are listened for. Requires: the settings are valid.
Endpoint PeerListenOf(const Settings& settings);

// `arguments`: flags and their values, as on the command line; --config FILE is one. `environment`: NAME=VALUE.
absl::StatusOr<Settings> ReadSettings(std::span<const std::string_view> arguments,
                                      std::span<const std::string_view> environment);
// As JSON that ReadSettings reads.
std::string Print(const Settings& settings);
// Each name with its value: a string as it is, anything else as JSON.
std::vector<std::pair<std::string, std::string>> ListSettings(const Settings& settings);
// Every field with its default and what it means, for people; `markdown`: as a table of the documentation.
enum class ReferenceForm : std::uint8_t { kText, kMarkdown };
std::string SettingsReference(ReferenceForm form);

}  // namespace quorate
