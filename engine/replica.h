// engine/replica.h — everything one node believes, as a value that steps.
//
// Model: `Step(Now, Input) -> Effects`. No I/O, no clock, no thread, no randomness but what is keyed by
//   Options::seed. A replica holds the system group, whose catalogue is applied inside the step, one Raft
//   group per namespace, the era of each eventual one, and the client requests that this node took. It can be copied, compared, hashed
//   and written out.
// Invariants: those of each group; writes are numbered without gaps; every queue is within its limit.
// Time: `NextWakeup` says when a `Wakeup` is due at the latest; an earlier one does no harm.
// Errors: a peer's bad message is a counted drop; a failed own disk stops the replica (`stopped`).
// Threads: none.
#pragma once
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "engine/catalogue.h"
#include "engine/cluster_clock.h"
#include "engine/digest_exchange.h"
#include "engine/effect.h"
#include "engine/eventual/era.h"
#include "engine/forwarding.h"
#include "engine/inspection.h"
#include "engine/mode/switch.h"
#include "engine/options.h"
#include "engine/peers.h"
#include "engine/raft/raft.h"
#include "engine/record.h"
#include "engine/sleepers.h"
#include "engine/time_floor.h"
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
  bool stopped() const { return stopped_.has_value(); }
  std::optional<StopReason> stop_reason() const { return stopped_; }
  // nullptr: no such group here (yet).
  const Raft* group(GroupId group) const;
  const GroupMap& groups() const { return groups_; }
  const Catalogue& catalogue() const { return catalogue_; }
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
  const ClusterClock& clock() const { return clock_; }
  // The command that makes this node's wall clock the calendar, and moves cluster time past every HLC timestamp here.
  SetCalendar CalendarFromWallClock(Now now) const;
  ClusterVersion cluster_version() const { return catalogue_.version(); }
  // The highest version that the node has agreed to over its current link.
  ClusterVersion VersionSupportedBy(NodeId node) const;
  PersistSeq last_write() const { return out_.last_seq_; }
  PersistSeq durable_write() const { return durable_; }
  const Effects& last_effects() const { return out_.effects_; }
  // Groups that the last step may have changed.
  const std::vector<GroupId>& touched() const { return touched_; }
  std::uint64_t drops(DropReason reason) const {
    return out_.drops_[static_cast<std::size_t>(reason)];
  }
  std::uint64_t refused_proposals(DropReason reason) const {
    return out_.refused_proposals_[static_cast<std::size_t>(reason)];
  }
  // Why others did not vote for this node.
  std::uint64_t refused_votes(DropReason reason) const {
    return out_.refused_votes_[static_cast<std::size_t>(reason)];
  }
  std::size_t requests_under_way() const { return forwarding_.size(); }
  const Forwarding& forwarding() const { return forwarding_; }
  const DigestExchange& digests() const { return digests_; }
  bool disk_stalled(MonoTime now) const;

  Digest StateDigest() const;
  std::string Render() const;

 private:
  struct PendingWrite {
    PersistSeq seq;
    MonoTime since;
    absl::InlinedVector<GroupId, 2> groups;
  };

  struct EraSlot {  // of one eventual namespace
    Era era;
    NodeSet members;  // as far as the map has come, and of later on
    std::pair<Index, Index>
        seen;  // the latest configuration that says so, and that of a state on its way
    NodeSet voters;
    std::uint64_t members_epoch = 0;
    std::vector<OriginId> writers;        // of the voters; 0 = of one it is not known yet
    std::optional<Collect> planned = {};  // the map is being asked what it would take
  };
  // By group and era: who lags holds entries of an era that its map has not come to.
  using EraKey = std::pair<GroupId, std::uint32_t>;
  using Eras = std::map<EraKey, EraSlot>;
  static constexpr std::uint64_t kAllEras = ~std::uint64_t{0};
  struct EndedEra {  // its logs go once the map holds that entry durably
    EraKey key;
    Index at;
  };
  // A switch to strong that is under way. Every member knows since when: patience does not begin anew with each leader.
  struct Drive {
    Index change;
    bool fenced = false;
    MonoTime since;  // it is, or is not
    // Of whoever leads the namespace's log.
    bool leads = false;
    MonoTime away_since = kNever;  // that not all members are there
    MonoTime look_at = kNever;
  };

  StepContext ContextAt(Now now);
  Forwarding::Context ForwardingAt(StepContext& step) {
    return {.step = step,
            .groups = groups_,
            .catalogue = catalogue_,
            .identity = identity_,
            .boot = boot_};
  }
  void Touch(GroupId group);
  Raft* Find(GroupId group);

  void Take(StepContext& context, const Input& input);
  void OnFrame(StepContext& context, const FrameReceived& frame);
  void OnHeartbeat(StepContext& context, NodeId from, const Heartbeat& heartbeat);
  void OnHeartbeatReply(StepContext& context, NodeId from, const HeartbeatReply& reply);
  void OnLinkUp(StepContext& context, const LinkUp& up);
  void OnWakeup(StepContext& context);
  void OnPersisted(StepContext& context, PersistSeq upto);
  void OnMapFlushed(StepContext& context, const MapFlushed& flushed);

  // ---- replica_eras.cc
  EraSlot MakeEra(GroupId group, const Configuration& configuration, std::uint32_t era,
                  const std::vector<RecoveredOrigin>& found, bool based) const;
  void SetMembers(EraSlot& slot, const Configuration& configuration) const;
  void FollowLaterMembers(StepContext& context, GroupId group);
  void TalkTo(StepContext& context, Eras::iterator slot, const NodeSet& members);
  void ForgetLost(const Era& era, const EraContext& context, VersionVector& seen) const;
  void ChangeMembers(StepContext& context, Eras::iterator slot, const Configuration& now);
  std::vector<OriginId> WritersOf(const NodeSet& voters) const;
  void AddEra(const RecoveredGroup& group);
  void FollowMode(StepContext& context, const RaftEvents::ModeChanged& changed);
  void OnInstalled(StepContext& context, const RaftEvents::Installed& installed);
  void BeginEra(StepContext& context, GroupId group, const VersionVector& merged);
  void OnEraApplied(StepContext& context, const Applied& applied);
  void OnMapReplaced(StepContext& context, const GenerationSwitched& switched);
  void ForgetEras(StepContext& context, const MapFlushed& flushed);
  void HelpInstall(StepContext& context, GroupId group);

  void StartEra(StepContext& context, Eras::iterator slot);
  // All of the group's before `until`.
  void EndEras(StepContext& context, GroupId group, std::uint64_t until, EraRefusal why);
  // The one that the namespace is in; end: it is strong, or its state is on its way.
  Eras::iterator CurrentEra(GroupId group);
  template <class Act>
  void InEra(StepContext& context, Eras::iterator slot, const Act& act);
  void CarryOut(StepContext& context, Eras::iterator slot, EraOut& out);
  void FinishEras(StepContext& context);
  void OnGossip(StepContext& context, NodeId from, GroupId group, const EraGossip& gossip);
  void OnEraLinkUp(StepContext& context, const PeerLink& link);
  void OnEraLinkDown(NodeId peer);
  void OnEraPersisted(StepContext& context, GroupId group, PersistSeq upto);
  void OnEraMapFlushed(StepContext& context, const MapFlushed& flushed);
  void OnErasTimer(StepContext& context);
  void OnPrepared(StepContext& context, const Prepared& in);
  void OnWasteFound(StepContext& context, const WasteFound& in);
  void OnMerged(StepContext& context, const Merged& in);
  void OnOriginRead(StepContext& context, const OriginRead& in);
  std::optional<Refusal> WhyNotEventual(const EraSlot& slot, const ClientRequest& request) const;
  void RefuseEventual(StepContext& context, const ClientRequest& request, Refusal refusal) const;
  void OnEntryWaits(StepContext& context, const RaftEvents::Waiting& waiting);
  void OnEventualRequest(StepContext& context, const RaftEvents::Eventual& asked);
  bool OnEraAnswered(StepContext& context, const Answered& answered);

  // ---- replica_switch.cc
  struct NextStep {
    SwitchStep step;
    std::vector<SwitchBlocker> blockers;
  };
  NextStep NextStepOf(Now now, const Raft& raft, const Era& era) const;
  void AddDate(Now now, NextStep& next) const;
  Duration PatienceIn(Phase phase) const;
  void DriveSwitches(StepContext& context);
  // When the switch is given up if this stays in its way.
  MonoTime GiveUpAt(const Drive& drive, Phase phase, const SwitchBlocker& blocker) const;
  MonoTime DriveSwitch(StepContext& context, GroupId group, Drive& drive);

  // ---- replica_members.cc
  void DriveMembers(StepContext& context);
  void DriveMembers(StepContext& context, Raft& raft);
  void ChangeStrong(StepContext& context, Raft& raft, ChangeConfiguration change);
  void ChangeEventual(StepContext& context, Raft& raft, ChangeConfiguration change);
  bool IsGoneForGood(const StepContext& context, const Raft& raft, NodeId node) const;
  bool ReplicasAreReady(const StepContext& context, const Raft& raft);
  bool NamespacesHaveWantedMembers() const;
  static void AddOrder(const Configuration& now, ChangeConfiguration& change);
  NodeId BestOfWanted(const Raft& raft) const;
  void FollowMembers(StepContext& context);

  // ---- replica_expiry.cc
  void NoteNextExpiry(GroupId group, Generation generation, std::uint64_t next_expiry_ms);
  std::uint64_t NextExpiryOf(GroupId group) const;
  void NoteExpired(StepContext& context, GroupId group);
  void ExpireRowsIfDue(StepContext& context);
  void ExpireRows(StepContext& context);
  MonoTime ExpireRowsOf(StepContext& context, GroupId group);

  // ---- replica_notices.cc
  void OnClockNotice(StepContext& context, NodeId from, const ClockNotice& notice);
  void UpdateClock(StepContext& context);
  void FollowCalendar(MonoTime now);
  void SendNotices(StepContext& context, const PeerLink& link);
  bool WritesTimeFloor() const;
  void RefreshTimeFloor(StepContext& context);
  void RaiseClusterVersion(StepContext& context);

  void Settle(StepContext& context);
  void SettleGroups(StepContext& context);
  void ActOnEvents(StepContext& context);
  void ApplyCatalogue(StepContext& context, const RaftEvents::CatalogueEntries& entries);
  void FollowCatalogue(StepContext& context, Index applied);
  void BearGroup(StepContext& context, GroupId group, const NamespaceInfo& info);
  void DropDeadGroup(StepContext& context, GroupId group);
  // ---- replica_heartbeats.cc
  void NoteSleep(const StepContext& context, GroupId group);
  void WakeUp(StepContext& context, const std::vector<GroupId>& groups);
  std::vector<GroupId> GroupsLed() const;
  void SendHeartbeats(StepContext& context);
  void AnswerHeartbeats(StepContext& context);
  void StartFlush(StepContext& context);
  void Halt(StepContext& context, StopReason reason);
  void UpdateTimers(StepContext& context);
  const Effects& Seal(Now now);

  Identity identity_;
  BootNumber boot_;
  Options options_;
  PeerTable peers_;
  GroupMap groups_;
  absl::btree_set<GroupId> led_;  // groups that this node leads, but for those that are asleep
  Sleepers sleepers_{identity_.node};
  Catalogue catalogue_;
  Payload catalogue_bytes_;
  Index replay_end_;  // of the system log as found at boot; 0 once it is applied so far
  Forwarding forwarding_;
  DigestExchange digests_;
  Eras eras_;
  std::vector<EndedEra> ended_eras_;
  std::map<GroupId, Drive> drives_;
  // Before the members change once more: what those of an eventual era held when all went by those of this epoch.
  struct Handover {
    std::uint64_t epoch = 0;
    std::uint32_t era = 0;
    NodeSet asked;  // who goes may be lost before it has handed over all of it
    VersionVector upto;
    Index commit;  // of a strong group: so far who comes has to get
  };
  std::map<GroupId, Handover> handovers_;  // of groups that this node leads
  Index members_followed_;                 // Catalogue::members_at
  std::vector<GroupId> moved_drives_;      // their eras have
  PeerVersions peer_versions_;
  ClusterClock clock_{identity_.node};
  bool acts_as_verified_ = false;  // requests that waited for cluster time were released
  TimeFloor time_floor_;
  std::uint64_t recovered_floor_ms_ = 0;
  Expiries expiries_;

  Outbox out_;
  PersistSeq durable_;
  PersistSeq boot_write_;  // 0 once durable: nothing leaves before
  std::deque<PendingWrite> pending_writes_;
  PortRequest last_port_request_;
  Space space_ = Space::kEnough;

  MonoTime started_{};
  MonoTime heartbeat_at_ = kNever;   // of all groups that this node leads
  MonoTime group_wakeup_ = kNever;   // no group's timer is due before
  MonoTime era_wakeup_ = kNever;     // no era's timer is due before
  MonoTime drive_wakeup_ = kNever;   // no switch is given up before
  MonoTime forget_at_ = kNever;      // what eras have left behind
  MonoTime expiry_wakeup_ = kNever;  // no row of a strong group that this node leads is over before
  bool beat_due_ = false;
  PortRequest flush_;  // under way; 0 = none
  bool flush_wanted_ = false;
  std::vector<GroupId> touched_;
  std::vector<GroupId> unsettled_;
  std::vector<EraKey> touched_eras_;
  std::optional<StopReason> stopped_;
};

}  // namespace quorate
