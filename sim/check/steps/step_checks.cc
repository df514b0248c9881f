#include "sim/check/steps/step_checks.h"

#include "absl/strings/str_cat.h"
#include "sim/check/group_view.h"
#include "sim/check/steps/collection_rules.h"
#include "sim/check/steps/drain_rules.h"
#include "sim/check/steps/eventual_rules.h"
#include "sim/check/steps/leadership_rules.h"
#include "sim/check/steps/proposal_rules.h"
#include "sim/check/steps/refusal_rules.h"
#include "sim/check/steps/repair_rules.h"
#include "sim/check/steps/restart_rules.h"
#include "sim/check/steps/seal_rules.h"
#include "sim/check/steps/snapshot_rules.h"
#include "sim/check/steps/work_rules.h"

namespace quorate::sim {
namespace {

struct ReplicaRules {
  Reporter reporter;
  std::optional<ReplicaBefore> before = {};
  StepTraffic traffic = {};  // its buffers are reused
  bool is_in_step = false;
  SnapshotRules snapshots = {};
  LeadershipRules leadership = {};
  ProposalRules proposals = {};
  RestartRules restarts = {};
  CollectionRules collection = {};
  EventualRules eventual = {};
  DrainRules drain = {};
  RepairRules repairs = {};
  WorkRules work = {};
  RefusalStreaks refusals = {};
};

ReplicaBefore SummaryOf(const Raft& raft) {
  return {.term = raft.term(),
          .leads = raft.leads(),
          .needs_state = raft.needs_state(),
          .replays = raft.replays(),
          .fault = raft.state_fault(),
          .generation = raft.log().start().generation,
          .has_incoming = raft.incoming().has_value(),
          .configuration_index = raft.configuration_index(),
          .applied = raft.applied(),
          .standing = StandingOf(raft.mode()),
          .phase = raft.mode().phase,
          .witness = raft.rows_of()};
}

// kEveryGroup: it names none.
GroupId GroupNamedBy(const auto& variant) {
  return std::visit(
      [](const auto& one) {
        if constexpr (requires { one.group; }) return one.group;
        return kEveryGroup;
      },
      variant);
}

// Sorts the steps of one process by group.
struct StepSplitter {
  ReplicaRules& RulesOf(GroupId group);
  StepTraffic& TrafficOf(GroupId group);
  void AddInput(const Replica& replica, const Input& input, MonoTime now);
  void AddFrame(const FrameReceived& frame);
  void AddEffect(const Effect& effect);

  Verdicts& verdicts;
  NodeId node;
  std::map<GroupId, ReplicaRules> replicas = {};
  std::map<RequestId, OpenRequest> requests = {};
  std::vector<std::pair<GroupId, ReplicaRules*>> in_step = {};
  NodeWorkRules work = {};
  // The last request that has outlasted a Wakeup after its deadline.
  RequestId overdue = {};
  OverdueTimer overdue_timer = {};
  // Before the step:
  bool had_cluster_time = false;
};

ReplicaRules& StepSplitter::RulesOf(GroupId group) {
  if (const auto found = replicas.find(group); found != replicas.end()) return found->second;
  const Reporter reporter(verdicts, absl::StrCat("n", node.value(), " g", group.value(), ": "));
  return replicas.emplace(group, ReplicaRules{reporter}).first->second;
}

StepTraffic& StepSplitter::TrafficOf(GroupId group) {
  ReplicaRules& rules = RulesOf(group);
  StepTraffic& traffic = rules.traffic;
  if (std::exchange(rules.is_in_step, true)) return traffic;
  in_step.emplace_back(group, &rules);
  traffic.from = NodeId();
  traffic.received.clear();
  traffic.heartbeats.clear();
  traffic.effects.clear();
  traffic.records.clear();
  traffic.requests.clear();
  traffic.replies.clear();
  return traffic;
}

void StepSplitter::AddInput(const Replica& replica, const Input& input, MonoTime now) {
  if (const auto* const frame = std::get_if<FrameReceived>(&input)) {
    if (frame->session == replica.peers().SessionOf(frame->from)) AddFrame(*frame);
  } else if (const auto* const batch = std::get_if<ClientRequests>(&input)) {
    for (const ClientRequest& request : batch->requests) {
      const Duration timeout =
          request.timeout == Duration() ? replica.options().request_timeout : request.timeout;
      OpenRequest& open = requests[request.id] = {request, now + timeout, had_cluster_time};
      if (const Raft* const raft = replica.group(request.group))
        open.generation = raft->log().start().generation;
      TrafficOf(request.group).requests.push_back(&open);
    }
  } else if (const auto* const link = std::get_if<LinkUp>(&input)) {
    if (link->session != replica.peers().SessionOf(link->peer)) return;
    for (auto& [group, rules] : replicas) {
      rules.eventual.OnLinkUp(link->peer);
      rules.work.OnLinkUp(link->peer);
    }
  } else if (const GroupId group = GroupNamedBy(input); group != kEveryGroup) {
    TrafficOf(group);
  }
}

void StepSplitter::AddFrame(const FrameReceived& frame) {
  for (const PeerMessage& message : frame.messages) {
    if (const auto* const heartbeat = std::get_if<Heartbeat>(&message.message)) {
      for (const HeartbeatItem& item : heartbeat->items)
        TrafficOf(item.group).heartbeats.push_back(&item);
    } else if (message.group != kEveryGroup) {
      TrafficOf(message.group).received.push_back(&message.message);
    }
  }
  for (const auto& [group, rules] : in_step) rules->traffic.from = frame.from;
}

void StepSplitter::AddEffect(const Effect& effect) {
  if (const auto* const persist = std::get_if<Persist>(&effect)) {
    for (const LogRecord& record : persist->records)
      TrafficOf(GroupNamedBy(record)).records.push_back(&record);
  } else if (const auto* const reply = std::get_if<Reply>(&effect)) {
    if (const auto open = requests.find(reply->request); open != requests.end())
      TrafficOf(open->second.request.group).replies.emplace_back(&open->second, reply);
  } else if (const auto* const send = std::get_if<Send>(&effect)) {
    if (send->message.group == kEveryGroup) return;
    TrafficOf(send->message.group).effects.push_back(&effect);
    const auto* const forward = std::get_if<Forward>(&send->message.message);
    if (forward == nullptr) return;
    for (const ForwardedRequest& request : forward->requests) {
      if (requests.contains(request.id)) requests.at(request.id).was_forwarded = true;
    }
  } else {
    TrafficOf(GroupNamedBy(effect)).effects.push_back(&effect);
  }
}

// After the rules of each group.
void FinishSplitStep(StepSplitter& process, const Replica& replica, const Effects& effects) {
  process.in_step.clear();
  process.had_cluster_time = replica.clock().verified();
  for (const Effect& effect : effects) {
    if (const auto* const reply = std::get_if<Reply>(&effect))
      process.requests.erase(reply->request);
    if (!std::holds_alternative<FlushMap>(effect)) continue;
    for (const auto& [group, raft] : replica.groups())
      process.RulesOf(group).restarts.OnFlushStarted(raft, replica.era(group));
  }
}

// After a Wakeup.
void CheckDeadline(StepSplitter& process, const Replica& replica, MonoTime now) {
  const OpenRequest& oldest = process.requests.begin()->second;
  bool is_in_time = now < oldest.deadline;
  if (!is_in_time) {
    if (std::exchange(process.overdue, oldest.request.id) != oldest.request.id)
      process.overdue_timer = {};
    is_in_time = process.overdue_timer.MayWait(replica, now);
  }
  process.RulesOf(oldest.request.group)
      .reporter.Expect(Check::kRefusalRules, is_in_time, "keeps request ", oldest.request.id,
                       " past its deadline");
}

}  // namespace

struct StepChecks::State {
  Verdicts& verdicts;
  const EraRecord& eras;
  std::map<NodeId, StepSplitter> processes = {};
  std::map<EraId, CollectionLedger> ledgers = {};
};

StepChecks::StepChecks(Verdicts& verdicts, const EraRecord& eras)
    : state_(std::make_unique<State>(State{verdicts, eras})) {}
StepChecks::~StepChecks() = default;

void StepChecks::OnBoot(const Recovered& recovered) {
  const NodeId node = recovered.identity.node;
  state_->processes.erase(node);
  StepSplitter& process =
      state_->processes.emplace(node, StepSplitter{state_->verdicts, node}).first->second;
  for (const RecoveredGroup& group : recovered.groups) {
    ReplicaRules& rules = process.RulesOf(group.group);
    rules.restarts.OnRecovered(group);
    rules.eventual.OnRecovered(group);
    rules.drain.OnRecovered(group);
  }
}

RefusalStreaks StepChecks::RefusalsOf(NodeId node, GroupId group) const {
  const auto process = state_->processes.find(node);
  if (process == state_->processes.end()) return {};
  const auto rules = process->second.replicas.find(group);
  return rules == process->second.replicas.end() ? RefusalStreaks() : rules->second.refusals;
}

void StepChecks::OnStep(const Replica& replica, const Input& input, const Effects& effects,
                        Now now) {
  StepSplitter& process = state_->processes.at(replica.self());
  process.AddInput(replica, input, now.mono);
  for (const Effect& effect : effects) process.AddEffect(effect);
  for (const GroupId group : replica.touched()) process.TrafficOf(group);
  for (const auto& [group, rules] : process.in_step) {
    rules->is_in_step = false;
    const Raft* const raft = replica.group(group);
    if (raft == nullptr) continue;
    const ReplicaBefore after = SummaryOf(*raft);
    const ReplicaBefore before = std::exchange(rules->before, after).value_or(after);
    const bool is_eventual = raft->mode().mode == Mode::kEventual;
    const GroupStep step{rules->reporter,
                         state_->eras,
                         replica,
                         *raft,
                         is_eventual ? replica.era(group) : nullptr,
                         before,
                         input,
                         rules->traffic,
                         now};
    rules->snapshots.OnStep(step);
    rules->leadership.OnStep(step);
    rules->proposals.OnStep(step);
    rules->restarts.OnStep(step);
    rules->collection.OnStep(step, state_->ledgers);
    rules->eventual.OnStep(step);
    CheckSealRules(step);
    rules->drain.OnStep(step);
    rules->repairs.OnStep(step);
    rules->work.OnStep(step);
    rules->refusals.OnStep(step);
    CheckRefusals(step);
  }
  process.work.OnStep(process.RulesOf(kSystemGroup).reporter, input, effects);
  FinishSplitStep(process, replica, effects);
  if (process.requests.empty() || !std::holds_alternative<Wakeup>(input)) return;
  CheckDeadline(process, replica, now.mono);
}

}  // namespace quorate::sim
