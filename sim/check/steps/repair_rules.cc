#include "sim/check/steps/repair_rules.h"

#include "engine/rows/meta.h"

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kRepairRules> kRepairRule;

// A frame may change the log after its request was answered.
void CheckRepairReply(const GroupStep& step, const RepairReply& reply) {
  const Raft& raft = step.raft;
  const LogPosition& wanted = reply.wanted;
  if (!step.traffic.records.empty() || raft.state_fault() != step.before.fault) return;
  bool has_held = wanted.era < raft.mode().era;
  bool is_in_state = has_held;
  if (wanted.origin == WriterId()) {
    const Index index(wanted.number);
    has_held = index <= raft.log().start().entry.index || raft.log().Holds({index, wanted.term});
    is_in_state = has_held && index <= std::max(raft.applied(), raft.log().start().entry.index);
    has_held |= !raft.recovery().is_trusted();  // it may have forgotten the entry
  } else if (step.era != nullptr && wanted.era == step.era->era()) {
    has_held = step.era->logs().have().Holds({wanted.origin, OriginSeq(wanted.number)});
    is_in_state = step.era->logs().merged().Holds({wanted.origin, OriginSeq(wanted.number)});
  }
  kRepairRule(step, reply.verdict != RepairVerdict::kAbsent || !has_held,
              "denies that it has ever held entry ", wanted.number);
  if (reply.verdict != RepairVerdict::kEntries)
    kRepairRule(step,
                (reply.verdict == RepairVerdict::kInState) ==
                    (is_in_state && raft.state_fault() == StateFault::kNone),
                "misreports whether its state has entry ", wanted.number);
}

void CheckLostStateKeepsLogs(const GroupStep& step) {
  if (step.before.fault != StateFault::kLost || !step.before.needs_state || step.installs_state())
    return;
  bool has_snapshot = step.before.has_incoming;
  step.Received<SnapshotChunk>([&](const SnapshotChunk&) { has_snapshot = true; });
  step.Recorded<DropOriginPrefix>([&](const DropOriginPrefix& drop) {
    kRepairRule(step, drop.skips && has_snapshot, "drops entries of origin ", drop.origin,
                " that its lost state may need");
  });
}

// The origin logs are merged between two batches, and a switch changes which.
void CheckReplayBatch(const GroupStep& step, const rebuild::Replay& replay) {
  kRepairRule(step, std::ranges::count(replay.entries, EntryKind::kCollect, &Entry::kind) <= 1,
              "replays a collection before the one before it is written");
  for (std::size_t i = 0; i + 1 < replay.entries.size(); ++i) {
    const EntryKind kind = replay.entries[i].kind;
    kRepairRule(step, kind != EntryKind::kSwitchMode && kind != EntryKind::kSwitchStep,
                "replays past a switch without merging the origin logs");
  }
}

}  // namespace

void RepairRules::OnStep(const GroupStep& step) {
  step.Sent<RepairReply>(
      [&](const Send&, const RepairReply& reply) { CheckRepairReply(step, reply); });
  step.Sent<RowsReply>([&](const Send&, const RowsReply& reply) {
    KvMeta meta;
    const bool has_diverged =
        step.raft.needs_state() && (step.raft.state_fault() == StateFault::kDiverged ||
                                    (step.era != nullptr && step.era->state().has_diverged()));
    kRepairRule(step, !has_diverged || !DecodeMeta(reply.bytes.bytes(), meta),
                "offers a diverged state for a rebuild");
  });
  CheckLostStateKeepsLogs(step);
  CheckGivingUp(step);
  CheckRebuild(step);
}

void RepairRules::CheckGivingUp(const GroupStep& step) {
  const Raft& raft = step.raft;
  step.Received<RepairReply>([&](const RepairReply& reply) {
    Replies& replies = replies_[{reply.wanted.era, reply.wanted.origin, reply.wanted.number}];
    Insert(replies.from, step.traffic.from);
    if (reply.verdict == RepairVerdict::kAbsent)
      replies.absent.emplace(step.traffic.from, reply.sender_term);
  });
  step.Recorded<TruncateSuffix>([&](const TruncateSuffix& truncation) {
    if (!step.before.leads || step.before.term != raft.term() ||
        step.before.configuration_index >= truncation.from)
      return;
    const Replies& replies = replies_[{0, WriterId(), truncation.from.value()}];
    const auto may_hold = [&](NodeId voter) {
      return !replies.absent.contains({voter, raft.term()});
    };
    const Configuration& members = raft.configuration();
    kRepairRule(step, members.joint() || !IsTrueOfMost(members.incoming, may_hold),
                "discards entry ", truncation.from, ", which a majority may hold");
  });
  if (!step.replica.log_repair().is_active()) return;
  for (const LogPosition& hole : step.replica.log_repair().HopelessHoles(raft.group())) {
    Replies& replies = replies_[{hole.era, hole.origin, hole.number}];
    if (std::exchange(replies.is_hopeless, true) || !step.traffic.records.empty()) continue;
    for (const NodeId member : raft.configuration().Members())
      kRepairRule(step, member == raft.self() || Contains(replies.from, member), "takes entry ",
                  hole.number, " for lost before n", member, " has replied");
    kRepairRule(
        step,
        raft.state_fault() != StateFault::kLost &&
            (hole.origin != WriterId() || step.before.leads || Index(hole.number) <= raft.commit()),
        "takes entry ", hole.number, " for lost, although a rebuild or the leader may settle it");
  }
}

void RepairRules::CheckRebuild(const GroupStep& step) {
  const Raft& raft = step.raft;
  const std::optional<Incoming>& incoming = raft.incoming();
  if (incoming && incoming->from == raft.self() &&
      std::exchange(rebuilt_, incoming->generation) != incoming->generation) {
    const auto* const done = step.InputAs<RebuildStepDone>();
    kRepairRule(step, done != nullptr && done->id == verification_ && done->ok && done->is_done,
                "installs a rebuilt state without reading it back");
    kRepairRule(step,
                !raft.leads() && raft.log().Holds(incoming->name.entry) &&
                    incoming->name.entry.index <= raft.log().durable(),
                "installs a rebuilt state as the leader, or beyond its durable log");
  }
  step.Emitted<RebuildStep>([&](const RebuildStep& work) {
    if (std::holds_alternative<rebuild::Verify>(work.operation)) verification_ = work.id;
    if (const auto* const replay = std::get_if<rebuild::Replay>(&work.operation))
      CheckReplayBatch(step, *replay);
    kRepairRule(step,
                std::holds_alternative<rebuild::ReadRows>(work.operation) ||
                    work.generation != raft.log().start().generation,
                "rebuilds over the state that it is to replace");
  });
}

}  // namespace quorate::sim
