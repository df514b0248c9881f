// engine/replica.h — the whole protocol state of one node, as a value that steps.
//
// Model: `Step(Now, Input) -> Effects`. No I/O, no clock, no thread, and no randomness except what is keyed by
//   Options::seed. The replica routes each input to the part that owns it, and then passes events between the parts
//   until none is left. It can be copied, hashed and printed.
// Invariants: those of each part; writes are numbered without gaps; every queue is within its limit.
// Time: `NextWakeup` says when a `Wakeup` is due at the latest; an earlier one does no harm.
// Errors: a peer's bad message is a counted drop; a failed write, or damage that no peer can repair, stops the replica
//   (`stopped`).
// Threads: none.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "engine/catalogue.h"
#include "engine/effect.h"
#include "engine/inspection.h"
#include "engine/late/late_drain.h"
#include "engine/mode/switch.h"
#include "engine/options.h"
#include "engine/record.h"
#include "engine/repair/log_repair.h"
#include "engine/repair/repair_server.h"
#include "engine/repair/state_rebuild.h"
#include "engine/replica/boot_history.h"
#include "engine/replica/catalogue_applier.h"
#include "engine/replica/context.h"
#include "engine/replica/digest_exchange.h"
#include "engine/replica/disk_monitor.h"
#include "engine/replica/expiry_driver.h"
#include "engine/replica/heartbeater.h"
#include "engine/replica/leader_balancer.h"
#include "engine/replica/link_monitor.h"
#include "engine/replica/log_budget.h"
#include "engine/replica/membership_driver.h"
#include "engine/replica/mode_tracker.h"
#include "engine/replica/removal.h"
#include "engine/replica/strip_driver.h"
#include "engine/replica/switch_driver.h"
#include "engine/replica/timekeeper.h"
#include "engine/replica/write_tracker.h"
#include "engine/request/conflict_poll.h"
#include "engine/request/forwarding.h"
#include "engine/request/unreplicated_limit.h"
#include "engine/version.h"

namespace quorate {

class Replica {
 public:
  // Boots from what the stores hold. Requires: Validate(options) is OK.
  Replica(const Recovered& recovered, const Options& options);

  // The effects of booting. Once, before the first Step.
  const Effects& Start(Now now);
  // Feeds one input; the effects are to be carried out in order, before the next step. The reference is
  // good until then. A stopped replica answers with nothing.
  const Effects& Step(Now now, const Input& input);
  // When a Wakeup is due, on the monotonic clock; kNever if nothing is waited for.
  MonoTime NextWakeup() const;

  // ---- state, for host, checkers and traces ------------------------------------------------------------
  NodeId self() const { return identity_.node; }
  const Identity& identity() const { return identity_; }
  BootNumber boot() const { return boot_; }
  WriterId writer() const { return view().writer(); }
  bool stopped() const { return stopped_.has_value(); }
  std::optional<StopReason> stop_reason() const { return stopped_; }
  // nullptr: no such group here (yet).
  const Raft* group(GroupId group) const { return groups_.Find(group); }
  const GroupMap& groups() const { return groups_.all(); }
  const Catalogue& catalogue() const { return system_.catalogue(); }
  // nullptr: there is no such namespace here, or it is not in an eventual era, as far as applied.
  const Era* era(GroupId group) const;
  // How a switch of the namespace's mode stands, or would. nullopt: this node does not lead its log, or is not ready to.
  std::optional<SwitchOutlook> Outlook(Now now, GroupId group) const;
  // How far the replicas of an eventual namespace are apart. nullopt as for `era`.
  std::optional<EraFigures> Figures(Now now, GroupId group) const;
  // How many other members are known to hold all that a client has written: `token` came with its last answer, and `commit` was
  // decided by then. In a strong namespace only the leader knows of more than a majority.
  std::size_t HoldersOf(GroupId group, const Payload& token, Index commit) const;
  bool IsLinkedWith(NodeId peer) const { return peers_.SessionOf(peer) != LinkSession(); }
  // Voters of the group that were heard lately, this node included if it votes.
  std::size_t VotersInReach(const Raft& raft, MonoTime now) const;
  // Both, encoded, for whoever asked by way of any node. Empty: as for `Outlook`.
  Payload Inspect(Now now, GroupId group) const;
  // Whether the group has the members that the catalogue wants, or newer ones.
  bool HasWantedMembers(const Raft& raft) const;
  const ClusterClock& clock() const { return time_.clock(); }
  // The command that makes the median wall clock the calendar, and moves cluster time past every HLC timestamp here.
  SetCalendar CalendarFromWallClock(Now now) const;
  // By which this node writes and sends.
  ClusterVersion cluster_version() const {
    return std::max(catalogue().version(), kBaseClusterVersion);
  }
  // 0 until it is durable, so that a node which has shown the ID to a peer never comes back without it.
  ClusterId cluster_id() const;
  // Whether links may come up: the boot is durable, and the catalogue is replayed far enough to know the cluster's ID.
  bool MayLink() const;
  // The count for this node's watermark (engine/peer/watermark.h). 0: it has none yet.
  PersistSeq synced_writes() const { return boots_.SyncedWrites(durable_write()); }
  // Whether the answer to an `OldDisk` is durable, so that the links may come up.
  bool has_recorded_old_disk() const {
    return boots_.claim_write() && *boots_.claim_write() <= durable_write();
  }
  // Whether no group is recovering from an old disk, or still has to restart its history. It looks at every group.
  bool has_recovered() const;
  const BootHistory& boot_history() const { return boots_; }
  // The wanted members that this node does not hear, or whose disk is stalled.
  NodeSet UnavailableMembers(MonoTime now) const;
  // The highest version that the node has agreed to over its current link.
  ClusterVersion VersionSupportedBy(NodeId node) const;
  PersistSeq last_write() const { return out_.last_write(); }
  PersistSeq durable_write() const { return writes_.durable(); }
  const Effects& last_effects() const { return out_.effects(); }
  // Groups that the last step may have changed.
  const std::vector<GroupId>& touched() const { return groups_.touched(); }
  std::uint64_t drops(DropReason reason) const { return out_.drops(reason); }
  std::uint64_t refused_proposals(DropReason reason) const {
    return out_.refused_proposals(reason);
  }
  // Why others did not vote for this node.
  std::uint64_t refused_votes(DropReason reason) const { return out_.refused_votes(reason); }
  std::size_t requests_under_way() const { return forwarding_.size(); }
  const Forwarding& forwarding() const { return forwarding_; }
  const Fallback& fallback() const { return fallback_; }
  const DigestExchange& digests() const { return digests_; }
  bool disk_stalled() const { return disk_.IsLogStalled(options_); }
  // The members whose link has broken repeatedly, or has cost them a leadership (link_monitor.h).
  NodeSet DegradedLinks(MonoTime now) const;
  // nullopt: every group here has the wanted members.
  std::optional<PendingChange> PendingMemberChange(MonoTime now) const;
  const DiskMonitor& disk() const { return disk_; }
  Space space() const { return space_; }
  UnreplicatedBytes Unreplicated() const { return unreplicated_.Measure(modes_.eras()); }
  const Removal& removal() const { return removal_; }
  const LateLogs& late() const { return late_; }
  const LogRepair& log_repair() const { return log_repair_; }
  // Whether an origin log differs from that of a peer (engine/eventual/forks.h).
  bool has_fork() const { return modes_.eras().HasFork(); }
  const StateRebuild& state_rebuild() const { return state_rebuild_; }
  const PeerTable& peers() const { return peers_; }
  const Options& options() const { return options_; }

  Digest StateDigest() const;
  std::string Render() const;

 private:
  StepContext StepAt(Now now);
  ReplicaContext ContextOf(StepContext& step);
  ReplicaView view() const;
  // Touches the group and calls `act(Raft&)`. An unknown group is a counted drop.
  template <class Act>
  void InGroup(GroupId group, const Act& act);

  void Dispatch(ReplicaContext& context, const Input& input);
  void OnLinkUp(ReplicaContext& context, const LinkUp& up);
  void OnLinkDown(ReplicaContext& context, const LinkDown& down);
  void OnFrame(ReplicaContext& context, const FrameReceived& frame);
  void OnTransfer(ReplicaContext& context, const TransferLeadership& order);
  void OnWakeup(ReplicaContext& context);
  void OnPersisted(ReplicaContext& context, const Persisted& persisted);
  void UpdateDiskCondition(ReplicaContext& context);
  void OnLogRead(ReplicaContext& context, const LogRead& read);
  void OnOriginRead(ReplicaContext& context, const OriginRead& read);
  void OnUnreadable(ReplicaContext& context, const LogId& log);
  void OnStateDamaged(ReplicaContext& context, Raft& raft);
  void OnApplied(ReplicaContext& context, const Applied& applied);
  void OnMapFlushed(ReplicaContext& context, const MapFlushed& flushed);
  void OnMapReplaced(ReplicaContext& context, const GenerationSwitched& switched);

  void ApplyCatalogue(ReplicaContext& context, const RaftEvents::CatalogueEntries& entries);
  void FollowCatalogue(ReplicaContext& context, Index applied);
  bool MayDeferGroups(const StepContext& step) const;
  void CreateMissingGroups(ReplicaContext& context);
  void RemoveGroup(ReplicaContext& context, GroupId group);

  void Settle(ReplicaContext& context);
  void SettleGroups(ReplicaContext& context);
  void DispatchEvents(ReplicaContext& context);
  void Halt(ReplicaContext& context, StopReason reason);
  const Effects& EndStep();

  Identity identity_;
  BootNumber boot_;
  BootId boot_id_;
  Options options_;
  PeerTable peers_;
  Outbox out_;
  PersistSeq boot_write_;                       // nothing leaves before it; 0 once it is durable
  std::optional<PersistSeq> cluster_id_write_;  // nullopt: the catalogue has no ID yet
  PortRequest last_port_request_;
  Space space_ = Space::kEnough;
  SnapshotAdmission snapshots_in_;
  std::optional<StopReason> stopped_;

  GroupSet groups_;
  CatalogueApplier system_;
  WriteTracker writes_;
  ModeTracker modes_;
  LateLogs late_;
  LateDrain drain_;
  Forwarding forwarding_;
  Fallback fallback_;
  SwitchDriver switches_;
  MembershipDriver membership_;
  Heartbeater heartbeats_;
  ExpiryDriver expiry_;
  StripDriver strips_;
  ConflictPoll conflicts_;
  Timekeeper time_;
  DigestExchange digests_;
  LogBudget budget_;
  UnreplicatedLimit unreplicated_;
  LeaderBalancer balancer_;
  DiskMonitor disk_;
  LinkMonitor links_;
  Removal removal_;
  BootHistory boots_;
  LogRepair log_repair_;
  RepairServer repair_server_;
  StateRebuild state_rebuild_;
  RowServer row_server_;
  bool has_unreadable_entries_ = false;  // at boot
  MonoTime create_groups_at_ = kNever;   // some of the catalogue's groups are still to be created
};

}  // namespace quorate
