// sim/check/copies.h — what one disk holds of one namespace, and which parts of that are unreadable.
//
// Model: it reads the rows of the stores, and nothing of a running node.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <string>
#include "engine/eventual/vector.h"
#include "storage/mem_kv.h"
#include "storage/rows.h"

namespace quorate::sim {

// The stores of one node.
struct DiskRows {
  const KvImage& log;
  const KvImage& map;
  std::uint32_t seed = 0;  // of the rows' checksums
  std::set<std::string> bad_log_keys = {};
  std::set<std::string> bad_map_keys = {};
};

// What one disk holds of one namespace.
struct DiskCopy {
  using LogName = std::pair<std::uint32_t, WriterId>;  // era and origin
  static constexpr LogName kRaftLog{};
  struct Log {
    std::uint64_t start = 0;  // it has the entries (start, last]
    std::uint64_t last = 0;
    std::set<std::uint64_t> holes = {};
  };
  struct State {
    Index applied = {};
    std::uint32_t era = 0;
    VersionVector merged = {};
    std::set<std::string> bad_rows = {};
    bool is_eventual = false;
  };

  NodeId node;
  Generation generation;
  OriginsRow origins;
  std::map<LogName, Log> logs;
  std::optional<State> state;  // nullopt: its position is unreadable
};

// nullopt: the disk does not have the namespace.
std::optional<DiskCopy> ReadCopy(NodeId node, const DiskRows& disk, GroupId group);

// Whether `other` can read a row with the content that the row `key` of `disk` has, or had before its damage.
// `key` is without its space's prefix.
bool HasIdenticalRow(const DiskRows& disk, const MapSpace& space, const std::string& key,
                     const DiskRows& other, const MapSpace& other_space);

// Names a compacted entry that the copy's own state lacks.
std::optional<std::string> FindGapBeforeLogs(const DiskCopy& copy);

}  // namespace quorate::sim
