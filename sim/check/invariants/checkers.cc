#include "sim/check/invariants/checkers.h"

#include <concepts>

#include "engine/base/match.h"
#include "engine/kv/own_query.h"
#include "sim/check/invariants/configurations.h"
#include "sim/check/invariants/flow_control.h"
#include "sim/check/invariants/transitions.h"

namespace quorate::sim {

namespace {

// A visitor that skips the listed alternatives. A new alternative still fails to compile.
template <class... Alternatives>
struct Skip {
  template <class T>
  void operator()(const T&) const {
    static_assert((std::same_as<T, Alternatives> || ...));
  }
};

}  // namespace

Checkers::Checkers(Verdicts& verdicts, const Options& options)
    : cluster(verdicts, options),
      elections(verdicts, options),
      eras(verdicts, options.era, options.kv),
      standings(verdicts),
      dates(verdicts, options.era.clock.bound),
      switch_marks(options) {}

void Checkers::OnBoot(GhostNode& node, const Recovered& recovered, BootNumber boot) {
  elections.OnBoot(node.id);
  recovery.CheckBootNumber(node, recovered, boot);
  promises.OnBoot(node, recovered);
  eras.OnBoot(node.id, recovered);
  switch_marks.OnBoot(node.id);
  recovery.OnRecovered(node, recovered);
  node.Boot(recovered.identity, boot);
  commits.OnBoot(node);
  damage.OnBoot(node.id);
  leaders.OnBoot(node);
  links.OnBoot(node.id);
  machines.OnBoot(node);
  old_disks.OnBoot(node.id);
  requests.OnBoot(node.id);
  retention.OnBoot(node);
  snapshots.OnBoot(node);
  for (const RecoveredGroup& group : recovered.groups) {
    snapshots.OnRecovered(node.ReplicaOf(group.group), group);
    machines.OnRecovered(node.ReplicaOf(group.group), group.applied);
  }
}

void Checkers::OnCrash(GhostNode& node, PersistSeq surviving) {
  recovery.OnCrash(node, surviving);
  eras.OnCrash(node.id, surviving);
  for (std::uint32_t slot = 0; slot < cluster.groups().size(); ++slot)
    switch_marks.OnCrash(node.id, cluster.groups()[slot], leaders.Latest(slot) == node.id);
  standings.OnCrash(node.id);
  old_disks.OnDurable(node, surviving);
  MakeDurable(node, surviving);
  recovery.MarkLostWrites(node);
  node.Crash();
}

void Checkers::OnDurable(GhostNode& node, PersistSeq upto) {
  recovery.OnDurable(node);
  eras.record.OnDurable(node.id, upto);
  old_disks.OnDurable(node, upto);
  node.disk.SetDurable(upto);
  MakeDurable(node, upto);
}

void Checkers::MakeDurable(GhostNode& node, PersistSeq upto) {
  while (const NodeDisk::Op* next = node.disk.Covered(upto)) {
    const NodeDisk::Op op = *next;
    node.disk.Fold();
    promises.OnDurable(node.ReplicaIn(op.slot), op.kind);
    if (op.kind == NodeDisk::Kind::kDropPrefix) cluster.ForgetCompacted(op.slot);
  }
}

void Checkers::OnStep(const ObservedStep& step, const Effects& effects) {
  GhostNode& node = step.node;
  requests.OnStepBegin();
  OnInput(step);
  for (const GroupView& view : step.views) {
    const GhostReplica& replica = node.ReplicaOf(view.group);
    if (view.role != Role::kLeader) continue;
    requests.OnLeading(replica);
    leaders.OnLeading(replica, view.term);
  }
  for (const Effect& effect : effects) {
    const auto* persist = std::get_if<Persist>(&effect);
    if (persist == nullptr) continue;
    if (retention.CountLogged(node, *persist)) eras.collection.OnLogsLarge();
    recovery.OnWrite(node, persist->seq);
    for (const LogRecord& record : persist->records) OnRecord(step, persist->seq, record);
    node.disk.Wrote(persist->seq);
  }
  if (node.disk.durable_upto() != PersistSeq()) MakeDurable(node, node.disk.durable_upto());
  old_disks.OnStep(step);
  if (old_disks.ActsUnaware(step, effects)) eras.record.history.OnActedUnaware(node.id);
  for (const GroupView& view : step.views) OnView(step, node.ReplicaOf(view.group), view);
  for (const Effect& effect : effects) OnEffect(step, effect);
  CheckServing(step, effects);
  if (!step.whole.stopped && step.input != nullptr) {
    for (const GroupView& view : step.views) retention.OnView(node.ReplicaOf(view.group), view);
  }
  damage.OnStep(step);
  if (!step.whole.stopped) {
    standings.OnStillRunning(node.id);
    elections.OnStep(node.id, step.views, step.input, effects);
  }
  CheckPendingRequests(step);
  requests.OnStepEnd(node.id);
  for (const GroupView& view : step.views) node.ReplicaOf(view.group).Remember(view);
}

// Only requests that are served as they arrive: others may have been admitted before the node knew of its old disk.
void Checkers::CheckServing(const ObservedStep& step, const Effects& effects) {
  if (step.InputAs<ClientRequests>() == nullptr) return;
  for (const Effect& effect : effects) {
    const auto* const prepare = std::get_if<Prepare>(&effect);
    const auto* const query = std::get_if<RunQuery>(&effect);
    if (prepare == nullptr && (query == nullptr || query->items.front().request == kOwnQuery))
      continue;
    const GhostReplica& replica = step.node.ReplicaOf(prepare ? prepare->group : query->group);
    const GroupView* const after = step.After(replica.group);
    old_disks.OnServing(replica, after != nullptr ? *after : replica.last_view);
  }
}

void Checkers::OnInput(const ObservedStep& step) {
  GhostNode& node = step.node;
  if (const auto* frame = step.InputAs<FrameReceived>()) {
    links.OnFrameAccepted(node, *frame);
    for (const PeerMessage& message : frame->messages) OnMessageReceived(step, message);
  } else if (const auto* clients = step.InputAs<ClientRequests>()) {
    for (const ClientRequest& request : clients->requests) OnRequest(node, request);
  } else if (const auto* flushed = step.InputAs<MapFlushed>()) {
    retention.OnFlushed(node.id, flushed->id);
    snapshots.OnFlushed(node, *flushed);
  } else if (const auto* up = step.InputAs<LinkUp>()) {
    links.OnLinkUp(node, *up);
  } else if (const auto* opened = step.InputAs<SnapshotOpened>()) {
    retention.OnOpened(node.ReplicaOf(opened->group), *opened);
  } else if (const auto* switched = step.InputAs<GenerationSwitched>()) {
    eras.record.planted.OnStateReplaced(node.id, switched->group);
    damage.OnSwitched(node.id, *switched);
  } else if (step.InputAs<PersistFailed>() != nullptr) {
    promises.OnDiskFailed(node.id);
  }
}

void Checkers::OnRequest(GhostNode& node, const ClientRequest& request) {
  if (request.kind == RequestKind::kConflicts) return;
  // Fallback has a checker of its own.
  if (request.kind == RequestKind::kFallbackRead || request.kind == RequestKind::kFallbackWrite ||
      request.kind == RequestKind::kStartFallback)
    return;
  standings.OnRequest(node.id, request);
  if (request.kind == RequestKind::kInspect) return;
  const GhostReplica& replica = node.ReplicaOf(request.group);
  const bool is_write = request.kind == RequestKind::kWrite;
  const bool needs_log =
      request.kind == RequestKind::kSwitchMode || request.kind == RequestKind::kSetQuota ||
      request.kind == RequestKind::kLate || (is_write && request.session != SessionId());
  if (!needs_log && replica.last_view.eventual) {
    eras.clients.OnRequest(node.id, request);
  } else if (!needs_log && is_write) {
    eras.clients.OnWriteBeforeEra(node.id, request);
  }
  requests.OnRequest(replica, request);  // in any mode: it may wait until a switch has ended
}

void Checkers::OnMessageReceived(const ObservedStep& step, const PeerMessage& message) {
  GhostNode& node = step.node;
  if (std::holds_alternative<Heartbeat>(message.message)) {
    requests.OnHeartbeat(step, message);
  } else if (const auto* gossip = std::get_if<EraGossip>(&message.message)) {
    switch_marks.OnGossip(node.id, message.group, *gossip);
  } else if (const auto* chunk = std::get_if<SnapshotChunk>(&message.message)) {
    commits.OnSnapshotOffered(node.ReplicaOf(message.group), chunk->name.entry.index);
  } else if (const auto* reply = std::get_if<SnapshotReply>(&message.message)) {
    if (reply->verdict == SnapshotVerdict::kWants)
      retention.OnChunkWanted(node.ReplicaOf(message.group));
  } else if (const auto* request = std::get_if<VoteRequest>(&message.message)) {
    leaders.OnVoteRequest(node.ReplicaOf(message.group), *request);
  }
}

void Checkers::OnRecord(const ObservedStep& step, PersistSeq seq, const LogRecord& record) {
  GhostNode& node = step.node;
  eras.OnWrite(node.id, seq, record);
  const Match route{[&](const SetHardState& r) {
                      const GhostReplica& replica = node.ReplicaOf(r.group);
                      CheckHardStateWrite(replica, r.state);
                      node.disk.SetHardState(seq, replica.slot, r.state);
                    },
                    [&](const AppendEntries& r) { log.OnAppend(step, seq, r); },
                    [&](const TruncateSuffix& r) { log.OnTruncate(step, seq, r); },
                    [&](const RepairEntries& r) { log.OnRepair(node.ReplicaOf(r.group), r); },
                    [&](const DropPrefix& r) {
                      const GhostReplica& replica = node.ReplicaOf(r.group);
                      // If this step also commits the entries, check that while they are still in the log.
                      const GroupView* view = step.After(r.group);
                      if (view != nullptr && r.start.entry.index > replica.ghost.committed())
                        commits.OnView(step, replica, *view);
                      snapshots.OnCompact(replica, seq, r.start);
                    },
                    [&](const ResetLog& r) {
                      const GhostReplica& replica = node.ReplicaOf(r.group);
                      if (snapshots.OnReset(replica, seq, r.start))
                        machines.OnStateReplaced(replica);
                    },
                    [&](const DropGroup& r) { node.ReplicaOf(r.group).Drop(seq); },
                    [&](const AppendOrigin& r) { switch_marks.OnWrite(node.id, r); },
                    Skip<BootRecord, SetPastBoots, MarkRemoved, SetTimeFloor, RepairOrigin,
                         DeleteOrigin, DropOriginPrefix, ActInMode, DropEra>()};
  std::visit(route, record);
}

void Checkers::OnView(const ObservedStep& step, const GhostReplica& replica,
                      const GroupView& view) {
  log.OnView(step, replica, view);
  commits.OnView(step, replica, view);
  old_disks.OnView(replica, view);
  if (replica.has_view) {
    CheckNothingDecreases(replica, view);
    snapshots.OnView(replica, view);
    machines.OnView(replica, view);
    CheckRoleChange(replica, view);
    CheckTermChange(step, replica, view);
  }
  CheckActiveConfiguration(replica, view);
  leaders.CheckCampaign(replica, view);
  if (view.role != Role::kLeader) return;
  CheckPeerProgress(replica, view);
  CheckLeaderQueues(replica, view);
  commits.MarkFigure8(replica, view);
}

void Checkers::OnEffect(const ObservedStep& step, const Effect& effect) {
  GhostNode& node = step.node;
  const Match route{[&](const Send& e) { OnSend(step, e); },
                    [&](const Apply& e) { OnApply(step, e); },
                    [&](const RunQuery& e) { OnQuery(step, e); },
                    [&](const OpenSnapshot& e) { retention.OnOpen(node.ReplicaOf(e.group), e.id); },
                    [&](const CloseSnapshot& e) { retention.OnClose(node.ReplicaOf(e.group)); },
                    [&](const FlushMap& e) { retention.OnFlush(node.id, e.id); },
                    [&](const InstallChunk& e) { snapshots.OnInstall(node.ReplicaOf(e.group), e); },
                    [&](const SwitchGeneration& e) {
                      eras.convergence.OnStateChosen(node.id, e.group);
                      machines.OnStateReplaced(node.ReplicaOf(e.group));
                    },
                    [&](const MergeEntries& e) { CheckBatchSize(node, e); },
                    [&](const RebuildStep& e) { damage.OnRebuildStep(step, e); },
                    // A Persist is checked before the views, and a Reply when it leaves.
                    Skip<Persist, Reply, ReadLog, ReadChunk, DropGeneration, Prepare, ReadOrigin,
                         FindWaste, Stop>()};
  std::visit(route, effect);
}

void Checkers::OnSend(const ObservedStep& step, const Send& send) {
  if (send.message.group == kEveryGroup) return;  // checked item by item when it leaves
  if (const auto* gossip = std::get_if<EraGossip>(&send.message.message))
    return eras.convergence.OnGossip(step.node.id, send.message.group, *gossip);
  const GhostReplica& replica = step.node.ReplicaOf(send.message.group);
  CheckTermSent(step, replica, send);
  promises.OnSend(replica, send.message);
  leaders.OnSend(step, replica, send);
  snapshots.OnSend(replica, send.message);
}

void Checkers::OnApply(const ObservedStep& step, const Apply& apply) {
  const NodeId id = step.node.id;
  const GhostReplica& replica = step.node.ReplicaOf(apply.group);
  machines.CheckOrder(step, replica, apply);
  if (replica.dropped) return;  // committed and dropped in one step: no result can be observed
  Index at = apply.first;
  for (const Entry& entry : apply.entries) {
    if (apply.group != kSystemGroup) switch_marks.OnApply(id, apply.group, at, entry);
    if (entry.kind == EntryKind::kCollect) eras.OnCollect(id, apply.group, entry.payload.bytes());
    if (entry.kind == EntryKind::kStrip)
      eras.record.history.OnStrip(apply.group, entry.payload.bytes());
    if (entry.kind == EntryKind::kSwitchStep) eras.OnSwitchStep(apply.group, entry.payload.bytes());
    at = Next(at);
  }
  machines.CheckEntries(replica, apply);
}

void Checkers::OnQuery(const ObservedStep& step, const RunQuery& query) {
  if (query.items.size() == 1 && query.items.front().request == kOwnQuery) return;
  const GhostReplica& replica = step.node.ReplicaOf(query.group);
  const GroupView* after = step.After(query.group);  // the query may have waited for its era
  const GroupView& view = after != nullptr ? *after : replica.last_view;
  if (!replica.last_view.eventual && !view.eventual) return requests.OnQuery(replica, query);
  // A node that was declared lost, left out, or rolled back without noticing does not know how the era ended.
  const EraId era{query.group, view.era};
  if (!eras.record.disks.IsLost(step.node.id) && !eras.record.history.IsAbsent(step.node.id, era) &&
      !eras.record.history.HasActedUnaware(step.node.id, era))
    dates.OnRead(era, query.date_ms);
  for (const QueryItem& item : query.items)
    eras.clients.OnQuery(step.node.id, item.request, query.date_ms);
}

void Checkers::OnMessageLeft(GhostNode& node, NodeId to, const PeerMessage& message) {
  if (const auto* heartbeat = std::get_if<Heartbeat>(&message.message)) {
    for (const HeartbeatItem& item : heartbeat->items) {
      const GhostReplica& replica = node.ReplicaOf(item.group);
      if (replica.IsDroppedDurably()) continue;
      promises.OnTermLeft(replica, item.term);
      leaders.OnLeaderMessageLeft(replica, item.term);
      commits.OnCommitLeft(replica, item.commit);
    }
  } else if (const auto* reply = std::get_if<HeartbeatReply>(&message.message)) {
    for (const HeartbeatReplyItem& item : reply->items) {
      const GhostReplica& replica = node.ReplicaOf(item.group);
      if (!replica.IsDroppedDurably()) promises.OnTermLeft(replica, item.term);
    }
  } else if (message.group != kEveryGroup) {
    const GhostReplica& replica = node.ReplicaOf(message.group);
    if (!replica.IsDroppedDurably()) OnGroupMessageLeft(replica, to, message);
    // A vote counts even if its sender has since dropped the group.
    if (const auto* vote = std::get_if<VoteReply>(&message.message))
      promises.OnVoteReplyLeft(replica, to, *vote);
  }
}

void Checkers::OnGroupMessageLeft(const GhostReplica& replica, NodeId to,
                                  const PeerMessage& message) {
  const NodeId id = replica.node.id;
  if (const auto term = TermTold(message, message.group)) promises.OnTermLeft(replica, *term);
  const Match route{
      [&](const VoteRequest& m) {
        if (m.kind != VoteKind::kPreVote) promises.OnVoteLeft(replica, m.proposed, id);
      },
      [&](const AppendRequest& m) {
        leaders.OnLeaderMessageLeft(replica, m.term);
        CheckBatchSize(replica, m);
        commits.OnCommitLeft(replica, m.commit);
        log.OnLeft(replica, m);
      },
      [&](const AppendReply& m) {
        if (m.verdict == AppendVerdict::kAccepted) promises.OnAckLeft(replica, to, m.term, m.match);
      },
      [&](const CommitNotice& m) {
        leaders.OnLeaderMessageLeft(replica, m.term);
        commits.OnCommitLeft(replica, m.entry);
      },
      [&](const SnapshotChunk& m) {
        leaders.OnLeaderMessageLeft(replica, m.term);
        snapshots.OnLeft(replica, m);
      },
      [&](const SnapshotReply& m) {
        if (m.verdict == SnapshotVerdict::kNeeds)
          eras.convergence.CheckSnapshotRequest(id, replica.group);
        if (m.verdict == SnapshotVerdict::kHolds) promises.OnAckLeft(replica, to, m.term, m.match);
      },
      [&](const TimeoutNow& m) { leaders.OnLeaderMessageLeft(replica, m.term); },
      [&](const ReadIndexReply& m) { requests.OnLeft(replica, m); },
      [&](const ForwardReply& m) { requests.OnLeft(replica, m); },
      [&](const EraGossip& m) {
        if (!replica.dropped) eras.OnGossipLeft(id, replica.group, m);
      },
      [&](const RowsReply&) { eras.OnRowsLeft(id, replica.group); },
      Skip<Heartbeat, HeartbeatReply, VoteReply, ReadIndexRequest, Forward, ClockNotice,
           VersionNotice, InspectRequest, InspectReply, TransferRequest, DigestReport,
           AdapterNotice, DiskNotice, RemovalNotice, RepairRequest, RepairReply, OriginRequest,
           RowsRequest, ConflictsRequest, ConflictsReply>()};
  std::visit(route, message.message);
}

}  // namespace quorate::sim
