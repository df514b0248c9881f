// sim/check/copies.h — whether the disks still hold enough to rebuild a namespace.
//
// Model: it reads the rows on the disks, and knows nothing of how nodes would repair them. A state is a usable *base* if every
//   later entry that is needed is readable in some log; so is the empty state, while the logs are complete. The namespace can
//   be rebuilt if each row is intact in some base. An entry that a majority lacks is not committed, and is not needed.
#pragma once
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>
#include "engine/eventual/vector.h"
#include "engine/raft/configuration.h"
#include "sim/check/era_coverage.h"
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
  using LogName = std::pair<std::uint32_t, WriterId>;  // era and origin; {}: the Raft log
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
    bool has_quota_or_history = false;
  };

  NodeId node;
  Generation generation;
  OriginsRow origins;
  std::map<LogName, Log> logs;
  std::optional<State> state;  // nullopt: its position is unreadable
  // A restored node cannot tell which entries are new until its leader shows it one. OLD-5 checks this flag both ways.
  bool is_recovering = false;
};

// nullopt: the disk does not have the namespace.
std::optional<DiskCopy> ReadCopy(NodeId node, const DiskRows& disk, GroupId group);

// Whether `other` can read a row with the content that the damaged row `key` of `disk` had.
// `key` is without its space's prefix.
bool HasIdenticalRow(const DiskRows& disk, const MapSpace& space, const std::string& key,
                     const DiskRows& other, const MapSpace& other_space);

// Whether replaying the log of `earlier`, on `disk`, is sure to give the rows that `later` has lost: it has these rows, and
// the entries in between write them without reading any.
bool ReplayRestoresRows(const DiskRows& disk, GroupId group, const DiskCopy& earlier,
                        const DiskCopy& later);

// Removes each run of holes whose entries the copy's state is sure to give back (ADR 19): every entry has writes, each write
// is still its key's row, and there are few orders to try. `logs`: the entries that were created in the state's era.
void FillGapsFromRows(const DiskRows& disk, GroupId group, const CreatedLogs& logs, DiskCopy& copy);

// Names a compacted entry that the copy's own state lacks.
std::optional<std::string> FindGapBeforeLogs(const DiskCopy& copy);

// What the disks do not say about a namespace.
struct CopyContext {
  std::vector<NodeSet> voter_sets;  // that may be in force
  NodeSet members;
  Index committed;
  std::function<std::optional<Term>(NodeId, Index)> term;
  std::function<std::optional<Term>(Index)> committed_term;
  bool counts_learners = false;  // their states
  NodeSet recovering = {};       // from an old disk, so they may have held any entry
};

// Names something of which the disks have no copy, such as "entry 7"; nullopt: the namespace can be rebuilt.
std::optional<std::string> FindLoss(const std::vector<DiskCopy>& copies,
                                    const CopyContext& context);

}  // namespace quorate::sim
