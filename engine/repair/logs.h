// engine/repair/logs.h — one interface to a node's Raft logs and origin logs, for repairing them.
//
// Units: an entry's number is its index in a Raft log, and its sequence number in an origin log.
#pragma once
#include <cstdint>
#include <optional>

#include "engine/repair/message.h"
#include "engine/repair/origin_gap.h"
#include "engine/replica/context.h"
#include "engine/replica/era_table.h"

namespace quorate {

struct LogId {
  GroupId group;
  std::uint32_t era = 0;
  WriterId origin = {};  // 0: the Raft log

  bool is_raft() const { return origin == WriterId(); }
  friend constexpr auto operator<=>(const LogId&, const LogId&) = default;
};

// The log has the entries (start, last].
struct LogBounds {
  std::uint64_t start = 0;
  std::uint64_t last = 0;
  std::uint64_t in_state = 0;  // applied or merged; 0 if the state was discarded

  bool Contains(std::uint64_t number) const { return start < number && number <= last; }
};

// The answer to `Logs::Read`.
struct BatchRead {
  PortRequest id;
  LogId log;
  std::optional<LogBatch> batch;         // nullopt: its first entry is unreadable
  std::optional<GapAnchor> anchor = {};  // then the first intact one, of an origin's log
};

// Valid during one step. All functions but `BoundsOf` require that the log exists.
class Logs {
 public:
  Logs(ReplicaContext& context, EraTable& eras) : context_(context), eras_(eras) {}

  ReplicaContext& context() const { return context_; }
  EraTable& eras() const { return eras_; }
  StepContext& step() const { return context_.step; }
  Raft& raft(const LogId& log) const { return context_.groups.at(log.group); }
  // Those of all namespaces. The store keeps two copies of the catalogue's log, so it is never fetched.
  std::vector<LogId> All() const;
  // nullopt: this node has no such log.
  std::optional<LogBounds> BoundsOf(const LogId& log) const;
  // The last entry that this node's state has, and need not merge again (engine/eventual/coverage.h).
  std::uint64_t LastUnneeded(const LogId& log) const;
  // Requires: a Raft log contains the entry; an origin log need not.
  LogPosition PositionOf(const LogId& log, std::uint64_t number) const;
  // Where an origin log starts.
  OriginPlace StartOf(const LogId& log) const;
  OriginPlace EndOf(const LogId& log) const { return OriginLogOf(log).last(); }
  // Whether a boot of this node has written the log.
  bool IsOwnOrigin(const LogId& log) const;
  // The write that holds the entries up to `number`; 0 if they are durable.
  PersistSeq WriteOf(const LogId& log, std::uint64_t number) const;

  // Reads a batch from the disk. Requires: the log contains `first`.
  PortRequest Read(const LogId& log, std::uint64_t first) const;
  // A batch from memory, which may be empty.
  LogBatch Cached(const LogId& log, std::uint64_t first) const;
  // Writes the batch over the stored entries, as far as the log has these very entries. Returns how many that are.
  // Requires: an origin's entries are proven to be of this log (origin_gap.h).
  std::uint64_t Rewrite(const LogId& log, std::uint64_t first, LogBatch batch) const;
  // Lets replication and the state machine repeat their failed reads.
  void RetryReads(const LogId& log) const;
  // Reading an origin's entry needs the place before it, which is stored with the previous entry. If that one is unreadable, a peer
  // whose log ends there supplies the place. A merge does without it. The log need not exist.
  void ReadPastGap(const LogId& log, const GapAnchor& anchor) const;
  // Compacts what the state store holds. `peer_start`: a peer has compacted this origin log up to there.
  void Compact(const LogId& log, const OriginPlace& peer_start) const;
  void RequestSnapshot(const LogId& log) const;
  // Every log of the group is readable again.
  void WithdrawSnapshotRequest(GroupId group) const;
  // Requires: this node leads, and the entry cannot be committed.
  void Discard(const LogId& log, std::uint64_t from) const;

 private:
  EraSlot* SlotOf(const LogId& log) const { return eras_.Find({log.group, log.era}); }
  const OriginLog& OriginLogOf(const LogId& log) const {
    return SlotOf(log)->era.logs().at(log.origin);
  }

  ReplicaContext& context_;
  EraTable& eras_;
};

}  // namespace quorate
