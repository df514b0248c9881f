// engine/api/alarm.h — an alarm as operators see it. engine/health/alarms.cc has the table of all alarms.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "engine/base/time.h"
#include "engine/raft/types.h"

namespace quorate {

// What follows from an alarm for `quorate health`. They combine with `|`.
enum AlarmEffect : std::uint8_t {
  kOnlyWarns = 0,
  kStallsNode = 1,      // the node runs but makes no progress: the health check fails
  kWeakensQuorum = 2,   // a quorum cannot rely on this node while another one is stopped
  kStopsServing = 4,    // the namespace, or the whole node, serves nothing
  kBlocksRestart = 8,   // the node could not return after a restart
  kBlocksNewLinks = 16  // no member could connect to this node after a restart
};

// One occurrence of an alarm.
struct AlarmCase {
  std::optional<GroupId> group = {};  // nullopt: the whole node
  std::string detail = {};            // a few words, such as a peer or a file; it may change
  // For how long the cause has lasted. A condition may leave it 0: the node counts from when it first saw the case.
  Duration age = {};
  unsigned effects = kOnlyWarns;  // a condition may add to those of the alarm's row
};

struct Alarm {
  const char* name = "";       // an interface: metrics and `quorate health` show it
  const char* next_step = "";  // for the operator, in one line
  bool is_active = false;      // it has cases
  std::vector<AlarmCase> cases = {};
};

// In seconds since 1970, because certificates outlast the range of `WallTime`.
struct Validity {
  std::int64_t start = 0;
  std::int64_t end = 0;
};

// What the alarms depend on besides the replica. The process measures it.
struct ProcessFacts {
  struct Certificate {
    std::string setting;
    bool is_for_peers = false;
    Validity validity;
    std::string end_text;  // the date
  };

  struct StateDisk {
    std::uint64_t free_bytes = 0;
    std::uint64_t reserve_bytes = 0;
    std::uint64_t stored_bytes = 0;                    // in the files of the state store
    std::map<GroupId, std::uint64_t> live_bytes = {};  // uncompressed, with histories
  };

  bool is_open_to_anybody = false;
  std::optional<std::uint64_t> free_bytes = {};  // on the fullest of the node's disks
  std::string fullest_directory = {};            // on that disk; empty: the node has only one
  std::optional<StateDisk> state_disk = {};
  std::uint64_t free_inodes = 0;
  bool has_few_inodes = false;
  bool lacks_inodes = false;                   // so few that writes are refused
  std::vector<Certificate> certificates = {};  // those in use
  std::string credentials_error = {};          // why the files would not do for the next start
  bool is_cpu_starved = false;
  std::uint64_t index_bytes = 0;         // of the state store's unpartitioned indexes and filters
  std::uint64_t cached_index_bytes = 0;  // their share of the cache
  NodeSet former_members =
      {};  // running nodes of the cluster that this one was forced or restored from
  NodeSet duplicate_nodes = {};  // peers of which a second copy keeps dialling this node
};

}  // namespace quorate
