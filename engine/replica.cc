#include "engine/replica.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "engine/raft/version_entry.h"
#include "engine/replica/status.h"
#include "engine/replica/version_driver.h"
#include "engine/request/eventual_requests.h"

namespace quorate {

Replica::Replica(const Recovered& recovered, const Options& options)
    : identity_(recovered.identity),
      boot_(Next(recovered.last_boot)),
      boot_id_(BootIdOf(boot_, recovered.boot_nonce)),
      options_(options),
      groups_(recovered, boot_),
      heartbeats_(identity_.node),
      time_(recovered, options),
      removal_(recovered),
      boots_(recovered, options.max_past_boots),
      has_unreadable_entries_(recovered.has_unreadable_entries) {
  REQUIRE(Validate(options).ok());
  if (!system_.Recover(groups_.at(kSystemGroup))) {
    stopped_ = StopReason::kDataLoss;
    return;
  }
  for (const RecoveredGroup& group : recovered.groups) {
    expiry_.SetNext(groups_, group.group, group.start.generation, group.next_expiry_ms);
    modes_.Recover(view(), group);
    digests_.OnStateOpened(options_, groups_.at(group.group), group.rows);
  }
  late_.Recover(recovered);
  LogBudget::Recover(recovered, groups_, modes_.eras());
}

const Effects& Replica::Start(Now now) {
  REQUIRE(out_.last_write() == PersistSeq());
  out_.ClearEffects();
  if (stopped_) {
    out_.Emit(Stop{*stopped_});
    return out_.effects();
  }
  time_.Start(now.mono);
  out_.BeginStep();
  disk_.BeginStep(now.mono, options_);
  boot_write_ = out_.Record(BootRecord{boot_});
  StepContext step = StepAt(now);
  ReplicaContext context = ContextOf(step);
  time_.FollowCalendar(catalogue(), now.mono);
  for (auto& [id, raft] : groups_.all()) {
    raft.Start(step);
    groups_.Touch(id);
  }
  boots_.Start(context);
  modes_.eras().StartAll(context);
  // The last boot may have ended between a snapshot of the catalogue and its last group. No replay would create that.
  if (const Raft& system = groups_.at(kSystemGroup);
      system_.replays() && system.applied() == system.log().last().index)
    CreateMissingGroups(context);
  if (has_unreadable_entries_) log_repair_.VerifyAll({context, modes_.eras()});
  Settle(context);
  return EndStep();
}

const Effects& Replica::Step(Now now, const Input& input) {
  out_.ClearEffects();
  groups_.BeginStep();
  if (stopped_) return out_.effects();
  out_.BeginStep();
  disk_.BeginStep(now.mono, options_);
  StepContext step = StepAt(now);
  ReplicaContext context = ContextOf(step);
  Dispatch(context, input);
  if (create_groups_at_ != kNever && !stopped_ &&
      (std::holds_alternative<Wakeup>(input) || !MayDeferGroups(step)))
    CreateMissingGroups(context);
  Settle(context);
  return EndStep();
}

MonoTime Replica::NextWakeup() const {
  if (stopped_) return kNever;
  return std::min({heartbeats_.NextWakeup(options_), groups_.NextWakeup(),
                   modes_.eras().NextWakeup(), late_.NextWakeup(), drain_.NextWakeup(),
                   switches_.NextWakeup(), expiry_.NextWakeup(), forwarding_.NextWakeup(),
                   digests_.NextWakeup(), time_.NextWakeup(groups_), budget_.NextWakeup(),
                   log_repair_.NextWakeup(), state_rebuild_.NextWakeup(),
                   disk_.NextWakeup(options_), strips_.NextWakeup(), conflicts_.NextWakeup(),
                   fallback_.NextWakeup(), boots_.NextWakeup(), create_groups_at_});
}

StepContext Replica::StepAt(Now now) {
  const Raft& system = groups_.at(kSystemGroup);
  return {.now = now,
          .options = options_,
          .peers = peers_,
          .out = out_,
          .last_port_request = last_port_request_,
          .boot_write = boot_write_,
          .space = space_,
          .disk_stalled = disk_stalled(),
          .catalogue = system_.bytes(),
          .sleepers = heartbeats_.sleepers(),
          .clock = clock(),
          .expiries = expiry_.expiries(),
          .snapshots_in = snapshots_in_,
          .version = cluster_version(),
          .snapshots_open = groups_.snapshots_open(),
          .disk = disk_.notice(),
          .lacks_version_entry = catalogue().version() < cluster_version(),
          .is_version_stale = system.recovery().is_restored() || system.applied() < system.commit(),
          .sync_wait = disk_.sync_wait(),
          .last_sync = disk_.last_sync(),
          .is_catalogue_replaying = system_.replays(),
          .is_recovering = system.recovery().may_have_forgotten(),
          .is_waiting = boots_.is_waiting()};
}

ReplicaContext Replica::ContextOf(StepContext& step) {
  return {step,
          identity_,
          boot_,
          groups_,
          catalogue(),
          time_.floor(),
          writes_.durable(),
          removal_.is_removed(),
          late_,
          modes_.eras(),
          boot_id_};
}

ReplicaView Replica::view() const {
  return {identity_, options_,          peers_, groups_, catalogue(),
          clock(),   writes_.durable(), late_,  boot_id_};
}

// ---- inputs ----------------------------------------------------------------------------------------------------

template <class Act>
void Replica::InGroup(GroupId group, const Act& act) {
  Raft* raft = groups_.Find(group);
  if (raft == nullptr) return out_.Drop(DropReason::kUnknownGroup);
  groups_.Touch(group);
  act(*raft);
}

void Replica::Dispatch(ReplicaContext& context, const Input& input) {
  StepContext& step = context.step;
  EraTable& eras = modes_.eras();
  const Match handlers{
      [&](const LinkUp& in) { OnLinkUp(context, in); },
      [&](const LinkDown& in) { OnLinkDown(context, in); },
      [&](const OldDisk&) { boots_.OnOldDisk(context); },
      [&](const ClearContradictions&) {
        for (auto& [group, raft] : groups_.all()) raft.ClearContradiction();
      },
      [&](const FrameReceived& in) { OnFrame(context, in); },
      [&](const Wakeup&) { OnWakeup(context); },
      [&](const Persisted& in) { OnPersisted(context, in); },
      [&](const StateBacklog& in) { disk_.OnBacklog(step, in); },
      // After a failed sync, it is unknown which writes are on the disk.
      [&](const PersistFailed&) { Halt(context, StopReason::kStorageFailed); },
      [&](const DiskSpace& in) {
        unreplicated_.SetHeadroom(in.headroom_bytes);
        if (in.space == space_) return;
        step.space = space_ = in.space;
        budget_.RequestSweep();
        if (space_ == Space::kLow) {
          forwarding_.OnSpaceLow(context);
          for (auto& [group, raft] : groups_.all()) {
            if (raft.DropPartialSnapshot(step)) groups_.Touch(group);
          }
        }
        for (const GroupId group : groups_.Led())
          InGroup(group, [&](Raft& raft) { raft.OfferLeadership(step); });
      },
      [&](const LogRead& in) { OnLogRead(context, in); },
      [&](const OriginRead& in) {
        if (!fallback_.OnOriginRead(context, in)) OnOriginRead(context, in);
      },
      [&](const LogDamaged&) {
        log_repair_.VerifyAll({context, eras});
      },
      [&](const StateDamaged& in) {
        InGroup(in.group, [&](Raft& raft) { OnStateDamaged(context, raft); });
      },
      [&](const RebuildStepDone& in) {
        if (!row_server_.OnStepDone({context, eras}, state_rebuild_, in) &&
            !log_repair_.OnStepDone({context, eras}, in))
          state_rebuild_.OnStepDone({context, eras}, in);
      },
      [&](const Prepared& in) {
        if (!in.ok) return Halt(context, StopReason::kStorageFailed);
        eras.OnPrepared(context, in);
      },
      [&](const WasteFound& in) {
        if (!in.ok) return Halt(context, StopReason::kStorageFailed);
        eras.OnWasteFound(context, in);
      },
      [&](const Merged& in) {
        if (!in.ok) return Halt(context, StopReason::kStorageFailed);
        expiry_.SetNext(groups_, in.group, in.generation, in.next_expiry_ms);
        eras.OnMerged(context, in);
        strips_.Check(context, eras, in.group);
      },
      [&](const Applied& in) { OnApplied(context, in); },
      [&](const Answered& in) {
        if (!in.ok) return Halt(context, StopReason::kDataLoss);
        if (strips_.OnAnswered(context, eras, in) || conflicts_.OnAnswered(context, in)) return;
        if (!AnswerEventualReads(context, eras, in))
          forwarding_.OnQueryAnswered(context, in, fallback_);
      },
      [&](const SnapshotOpened& in) {
        InGroup(in.group, [&](Raft& raft) { raft.OnSnapshotOpened(step, in); });
      },
      [&](const ChunkRead& in) {
        InGroup(in.group, [&](Raft& raft) { raft.OnChunkRead(step, in); });
      },
      [&](const ChunkInstalled& in) {
        InGroup(in.group, [&](Raft& raft) { raft.OnChunkInstalled(step, in); });
      },
      [&](const MapFlushed& in) { OnMapFlushed(context, in); },
      [&](const GenerationSwitched& in) { OnMapReplaced(context, in); },
      [&](const ClientRequests& in) {
        expiry_.DriveIfDue(context);
        forwarding_.OnRequests(context, in.requests);
        for (const ClientRequest& request : in.requests) {
          if (request.kind == RequestKind::kConflicts) conflicts_.OnClientRequest(context, request);
          if (request.kind == RequestKind::kStartFallback) fallback_.OnStart(context, request);
        }
      },
      [&](const TransferLeadership& in) { OnTransfer(context, in); },
      [&](const ChangeConfiguration& in) {
        // A removed node serves nothing, so it must not come to lead a namespace.
        const auto adds_removed_node = [&](const MemberChange& one) {
          return one.kind != ChangeKind::kRemove && Removal::IsFinal(context, one.node);
        };
        if (std::ranges::any_of(in.changes, adds_removed_node))
          return step.out.RefuseProposal(DropReason::kMalformed);
        // The group counts a refusal.
        InGroup(in.group, [&](Raft& raft) { raft.ProposeConfiguration(step, in).IgnoreError(); });
      },
  };
  std::visit(handlers, input);
}

void Replica::OnLinkUp(ReplicaContext& context, const LinkUp& up) {
  const PeerLink link{up.peer, up.boot, up.session, context.step.now.mono};
  if (up.peer == identity_.node || up.boot < peers_.BootOf(up.peer))
    return out_.Drop(DropReason::kStaleLink);
  links_.OnLinkUp(context.step, up.peer, up.boot);
  balancer_.OnLinkUp(context.step, up.peer, up.boot);
  boots_.OnLinkUp(context.step);
  peers_.Up(link);
  heartbeats_.OnLinkChanged(context, up.peer);
  time_.SendNotices(context, up.peer);
  modes_.eras().OnLinkUp(context, up.peer);
  for (auto& [id, raft] : groups_.all()) {
    if (raft.leads()) {
      raft.OnLinkUp(context.step, up.peer);
      groups_.Touch(id);
    } else if (raft.leader() == up.peer) {
      forwarding_.OnLeaderChanged(context, id);
    }
  }
}

void Replica::OnLinkDown(ReplicaContext& context, const LinkDown& down) {
  if (peers_.SessionOf(down.peer) != down.session) return;
  modes_.eras().OnLinkDown(down.peer);
  links_.OnLinkDown(context.step, down.peer);
  peers_.Down(down.peer, down.session);
  heartbeats_.OnLinkChanged(context, down.peer);
  for (auto& [id, raft] : groups_.all()) {
    if (raft.leads() || raft.leader() != down.peer) continue;
    raft.OnLeaderLinkDown(context.step);
    groups_.Touch(id);
  }
}

void Replica::OnFrame(ReplicaContext& context, const FrameReceived& frame) {
  StepContext& step = context.step;
  if (frame.session == LinkSession() || frame.session != peers_.SessionOf(frame.from)) {
    for (std::size_t i = 0; i < frame.messages.size(); ++i) out_.Drop(DropReason::kStaleLink);
    return;
  }
  peers_.Heard(frame.from, step.now.mono);
  for (const PeerMessage& message : frame.messages) {
    if (const auto* heartbeat = std::get_if<Heartbeat>(&message.message)) {
      heartbeats_.OnHeartbeat(context, frame.from, *heartbeat);
    } else if (const auto* reply = std::get_if<HeartbeatReply>(&message.message)) {
      heartbeats_.OnReply(context, frame.from, *reply);
    } else if (const auto* gossip = std::get_if<EraGossip>(&message.message)) {
      modes_.eras().OnGossip(context, frame.from, message.group, *gossip);
    } else if (const auto* notice = std::get_if<ClockNotice>(&message.message)) {
      time_.OnNotice(context, frame.from, *notice);
      Removal::NotifyIfRemoved(context, modes_.eras(), frame.from);
      AskToLeadIfBelowBase(context, frame.from);
    } else if (const auto* disk = std::get_if<DiskNotice>(&message.message)) {
      peers_.SetDisk(frame.from, *disk, step.now.mono);
    } else if (const auto* removal = std::get_if<RemovalNotice>(&message.message)) {
      if (removal_.OnNotice(context, modes_.eras(), *removal))
        forwarding_.EndAll(context, Refusal::kRemoved);
    } else if (const auto* version = std::get_if<VersionNotice>(&message.message)) {
      peers_.SetVersion(frame.from, version->supported);
    } else if (const auto* seen = std::get_if<InspectReply>(&message.message)) {
      forwarding_.OnInspected(context, seen->id, seen->inspection);
    } else if (const auto* asked = std::get_if<InspectRequest>(&message.message)) {
      Raft* raft = groups_.Find(message.group);
      if (raft == nullptr) continue;
      Payload inspection = Inspect(step.now, message.group);
      SOMETIMES(!inspection.empty(), "mode.inspected_from_elsewhere");
      raft->Send(step, frame.from, InspectReply{asked->id, std::move(inspection)},
                 raft->acts_since());
    } else if (Raft* raft = groups_.Find(message.group); raft != nullptr) {
      if (std::holds_alternative<Forward>(message.message)) expiry_.DriveIfDue(context);
      if (std::holds_alternative<TimeoutNow>(message.message))
        balancer_.OnHandedOver(step, frame.from);
      groups_.Touch(message.group);
      if (const auto* report = std::get_if<DigestReport>(&message.message)) {
        digests_.OnReport(step, *raft, frame.from, *report);
      } else if (const auto* request = std::get_if<RepairRequest>(&message.message)) {
        repair_server_.OnRequest({context, modes_.eras()}, frame.from, message.group, *request);
      } else if (const auto* repair = std::get_if<RepairReply>(&message.message)) {
        const Logs logs(context, modes_.eras());
        if (!state_rebuild_.OnReply(logs, frame.from, message.group, *repair))
          log_repair_.OnReply(logs, frame.from, message.group, *repair);
      } else if (const auto* query = std::get_if<ConflictsRequest>(&message.message)) {
        conflicts_.OnRequest(context, frame.from, message.group, *query);
      } else if (const auto* page = std::get_if<ConflictsReply>(&message.message)) {
        conflicts_.OnReply(context, frame.from, *page);
      } else if (const auto* wanted = std::get_if<RowsRequest>(&message.message)) {
        row_server_.OnRequest({context, modes_.eras()}, frame.from, message.group, *wanted);
      } else if (const auto* rows = std::get_if<RowsReply>(&message.message)) {
        state_rebuild_.OnReply({context, modes_.eras()}, frame.from, message.group, *rows);
      } else {
        raft->OnMessage(step, frame.from, message.message);
      }
    } else {
      out_.Drop(DropReason::kUnknownGroup);  // not created here yet: the sender will retry
    }
  }
}

void Replica::OnTransfer(ReplicaContext& context, const TransferLeadership& order) {
  StepContext& step = context.step;
  if (order.group == kEveryGroup) {
    for (const GroupId group : groups_.Led())
      InGroup(group, [&](Raft& raft) { raft.StartTransfer(step, order.target); });
    return;
  }
  InGroup(order.group, [&](Raft& raft) {
    // Without a target, it asks only this node to step down, which it may have done already.
    if (!raft.leads() && raft.leader() != NodeId() && order.target != NodeId())
      return raft.Send(step, raft.leader(), TransferRequest{order.target});
    if (!raft.StartPinnedTransfer(step, order.target)) out_.Drop(DropReason::kNotInThisRole);
  });
}

void Replica::OnWakeup(ReplicaContext& context) {
  if (heartbeats_.OnTimer(context)) membership_.Drive(context, modes_.eras());
  heartbeats_.WakeSilent(context);
  groups_.OnTimer(context.step);
  late_.OnTimer(context);
  drain_.OnTimer(context);
  modes_.eras().OnTimer(context);
  state_rebuild_.OnTimer({context, modes_.eras()}, log_repair_);
  digests_.OnTimer(context.step, groups_.all());
  forwarding_.OnTimer(context);
  conflicts_.OnTimer(context);
  balancer_.OnTimer(context);
}

void Replica::OnPersisted(ReplicaContext& context, const Persisted& persisted) {
  const PersistSeq upto = persisted.upto;
  REQUIRE(upto <= out_.last_write());
  if (upto <= writes_.durable()) return;
  disk_.OnSync(context.step, persisted.took, writes_.BytesUpTo(upto));
  context.step.disk_stalled = false;
  context.step.sync_wait = {};
  writes_.SetDurable(upto);
  if (boot_write_ <= upto) context.step.boot_write = boot_write_ = PersistSeq();
  while (const std::optional<WriteTracker::Groups> written = writes_.PopDurable()) {
    for (const GroupId group : *written) {
      if (Raft* raft = groups_.Find(group); raft != nullptr) {
        groups_.Touch(group);
        raft->OnPersisted(context.step, upto);
      }
      modes_.eras().OnPersisted(context, group, upto);
      late_.OnPersisted(group, upto);
    }
  }
}

void Replica::UpdateDiskCondition(ReplicaContext& context) {
  if (!disk_.Update(context.step)) return;
  context.step.disk = disk_.notice();
  // Quiesced groups wake up, to hand over.
  if (disk_.notice().condition >= DiskCondition::kSlow) heartbeats_.WakeUp(context, groups_.Led());
  for (const PeerLink& link : peers_.links()) time_.SendNotices(context, link.node);
}

void Replica::OnApplied(ReplicaContext& context, const Applied& applied) {
  expiry_.SetNext(groups_, applied.group, applied.generation, applied.next_expiry_ms);
  InGroup(applied.group, [&](Raft& raft) {
    if (applied.has_history) expiry_.SetHasHistory(applied.group);
    const Index before = raft.applied();
    raft.OnApplied(context.step, applied);
    if (raft.applied() != before) digests_.OnApplied(context.step, raft, applied.rows);
  });
  if (const std::optional<std::uint64_t> expired_ms = expiry_.OnApplied(context, applied.group))
    time_.RaiseFloor(*expired_ms, context.step.now.mono);
  modes_.OnApplied(context, applied);
}

void Replica::OnMapFlushed(ReplicaContext& context, const MapFlushed& flushed) {
  if (!groups_.EndFlush(flushed.id)) return out_.Drop(DropReason::kStaleReply);
  if (!flushed.ok) return Halt(context, StopReason::kStorageFailed);
  groups_.OnMapFlushed(context.step, flushed);
  late_.OnMapFlushed(context, flushed);
  modes_.eras().OnMapFlushed(context);
}

void Replica::OnMapReplaced(ReplicaContext& context, const GenerationSwitched& switched) {
  InGroup(switched.group, [&](Raft& raft) {
    raft.OnGenerationSwitched(context.step, switched);
    if (raft.log().start().generation == switched.generation)
      digests_.OnStateOpened(options_, raft, switched.rows);
  });
  expiry_.SetNext(groups_, switched.group, switched.generation, switched.next_expiry_ms);
  modes_.OnMapReplaced(context, switched);
}

// ---- reads, and damage -----------------------------------------------------------------------------------------

void Replica::OnLogRead(ReplicaContext& context, const LogRead& read) {
  const Logs logs(context, modes_.eras());
  BatchRead batch{read.id, {read.group}, std::nullopt};
  if (read.ok && !read.entries.empty()) batch.batch = LogBatch{read.entries, {}, {}};
  if (log_repair_.OnRead(logs, batch)) return;
  // An entry that was compacted or truncated meanwhile is not missed.
  if (!read.ok && logs.BoundsOf(batch.log).value_or(LogBounds()).Contains(read.first.value()))
    OnUnreadable(context, batch.log);
  if (stopped_ || repair_server_.OnRead(logs, batch) || state_rebuild_.OnRead(logs, batch)) return;
  InGroup(read.group, [&](Raft& raft) { raft.OnLogRead(context.step, read); });
}

void Replica::OnOriginRead(ReplicaContext& context, const OriginRead& read) {
  if (drain_.OnRead(context, read)) return;
  const Logs logs(context, modes_.eras());
  BatchRead batch{read.id, {read.group, read.era, read.origin}, std::nullopt};
  if (read.ok && !read.entries.empty()) batch.batch = LogBatch{{}, read.before, read.entries};
  if (!read.ok && !read.entries.empty())
    batch.anchor = GapAnchor{read.before, read.entries.front()};
  if (log_repair_.OnRead(logs, batch)) return;
  if (!read.ok && logs.BoundsOf(batch.log)) OnUnreadable(context, batch.log);
  if (stopped_ || repair_server_.OnRead(logs, batch) || state_rebuild_.OnRead(logs, batch)) return;
  if (read.ok) return modes_.eras().OnOriginRead(context, read);
  if (batch.anchor) logs.ReadPastGap(batch.log, *batch.anchor);
}

void Replica::OnUnreadable(ReplicaContext& context, const LogId& log) {
  if (!LogRepair::IsPossible({context, modes_.eras()}, log))
    return Halt(context, StopReason::kDataLoss);
  log_repair_.OnUnreadable(log);
}

void Replica::OnStateDamaged(ReplicaContext& context, Raft& raft) {
  if (!raft.configuration().HasVoterBesides(self())) return Halt(context, StopReason::kDataLoss);
  SOMETIMES(true, "repair.state_discarded");
  SOMETIMES(raft.leads(), "repair.leader_state_discarded");
  raft.DiscardState(context.step, StateFault::kLost);
  modes_.OnStateDamaged(context, raft.group());
  digests_.Forget(raft.group());
}

// ---- the catalogue ---------------------------------------------------------------------------------------------

void Replica::ApplyCatalogue(ReplicaContext& context, const RaftEvents::CatalogueEntries& entries) {
  Raft& system = groups_.at(kSystemGroup);
  const auto [applied, changed] = system_.ApplyEntries(system, entries, options_);
  if (changed || system_.replays()) FollowCatalogue(context, applied.upto.index);
  groups_.Touch(kSystemGroup);
  system.OnApplied(context.step, applied);
  // With this record, a node that restarts alone still knows its namespaces.
  if (changed && !system.replays()) out_.Record(ActInMode{kSystemGroup, applied.upto.index});
}

void Replica::FollowCatalogue(ReplicaContext& context, Index applied) {
  system_.NoteApplied(groups_.at(kSystemGroup), applied);
  time_.FollowCalendar(catalogue(), context.step.now.mono);
  if (membership_.OnCatalogueChanged(catalogue(), context.step.now.mono))
    heartbeats_.WakeUp(context, groups_.Led());
  modes_.eras().FollowOrigins(context);  // before waiting writes are routed again
  if (!system_.replays()) CreateMissingGroups(context);
  std::vector<GroupId> dropped;
  for (const auto& [id, raft] : groups_.all()) {
    if (id != kSystemGroup && catalogue().IsGone(id)) dropped.push_back(id);
  }
  for (const GroupId group : dropped) RemoveGroup(context, group);
  forwarding_.OnCatalogueChanged(context);
}

// The leader judges a change of members by its own groups, and only groups that are created during a recovery take part in it.
bool Replica::MayDeferGroups(const StepContext& step) const {
  return !step.is_recovering && !groups_.at(kSystemGroup).leads();
}

// Requires: no entry is left to replay. Otherwise a missing group may be one that a later entry drops. Created again, it
// would have forgotten its votes and entries.
void Replica::CreateMissingGroups(ReplicaContext& context) {
  create_groups_at_ = kNever;
  // A new member waits until its catalogue has an origin for its writes.
  if (catalogue().OriginOf(self(), identity_.incarnation) == OriginId()) return;
  std::size_t created = 0;
  for (const auto& [group, info] : catalogue().namespaces()) {
    if (groups_.contains(group)) continue;
    if (created++ == options_.groups_at_once && MayDeferGroups(context.step)) {
      create_groups_at_ = context.step.now.mono;
      return;
    }
    modes_.OnGroupCreated(context, groups_.Create(context.step, group, info));
    forwarding_.OnLeaderChanged(context, group);
  }
}

void Replica::RemoveGroup(ReplicaContext& context, GroupId group) {
  groups_.DropStores(context.step, group);
  modes_.OnGroupDropped(context, group);
  late_.Forget(group);
  drain_.Forget(group);
  fallback_.Forget(group);
  switches_.Forget(group);
  digests_.Forget(group);
  membership_.Forget(group);
  expiry_.Forget(group);
  strips_.Forget(group);
  heartbeats_.Forget(group);
  groups_.Erase(group);
}

// ---- the end of a step -----------------------------------------------------------------------------------------

// Groups send and apply what the input made possible. Their events may touch other groups, so this repeats.
void Replica::Settle(ReplicaContext& context) {
  if (!stopped_) UpdateDiskCondition(context);
  if (!stopped_) budget_.SweepIfDue(context, modes_.eras());
  const Logs logs(context, modes_.eras());
  if (!stopped_ && log_repair_.is_active()) log_repair_.EndPasses(logs);
  do {
    SettleGroups(context);
    if (stopped_) return;
    boots_.EndWaitIfDue(context);
    if (time_.Update(context, modes_.eras())) {
      if (clock().verified()) expiry_.OnClockVerified(context);
      forwarding_.OnClockChanged(context);
    }
    RaiseClusterVersion(context);
    switches_.Drive(context, modes_.eras(), modes_.Finish(context), disk_.notice().sync_time);
    expiry_.Drive(context);
    strips_.Drive(context, modes_.eras());
    drain_.Drive(context);
  } while (groups_.has_unfinished() || !out_.events.touched.empty() ||
           !out_.events.eventual.empty());
  heartbeats_.TrackTouchedGroups(context);
  if (groups_.StartFlush(context.step)) modes_.eras().OnFlushStarted();
  heartbeats_.SendHeartbeats(context);
  Heartbeater::SendReplies(context.step);
  expiry_.OnEffects(out_.effects());
  fallback_.Finish(context);
  boots_.Store(context);
  if (out_.has_records()) time_.RefreshFloor(context);  // it costs no sync of its own
  digests_.Finish(context.step);
  log_repair_.Finish(logs);
  repair_server_.Finish(logs);
  state_rebuild_.Finish(logs);
  groups_.EndStep();
}

void Replica::SettleGroups(ReplicaContext& context) {
  const RaftEvents& events = out_.events;
  while (!stopped_) {
    groups_.FinishTouched(context.step);
    DispatchEvents(context);
    if (events.fatal) return Halt(context, *events.fatal);
    if (!groups_.has_unfinished() && events.eventual.empty() && events.inspected.empty()) break;
  }
}

void Replica::DispatchEvents(ReplicaContext& context) {
  RaftEvents& events = out_.events;
  for (const NodeId leader : std::exchange(events.failed_leaders, {}))
    balancer_.OnLeadershipFailed(context.step, leader);
  if (events.catalogue_installed) {
    const bool ok = system_.Install(*std::exchange(events.catalogue_installed, std::nullopt));
    INVARIANT(ok);  // it was validated before the snapshot was accepted
    FollowCatalogue(context, groups_.at(kSystemGroup).log().start().entry.index);
  }
  for (const auto& entries : std::exchange(events.catalogue_entries, {}))
    ApplyCatalogue(context, entries);
  for (const auto& changed : std::exchange(events.mode_changed, {})) {
    if (modes_.OnModeChanged(context, changed)) forwarding_.OnModeChanged(context, changed.group);
  }
  for (const auto& installed : std::exchange(events.installed, {})) {
    if (!groups_.contains(installed.group)) continue;
    modes_.OnInstalled(context, installed);
    if (installed.same_era) {
      forwarding_.RouteWaiting(context, installed.group);  // the snapshot may have ended a replay
    } else {
      forwarding_.OnModeChanged(context, installed.group);
    }
  }
  for (const auto& asked : std::exchange(events.eventual, {}))
    AdmitEventual(context, modes_.eras(), unreplicated_, asked);
  for (const auto& waiting : std::exchange(events.waiting, {}))
    modes_.OnEntryWaits(context, waiting);
  for (const auto& resolved : std::exchange(events.resolved, {})) {
    groups_.Touch(resolved.group);
    if (!LateDrain::IsOwnRequest(resolved.request)) forwarding_.OnResolved(context, resolved);
  }
  for (const auto& answered : std::exchange(events.answered, {})) {
    if (!LateDrain::IsOwnRequest(answered.outcome.id)) forwarding_.OnAnswered(context, answered);
  }
  for (const auto& inspected : std::exchange(events.inspected, {}))
    forwarding_.OnInspected(context, inspected.request, Inspect(context.step.now, inspected.group));
  for (const auto& confirmed : std::exchange(events.confirmed, {}))
    forwarding_.OnConfirmed(context, confirmed);
  events.not_confirmed.clear();  // those reads retry with the next leader, or by their timer
  for (const GroupId group : std::exchange(events.leader_changed, {})) {
    expiry_.DriveGroup(context, group);  // before a new leader logs the writes that waited
    forwarding_.OnLeaderChanged(context, group);
  }
  for (const GroupId group : groups_.touched()) forwarding_.OnApplied(context, group);
  for (const GroupId group : std::exchange(events.touched, {})) groups_.Touch(group);
  if (!events.flush_wanted.empty()) groups_.RequestFlush();
  events.flush_wanted.clear();
}

// Only replies leave the last step: every pending request gets its outcome.
void Replica::Halt(ReplicaContext& context, StopReason reason) {
  if (stopped_) return;
  stopped_ = reason;
  out_.KeepOnlyReplies();
  for (const RaftEvents::Eventual& asked : out_.events.eventual)
    RefuseEventual(context, asked.request, Refusal::kStopped);
  out_.events.Clear();
  groups_.AbandonStep();
  forwarding_.EndAll(context, Refusal::kStopped);
  modes_.OnStop(context);
  conflicts_.OnStop(context);
  out_.Emit(Stop{reason});
}

const Effects& Replica::EndStep() {
  if (const Persist* persist = out_.EndStep()) {
    writes_.Add(*persist);
    budget_.OnWrite(*persist);
  }
  disk_.EndStep(writes_.has_pending());
  if (!cluster_id_write_ && catalogue().cluster_id() != ClusterId())
    cluster_id_write_ = out_.last_write();
  return out_.effects();
}

// ---- queries ---------------------------------------------------------------------------------------------------

const Era* Replica::era(GroupId group) const {
  const EraSlot* slot = modes_.eras().Current(groups_, group);
  return slot == nullptr ? nullptr : &slot->era;
}

std::optional<SwitchOutlook> Replica::Outlook(Now now, GroupId group) const {
  std::optional<SwitchOutlook> outlook =
      switches_.Outlook(view(), modes_.eras(), now, group, disk_.notice().sync_time);
  if (outlook) outlook->guards.has_history = expiry_.expiries().HasHistory(group);
  return outlook;
}

std::optional<EraFigures> Replica::Figures(Now now, GroupId group) const {
  const Era* current = era(group);
  if (current == nullptr) return std::nullopt;
  return MeasureEra(view(), now, groups_.at(group), *current);
}

Payload Replica::Inspect(Now now, GroupId group) const {
  std::optional<SwitchOutlook> outlook = Outlook(now, group);
  if (!outlook) return {};
  return Payload(Encode(Inspection{
      .leader = identity_.node, .outlook = *std::move(outlook), .figures = Figures(now, group)}));
}

std::size_t Replica::HoldersOf(GroupId group, const Payload& token, Index commit) const {
  const Raft* raft = groups_.Find(group);
  return raft == nullptr ? 0 : CountHolders(*raft, era(group), token, commit);
}

std::size_t Replica::VotersInReach(const Raft& raft, MonoTime now) const {
  return CountReachableVoters(view(), raft, now);
}

bool Replica::HasWantedMembers(const Raft& raft) const {
  return MembershipDriver::HasWantedMembers(catalogue(), raft);
}

SetCalendar Replica::CalendarFromWallClock(Now now) const {
  return time_.CalendarFromWallClock(modes_.eras(), now);
}

ClusterVersion Replica::VersionSupportedBy(NodeId node) const {
  return quorate::VersionSupportedBy(node, self(), peers_, options_, cluster_version());
}

ClusterId Replica::cluster_id() const {
  return cluster_id_write_ && *cluster_id_write_ <= durable_write() ? catalogue().cluster_id()
                                                                    : ClusterId();
}

bool Replica::MayLink() const {
  return durable_write() > PersistSeq() && !groups_.at(kSystemGroup).replays() &&
         cluster_id() == catalogue().cluster_id();
}

bool Replica::has_recovered() const {
  return std::ranges::none_of(groups(), [](const auto& one) {
    return one.second.recovery().may_have_forgotten() || one.second.recovery().is_restored();
  });
}

NodeSet Replica::UnavailableMembers(MonoTime now) const {
  return quorate::UnavailableMembers(view(), now);
}

NodeSet Replica::DegradedLinks(MonoTime now) const {
  NodeSet degraded;
  for (const NodeId member : WantedMembers(view())) {
    if (links_.BreaksOf(member, now) >= (balancer_.IsBarred(member, now) ? 1 : 2))
      degraded.push_back(member);
  }
  return degraded;
}

std::optional<PendingChange> Replica::PendingMemberChange(MonoTime now) const {
  return membership_.Pending(view(), now);
}

Digest Replica::StateDigest() const {
  Digest digest{identity_.node.value()};
  digest = Chain(digest, boot_.value());
  digest = Chain(digest, last_write().value());
  digest = Chain(digest, durable_write().value());
  digest = Chain(digest, system_.bytes().digest().value);
  digest = Chain(digest, forwarding_.size());
  digest = Chain(digest, stopped_ ? 1 + static_cast<std::uint64_t>(*stopped_) : 0);
  for (const PeerLink& link : peers_.links()) {
    digest = Chain(digest, link.node.value());
    digest = Chain(digest, link.session.value());
  }
  for (const auto& [id, raft] : groups()) digest = Chain(digest, raft.StateDigest().value);
  for (const auto& [key, slot] : modes_.eras().slots())
    digest = Chain(digest, slot.era.StateDigest().value);
  return digest;
}

std::string Replica::Render() const {
  std::string out = absl::StrCat("n", identity_.node.value(), " boot=", boot_.value(),
                                 " writes=", durable_write().value(), "/", last_write().value(),
                                 " requests=", forwarding_.size());
  if (stopped_) absl::StrAppend(&out, " STOPPED ", NameOf(*stopped_));
  for (const auto& [id, raft] : groups()) absl::StrAppend(&out, "\n  ", raft.Render());
  for (const auto& [key, slot] : modes_.eras().slots())
    absl::StrAppend(&out, "\n  g", key.first.value(), " ", slot.era.Render());
  return out;
}

}  // namespace quorate
