#include "sim/check/invariants.h"

#include "engine/replica.h"
#include "sim/check/conflicts.h"
#include "sim/check/era_rows.h"
#include "sim/check/expiry.h"
#include "sim/check/invariants/checkers.h"
#include "sim/check/own_writes.h"
#include "sim/check/steps/step_checks.h"
#include "sim/check/timestamp_lag.h"
#include "sim/check/upgrade.h"

namespace quorate::sim {

struct Invariants::Parts : Checkers {
  Parts(Verdicts& verdicts, const Options& options)
      : Checkers(verdicts, options),
        era_rows(verdicts, eras.record),
        conflicts(verdicts, eras.record, options.kv),
        late_writes(verdicts, eras.record),
        fallback_contents(verdicts, late_writes.fallback()),
        own_writes(verdicts, late_writes),
        expiry(verdicts, options.era.clock.bound),
        steps(verdicts, eras.record),
        timestamp_lag(verdicts, options.era.clock.bound),
        upgrade(verdicts) {}
  GhostNode& At(NodeId id) { return cluster.Node(id); }
  GhostReplica& At(NodeId id, GroupId group) { return At(id).ReplicaOf(group); }

  EraRowsCheck era_rows;
  ConflictCheck conflicts;
  LateWriteCheck late_writes;
  FallbackContentCheck fallback_contents;
  OwnWritesCheck own_writes;
  ExpiryCheck expiry;
  StepChecks steps;
  TimestampLagCheck timestamp_lag;
  UpgradeCheck upgrade;
  std::vector<GroupView> views;  // reused by every step
};

Invariants::Invariants(Verdicts& verdicts, const Options& options)
    : parts_(std::make_unique<Parts>(verdicts, options)) {}
Invariants::~Invariants() = default;

void Invariants::OnBoot(NodeId id, const Recovered& recovered, BootNumber boot) {
  parts_->OnBoot(parts_->At(id), recovered, boot);
  parts_->conflicts.OnBoot(id);
  parts_->timestamp_lag.OnBoot(id);
}

void Invariants::OnOptions(NodeId id, const Options& options) {
  parts_->At(id).options = options;
  parts_->elections.OnOptions(id, options);
}

void Invariants::OnClock(NodeId id, MonoTime now) {
  parts_->At(id).now = now;
  parts_->elections.OnClock(id, now);
}

void Invariants::OnTime(std::int64_t now_ns) { parts_->cluster.now_ns = now_ns; }

void Invariants::OnClocks(std::int64_t now_ns, WallTime wall, std::optional<WallTime> agreed) {
  parts_->switch_marks.OnTime(now_ns);
  parts_->dates.OnClocks(now_ns, wall, agreed);
}

void Invariants::OnStart(NodeId id, const Replica& replica, const Effects& effects) {
  std::vector<GroupView>& views = parts_->views;
  views.resize(replica.groups().size());
  std::size_t count = 0;
  for (const auto& [group, raft] : replica.groups()) ViewOf(raft, views[count++]);
  OnStepViews(id, std::span(views.data(), count), ViewOf(replica), nullptr, effects);
}

void Invariants::OnStep(NodeId id, const Replica& replica, const Input* input,
                        const Effects& effects) {
  std::vector<GroupView>& views = parts_->views;
  const std::vector<GroupId>& touched = replica.touched();
  if (views.size() < touched.size()) views.resize(touched.size());
  std::size_t count = 0;
  parts_->switch_marks.OnNames(id, replica.catalogue());
  for (const GroupId group : touched) {
    const Raft* raft = replica.group(group);
    if (raft == nullptr) continue;
    if (group != kSystemGroup) parts_->switch_marks.OnMode(id, group, raft->mode());
    // The mode of a lost state is that of an old copy, not of the applied index.
    if (raft->mode().mode == Mode::kEventual && raft->state_fault() != StateFault::kLost)
      parts_->eras.OnMode(id, group, raft->mode(),
                          raft->ConfigurationAt(raft->applied()).configuration);
    ViewOf(*raft, views[count++]);
  }
  OnStepViews(id, std::span(views.data(), count), ViewOf(replica), input, effects);
  const auto* const requests = std::get_if<ClientRequests>(input);
  if (requests != nullptr && parts_->late_writes.is_used()) {
    for (const ClientRequest& request : requests->requests) {
      if (const Raft* const raft = replica.group(request.group))
        parts_->own_writes.OnRequest(id, request, raft->applied());
    }
  }
  const TimestampLagCheck::Step step{id, parts_->cluster.now_ns, parts_->expiry.drift_ppm()};
  const auto* const frame = std::get_if<FrameReceived>(input);
  if (frame != nullptr && frame->session == replica.peers().SessionOf(frame->from))
    parts_->timestamp_lag.OnFrame(step, *frame);
  parts_->timestamp_lag.OnEffects(step, effects);
}

void Invariants::OnStepViews(NodeId id, std::span<const GroupView> touched, const NodeView& whole,
                             const Input* input, const Effects& effects) {
  parts_->OnStep({parts_->At(id), touched, whole, input}, effects);
  if (!parts_->late_writes.is_used()) return;
  if (const auto* const requests = std::get_if<ClientRequests>(input))
    parts_->fallback_contents.OnRequests(id, *requests);
  for (const Effect& effect : effects) {
    const auto* const persist = std::get_if<Persist>(&effect);
    if (persist == nullptr) continue;
    for (const LogRecord& record : persist->records)
      parts_->late_writes.OnRecord(id, persist->seq, record,
                                   [&](GroupId group) { return map_durable(id, group); });
  }
}

void Invariants::OnCrash(NodeId id, PersistSeq surviving) {
  parts_->OnCrash(parts_->At(id), surviving);
  parts_->late_writes.fallback().OnCrash(id, surviving);
  parts_->own_writes.OnCrash(id);
}

void Invariants::OnWiped(NodeId id) {
  parts_->At(id).wiped = true;
  parts_->eras.OnWiped(id);
  parts_->late_writes.OnWiped(id);
  parts_->standings.OnWiped(id);
}

void Invariants::OnDiskCopied(NodeId id) {
  GhostNode& node = parts_->At(id);
  node.copy = node.disk.durable_images();
  parts_->old_disks.OnCopied(id);
}

void Invariants::OnDiskRestored(NodeId id, RestoreKind kind) {
  parts_->At(id).Restore();
  parts_->promises.OnRestored(parts_->At(id));
  parts_->old_disks.OnRestored(id, kind);
  parts_->standings.OnWiped(id);
  parts_->expiry.OnRestored(id);
}

void Invariants::OnOriginsRestored(NodeId id, GroupId group) {
  parts_->old_disks.OnStateRestored(id, group);
  parts_->eras.record.history.OnActedUnaware(id);
  parts_->standings.OnWiped(id);
  parts_->expiry.OnRestored(id);
}

void Invariants::OnDurable(NodeId id, PersistSeq upto) {
  parts_->OnDurable(parts_->At(id), upto);
  parts_->late_writes.fallback().OnDurable(id, upto);
}

void Invariants::OnDiskFailed(NodeId id) { parts_->promises.OnDiskFailed(id); }

void Invariants::OnMapDurable(NodeId id, GroupId group, Generation generation, Index applied) {
  parts_->snapshots.OnMapDurable(parts_->At(id, group), generation, applied);
}

void Invariants::OnStateDurable(NodeId id, GroupId group, Generation generation, Index entry) {
  parts_->snapshots.OnReceivedDurable(parts_->At(id, group), generation, entry);
}

void Invariants::OnLogRead(NodeId node, PortRequest id, bool damaged, bool ok) {
  if (damaged) parts_->late_writes.OnLogDamaged(node);
  parts_->damage.OnLogRead(parts_->At(node), id, damaged, ok);
}

void Invariants::OnMapRead(NodeId id, bool damaged, bool ok) {
  if (damaged || !ok) parts_->conflicts.OnStateFault(id);
  parts_->damage.OnMapRead(parts_->At(id), damaged, ok);
}

void Invariants::OnBatchLeft(NodeId id, const BatchFrame& batch) {
  LinkCheck::OnBatchLeft(parts_->At(id), batch);
  OnFrameLeft(id, batch.to, batch.messages);
}

void Invariants::OnFrameLeft(NodeId id, NodeId to, std::span<const PeerMessage> messages) {
  for (const PeerMessage& message : messages) parts_->OnMessageLeft(parts_->At(id), to, message);
}

void Invariants::OnFrameCame(NodeId id, const Frame& frame, const FrameLabel& label) {
  parts_->switch_marks.OnHeard(id);
  parts_->links.OnFrameCame(id, frame);
  parts_->old_disks.OnFrameCame(id, label);
}

FrameLabel Invariants::LabelOf(NodeId from, NodeId to) {
  return parts_->old_disks.LabelOf(parts_->At(from), to);
}

void Invariants::OnReplyLeft(NodeId id, RequestId request, const Outcome& outcome) {
  parts_->eras.clients.OnReply(id, request, outcome);
  parts_->fallback_contents.OnReply(
      id, request, outcome, [this](GroupId group) { return parts_->late_writes.ModelOf(group); });
  parts_->own_writes.OnReply(id, request);
  parts_->standings.OnReply(id, request, outcome);
  parts_->requests.OnReplyLeft(id, request, outcome);
}

void Invariants::OnApplied(NodeId id, GroupId group, EntryId upto, Digest machine) {
  parts_->machines.OnApplied(parts_->At(id, group), upto, machine);
}

void Invariants::OnMachineSeen(NodeId id, GroupId group, EntryId applied, Digest machine) {
  parts_->machines.OnSeen(parts_->At(id, group), applied, machine);
}

void Invariants::OnDiverged(NodeId id, GroupId group) {
  parts_->snapshots.OnDiverged(group);
  parts_->eras.record.planted.OnPlanted(id, group);
}

const std::set<GroupId>& Invariants::diverged() const { return parts_->snapshots.diverged(); }
GhostCluster& Invariants::cluster() { return parts_->cluster; }
OldDiskCheck& Invariants::old_disks() { return parts_->old_disks; }
EraCheckers& Invariants::eras() { return parts_->eras; }
EraRowsCheck& Invariants::era_rows() { return parts_->era_rows; }
ConflictCheck& Invariants::conflicts() { return parts_->conflicts; }
OwnWritesCheck& Invariants::own_writes() { return parts_->own_writes; }
LateWriteCheck& Invariants::late_writes() { return parts_->late_writes; }
Dates& Invariants::dates() { return parts_->dates; }
ExpiryCheck& Invariants::expiry() { return parts_->expiry; }
StepChecks& Invariants::steps() { return parts_->steps; }
UpgradeCheck& Invariants::upgrade() { return parts_->upgrade; }

Index Invariants::map_durable(NodeId id, GroupId group) const {
  if (!parts_->cluster.FindSlot(group)) return Index();
  return parts_->snapshots.Durable(parts_->At(id, group));
}

NodeId Invariants::latest_leader(GroupId group) const {
  const auto slot = parts_->cluster.FindSlot(group);
  return slot ? parts_->leaders.Latest(*slot) : NodeId();
}

}  // namespace quorate::sim
