// engine/eventual/era.h — one namespace's eventual era at one node.
//
// Model: a value that steps. The writes of each boot of a node form a log. A node appends its own writes to its own log, receives the other
//   logs from any peer, and merges each log into its state store in order. `Era` only routes inputs to its parts, and orders
//   their output in `Finish`. No part refers to another, so an era can be copied and compared.
//     era_core.h              the parts that record facts: logs, peers' reports, the state's stage, the fence
//     own_writes.h            when a client's write is admitted, and when it is acknowledged
//     era_reads.h             when a read is served
//     entry_sender.h          which entries are sent to a peer
//     entry_receiver.h        which entries are accepted from a peer, and pulled
//     log_trimmer.h           when entries are compacted
//     log_sealer.h            when the logs of former boots leave the vectors
//     tombstone_collector.h   when tombstones are collected
//     switch_progress.h       when a switch to strong may complete
//     divergence.h            whose rows are wrong
//   A caller queries a part directly, and passes it the inputs that concern no other part.
// Invariants: no output leaves before the write that it rests on is durable (`after`). Majorities are of the voters, as in Raft.
// Time: monotonic for timers; cluster time (engine/time/cluster_clock.h) for timestamps and expiry.
// Errors: what a peer sends is never asserted on.
// Source: our own, over per-origin logs and version vectors; docs/internals/eventual.md.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "engine/eventual/entry_receiver.h"
#include "engine/eventual/entry_sender.h"
#include "engine/eventual/era_core.h"
#include "engine/eventual/era_reads.h"
#include "engine/eventual/log_trimmer.h"
#include "engine/eventual/own_writes.h"
#include "engine/eventual/tombstone_collector.h"
#include "engine/record.h"

namespace quorate {

// The Raft entry that completes a switch to strong.
struct EndOfEra {
  VersionVector cut;
  std::optional<Digest> rows;  // that the state must have; nullopt: no peer could send other ones
};
using GatedEntry = std::variant<Collect, Release, EndOfEra>;

class Era {
 public:
  // Only the logs in `found` that are of this era count. `promised`: durably, by this origin. `has_state`: the state store is in
  // this era.
  Era(NodeId self, WriterId own, std::uint32_t era, const std::vector<RecoveredOrigin>& found,
      Stamp promised, bool has_state = true);
  // At boot, with a state: what it has besides the merged entries.
  void Recover(const Coverage& coverage, bool has_tombstones);

  // ---- life cycle
  // Before the first step, and again once the era has got a state.
  void Start(EraContext& context);
  // The state store is in this era from now on, or a snapshot has replaced it. It has merged this much.
  void Begin(EraContext& context, const VersionVector& merged);
  // The state is unreadable, and replies to nothing that is in flight. The era keeps its logs until `Begin`.
  void DiscardState(EraContext& context);
  // The era ends at this node. Every waiting client gets a reply.
  void Abandon(EraContext& context, EraRefusal refusal);
  // Once at the end of each step.
  void Finish(EraContext& context);

  // ---- inputs from clients, peers and timers
  void OnWrite(EraContext& context, EraWrite write);
  void OnRead(EraContext& context, EraRead read);
  void OnMessage(EraContext& context, NodeId from, const EraMessage& message);
  void OnLinkUp(EraContext& context, NodeId node);
  void OnLinkDown(NodeId node);
  void OnTimer(EraContext& context);

  // ---- inputs from the stores
  // `writes` is the entry's payload, and `reply` is for the client.
  void OnPrepared(EraContext& context, Stamp stamp, Payload writes, Payload reply);
  void OnPersisted(PersistSeq upto);
  // `rows`: the digest of all rows afterwards. `redo`: as in `Coverage`.
  void OnMerged(EraContext& context, WriterId origin, OriginSeq upto, Digest rows,
                const std::vector<OriginAt>& redo = {});
  // `before`: the place before the first of `entries`.
  void OnLogRead(EraContext& context, WriterId origin, const OriginPlace& before,
                 const std::vector<OriginEntry>& entries);
  // The entry is intact, but the place before it is unknown. That is enough to merge it, though not to send it.
  void OnReadPastGap(EraContext& context, OriginAt at, const OriginEntry& entry);
  // The state has applied this Raft entry, and has these rows; nullopt: it is being replaced.
  void NoteRows(std::optional<Digest> rows, Index applied);
  void OnCoverage(const Coverage& coverage);

  // ---- inputs from Raft
  // The context names other members than before.
  void OnMembers(EraContext& context);
  void OnSwitch(const SwitchFence::Status& status);
  // Raft applies this entry once `EraOut::ready_for` names it.
  void OnEntryWaits(EraContext& context, Index index, const GatedEntry& entry);
  // An incoming snapshot has merged these entries, so they are fetched, even behind a fence.
  void Want(const VersionVector& entries);

  // ---- parts
  EraCore& core() { return core_; }
  const EraCore& core() const { return core_; }
  const LogSet& logs() const { return core_.logs; }
  const PeerReports& reports() const { return core_.reports; }
  const Forks& forks() const { return core_.forks; }
  const LocalState& state() const { return core_.state; }
  const SwitchFence& fence() const { return core_.fence; }
  const HybridClock& clock() const { return core_.clock; }
  OwnWrites& writes() { return writes_; }
  const OwnWrites& writes() const { return writes_; }
  EraReads& reads() { return reads_; }
  LogTrimmer& trimmer() { return trimmer_; }
  TombstoneCollector& collector() { return collector_; }
  const TombstoneCollector& collector() const { return collector_; }

  std::uint32_t era() const { return core_.era; }
  // Writes and reads that have no reply.
  std::size_t pending() const { return writes_.pending() + reads_.pending(); }
  MonoTime NextWakeup() const;
  Digest StateDigest() const;
  // One line, for golden scenarios and debugging.
  std::string Render() const;
  friend bool operator==(const Era&, const Era&) = default;

 private:
  void MergeRead(EraContext& context, OriginAt before, std::span<const OriginEntry> entries);
  void OnReport(EraContext& context, const PeerReport& peer, const EraHave& report);
  void OnDiverged(EraContext& context);
  void CheckGate(EraContext& context);
  void FollowOwnWriter(EraContext& context);
  void SetOwnLog(WriterId writer);

  WriterId writer_;  // whose log is to be the own log
  EraCore core_;
  OwnWrites writes_;
  EraReads reads_;
  EntrySender sender_;
  EntryReceiver receiver_;
  LogTrimmer trimmer_;
  TombstoneCollector collector_;
};

}  // namespace quorate
