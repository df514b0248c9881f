// engine/raft/outbox.h — where a step's wishes are collected.
//
// Model: one per replica, emptied at every step. Records of all groups become *one* write with the number
//   `seq`; effects keep their order. Counters live here too: what was dropped, which proposals were refused,
//   and why others refused their votes, each by reason.
#pragma once
#include <algorithm>
#include <array>
#include <optional>
#include <utility>
#include <vector>

#include "engine/base/time.h"
#include "engine/effect.h"
#include "engine/options.h"
#include "engine/peer/peers.h"
#include "engine/peer/sleepers.h"
#include "engine/raft/snapshot_admission.h"
#include "engine/time/cluster_clock.h"
#include "engine/time/expiries.h"

namespace quorate {

// What a group tells its replica in a step, for the replica to act on at the end of it.
struct RaftEvents {
  struct Confirmed {  // reads of this node, asked under `id`, may be answered at `index`
    GroupId group;
    std::uint64_t id = 0;
    Index index;
  };
  struct Resolved {  // what became of a proposal made at this node
    GroupId group;
    RequestId request;
    Index took_effect;
    Payload reply;
  };
  struct
      Answered {  // a leader elsewhere says what became of a forwarded request, or that it took none
    GroupId group;
    ForwardedOutcome outcome;
  };
  struct NotConfirmed {
    GroupId group;
    std::uint64_t id = 0;
  };
  struct HeartbeatAnswer {
    NodeId to;
    PersistSeq after;
    HeartbeatReplyItem item;
  };
  struct
      CatalogueEntries {  // of the system group, committed: the replica applies them in this step
    Index first;
    EntryList entries;
  };
  struct Waiting {  // the next entry to be applied needs the replica's word
    GroupId group;
    Index index;
    EntryKind kind;
    Payload payload;
  };
  struct ModeChanged {  // of the namespace, as applied
    GroupId group;
    bool era = false;  // it is another one, or everybody was kept waiting for it
    Digest rows;       // of them
  };
  struct Installed {  // a received state is this node's from now on
    GroupId group;
    VersionVector merged;
    bool same_era = false;  // as before
  };
  struct Eventual {  // a client's request of an eventual namespace
    ClientRequest request;
    MonoTime deadline;
  };
  struct Inspected {  // by a client of this node, which leads the group
    GroupId group;
    RequestId request;
  };
  std::vector<Confirmed> confirmed;
  std::vector<NotConfirmed> not_confirmed;
  std::vector<Resolved> resolved;
  std::vector<Answered> answered;
  std::vector<GroupId> touched;           // something was proposed or asked
  std::vector<GroupId> leader_changed;    // whom the group follows, as known here
  std::vector<GroupId> heartbeat_wanted;  // at once, not at the next beat
  std::vector<GroupId> flush_wanted;
  std::vector<NodeId> failed_leaders;  // an election that they did not order is replacing them
  std::vector<HeartbeatAnswer> heartbeat_answers;
  std::vector<CatalogueEntries> catalogue_entries;
  std::vector<Waiting> waiting;
  std::vector<Eventual> eventual;
  std::vector<ModeChanged> mode_changed;
  std::vector<Installed> installed;
  std::vector<Inspected> inspected;
  std::optional<Payload> catalogue_installed;
  std::optional<StopReason> fatal;

  void Clear();
};

class Outbox {
 public:
  // Adds a record to this step's write and returns the write's number.
  PersistSeq Record(LogRecord record);
  void Emit(Effect effect);
  void Drop(DropReason reason) { ++drops_[static_cast<std::size_t>(reason)]; }
  void RefuseProposal(DropReason reason) { ++refused_proposals_[static_cast<std::size_t>(reason)]; }
  // A voter said no to a candidacy of this node. What it says may be nothing: it is counted all the same.
  void RefusedVote(DropReason reason) { ++refused_votes_[static_cast<std::size_t>(reason)]; }

  // The number of the latest write of an earlier step.
  PersistSeq last_write() const { return last_seq_; }
  bool has_records() const { return !records_.empty(); }
  const Effects& effects() const { return effects_; }
  std::uint64_t drops(DropReason reason) const { return drops_[static_cast<std::size_t>(reason)]; }
  std::uint64_t refused_proposals(DropReason reason) const {
    return refused_proposals_[static_cast<std::size_t>(reason)];
  }
  std::uint64_t refused_votes(DropReason reason) const {
    return refused_votes_[static_cast<std::size_t>(reason)];
  }

  void ClearEffects();
  // Reserves the first effect for the step's write. Requires: there are no effects.
  void BeginStep();
  // Discards the step's records, and all of its effects except replies to clients.
  void KeepOnlyReplies();
  // Moves the records into the reserved effect and returns it. nullptr: the step writes nothing.
  const Persist* EndStep();

  RaftEvents events;

 private:
  Effects effects_;
  std::vector<LogRecord> records_;
  PersistSeq last_seq_;
  // The last one is for "no reason given".
  using CountByReason =
      std::array<std::uint64_t, static_cast<std::size_t>(DropReason::kCount_) + 1>;
  CountByReason drops_{};
  CountByReason refused_proposals_{};
  CountByReason refused_votes_{};
};

// What every handler of a step gets.
struct StepContext {
  Now now;
  const Options& options;
  const PeerTable& peers;
  Outbox& out;
  PortRequest& last_port_request;  // questions to ports are numbered over all groups
  PersistSeq boot_write;           // nothing leaves before it; 0 once durable
  Space space = Space::kEnough;
  bool disk_stalled = false;  // the log's sync hangs (engine/replica/disk_monitor.h)
  const Payload& catalogue;   // of the system group, as applied; encoded
  const Sleepers& sleepers;
  const ClusterClock& clock;
  const Expiries& expiries;
  SnapshotAdmission& snapshots_in;
  ClusterVersion version = kBaseClusterVersion;
  std::size_t snapshots_open = 0;       // groups of which this node is sending a snapshot
  DiskNotice disk = {};                 // this node's
  bool lacks_version_entry = false;     // the catalogue is below `version`
  bool is_version_stale = false;        // `version` may be lower than the cluster's
  Duration sync_wait = {};              // for how long the log's current sync has been pending
  Duration last_sync = {};              // how long the one before it took
  bool is_catalogue_replaying = false;  // so this node may lack groups that the catalogue lists
  bool is_recovering = false;           // the system group was, when the step began
  bool is_waiting = false;              // the wait after this node's start has not run out
};

}  // namespace quorate
