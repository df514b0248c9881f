#include "sim/faults/outcomes.h"

#include <algorithm>
#include <utility>

#include "engine/base/match.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::int64_t kOutcomeLookNs = 1'000'000;
constexpr const char* kNoReply = "no reply came, so it may or may not have been applied";

bool IsOperation(const Action& action, ScheduledOp op) {
  const auto* const operation = std::get_if<OperationAction>(&action);
  return operation != nullptr && operation->op == op;
}

bool MovesLeaders(const Action& action) {
  return std::holds_alternative<TransferAction>(action) ||
         IsOperation(action, ScheduledOp::kHandOver);
}

bool IsCommand(const Action& action) {
  return MovesLeaders(action) || std::holds_alternative<ChangeMembersAction>(action) ||
         std::holds_alternative<OperationAction>(action);
}

const char* WhyNotBegun(const ActionOutcomes::Started& started) {
  const Action& action = started.entry.action;
  if (!started.node) return "there was no leader";
  if (std::holds_alternative<HealAction>(action)) return "there was no partition to heal";
  if (std::holds_alternative<RestartAction>(action))
    return "its node was running, or had lost its disk";
  if (std::holds_alternative<PauseAction>(action) || std::holds_alternative<CrashAction>(action))
    return "its node was down";
  if (std::holds_alternative<ChangeMembersAction>(action))
    return "its node was down or paused, or lacked the namespace";
  return "it found nothing to affect";
}

const char* RefusalOf(CatalogueStatus status) {
  using enum CatalogueStatus;
  if (status == kCreated || status == kDropped || status == kMembersChanged ||
      status == kCalendarSet)
    return "";
  if (status == kExists || status == kOtherMode) return "the namespace existed already";
  if (status == kNotFound) return "the namespace did not exist";
  if (status == kLimit) return "the cluster had its maximum of namespaces or members";
  if (status == kUsedNumber) return "the node to add had been a member before";
  if (status == kNoSuchMember) return "the node to remove was not a member";
  if (status == kLastMember) return "the node to remove was the last member";
  return "the catalogue refused it";
}

const char* RefusalOf(LateStatus status) {
  using enum LateStatus;
  if (status == kDone) return "";
  if (status == kNotStrong) return "the namespace was not strong";
  if (status == kHasHistory) return "the namespace had a history";
  return status == kFull ? "the list of late writes was full" : "another change came first";
}

const char* RefusalOf(FallbackObstacle obstacle) {
  using enum FallbackObstacle;
  if (obstacle == kNone) return "";
  if (obstacle == kNotStrong) return "the namespace was not strong";
  if (obstacle == kNotAllowed) return "the namespace did not allow fallback";
  return obstacle == kHasLeader ? "its node had a leader" : "its node could not start fallback";
}

// Empty if the request was accepted. Requires: its outcome is known.
std::string RefusalOf(const service::Result& result) {
  if (!result.is_done()) return Cat("its node refused it (", ReasonOf(result), ")");
  return std::visit(
      Match{
          [](const TxnResult& txn) -> std::string {
            if (txn.status == ReplyStatus::kOk || txn.status == ReplyStatus::kNotFound) return "";
            return Cat("the namespace refused it (", NameOf(txn.status), ")");
          },
          [](const CatalogueReply& reply) -> std::string { return RefusalOf(reply.status); },
          [](const LateReply& reply) -> std::string { return RefusalOf(reply.status); },
          [](FallbackObstacle obstacle) -> std::string { return RefusalOf(obstacle); },
          [](const SwitchReply& reply) -> std::string {
            return reply.status == SwitchStatus::kOtherEpoch ? "another switch came first"
                                                             : RefusalText(reply.status);
          },
          [](const QuotaReply& reply) -> std::string {
            return reply.set ? "" : "another change came first";
          },
          [](const service::Replicas&) { return std::string(); },
          [](const Inspection&) { return std::string(); },
          [](const ConflictReport&) { return std::string(); },
          [](std::monostate) { return std::string(); },
      },
      result.body);
}

bool IsKnown(const service::Result* reply) {
  return reply != nullptr && reply->outcome.kind != OutcomeKind::kUnknown;
}

}  // namespace

ActionOutcomes::ActionOutcomes(Shared& shared, const Machines& machines, const Clients& clients)
    : shared_(shared), machines_(machines), clients_(clients) {
  for (const ScheduleEntry& entry : shared.config.schedule) {
    Store(entry, std::holds_alternative<OnMark>(entry.when)
                     ? "its mark was not reached in the chaos phase"
                     : kNeverDue);
  }
}

ActionOutcomes::Started ActionOutcomes::Before(const ScheduleEntry& entry,
                                               std::optional<NodeId> node) const {
  Started action{.entry = entry, .node = node, .at_ns = shared_.now()};
  if (!node || !IsCommand(entry.action)) return action;
  std::visit(
      [&](const auto& one) {
        if constexpr (requires { one.name_space; }) action.group = clients_.GroupOf(one.name_space);
      },
      entry.action);
  if (!action.group) return action;
  action.mode = ModeOf(*action.group);
  const Machine& machine = *machines_[shared_.EndpointOf(*node)];
  if (MovesLeaders(entry.action)) {
    const auto* const transfer = std::get_if<TransferAction>(&entry.action);
    if (machine.serving()) {
      for (const auto& [group, raft] : machine.replica()->groups()) {
        if (raft.leads() && (transfer == nullptr || group == action.group))
          action.led[group] = raft.term();
      }
    }
    if (action.led.empty()) action.needless = "its node led nothing";
    if (transfer != nullptr && transfer->target == *node)
      action.needless = "its target was the leader already";
  } else if (const auto* const change = std::get_if<ChangeMembersAction>(&entry.action)) {
    const Raft* const raft = machine.serving() ? machine.replica()->group(*action.group) : nullptr;
    action.epoch = change->epoch.value_or(raft == nullptr ? 0 : raft->configuration().epoch);
    if (CommittedMembersOf(*action.group).epoch > action.epoch)
      action.needless = "the configuration that it was to replace had been replaced already";
  } else if (const auto& operation = std::get<OperationAction>(entry.action);
             operation.changes_members()) {
    const CatalogueModel& model = shared_.catalogue.model();
    const ChangeMembers& members = operation.members;
    const bool adds = members.add != NodeId() && !model.IsWanted(members.add);
    const bool removes =
        members.remove != NodeId() &&
        (model.IsWanted(members.remove) || (members.lost && !model.IsLost(members.remove)));
    if (!adds && !removes) action.needless = "the cluster had these members already";
  }
  return action;
}

void ActionOutcomes::After(Started action, const ActiveFault& fault, bool has_begun) {
  const ScheduleEntry& entry = action.entry;
  const char* const why_not = fault.no_effect != nullptr ? fault.no_effect
                              : has_begun                ? action.needless
                                                         : WhyNotBegun(action);
  if (why_not != nullptr)
    return Record(entry, {false, why_not}, has_begun ? "outcome" : "scheduled");
  if (!IsCommand(entry.action)) return Record(entry, {true, ""}, nullptr);
  action.client = fault.client;
  open_.push_back(std::move(action));
}

void ActionOutcomes::OnHeld(const ScheduleEntry& entry) {
  Store(entry, "the namespaces were not ready before time.horizon");
  if (shared_.trace.textual())
    shared_.trace.Say(Cat("outcome ", NameOf(entry.action), " waits for the namespaces"));
}

void ActionOutcomes::AfterEvent() {
  if (open_.empty() || shared_.now() < next_look_ns_) return;
  next_look_ns_ = shared_.now() + kOutcomeLookNs;
  Look(Wait::kMore);
}

void ActionOutcomes::Conclude() {
  Look(Wait::kOver);
  for (const ScheduleEntry& entry : shared_.config.schedule) {
    if (!entry.position || has_started_[*entry.position]) continue;
    Record(entry, {false, by_position_[*entry.position]}, "outcome");
  }
}

void ActionOutcomes::Look(Wait wait) {
  std::erase_if(open_, [&](const Started& action) {
    const std::optional<Finding> finding = Judge(action, wait);
    if (finding) Record(action.entry, *finding, "outcome");
    return finding.has_value();
  });
}

std::optional<ActionOutcomes::Finding> ActionOutcomes::Judge(const Started& action,
                                                             Wait wait) const {
  const Action& what = action.entry.action;
  if (MovesLeaders(what)) return JudgeTransfer(action, wait);
  if (std::holds_alternative<ChangeMembersAction>(what)) return JudgeConfiguration(action, wait);
  const service::Result* const reply = clients_.ReplyTo(action.client.value());
  if (IsKnown(reply)) {
    if (std::string refusal = RefusalOf(*reply); !refusal.empty())
      return Finding{false, std::move(refusal)};
  } else if (!IsOverdue(action, wait)) {
    return std::nullopt;
  }
  return IsOperation(what, ScheduledOp::kSwitchMode) ? JudgeSwitch(action, wait)
                                                     : JudgeRequest(action, wait);
}

bool ActionOutcomes::IsOverdue(const Started& action, Wait wait) const {
  const RunConfig& config = shared_.config;
  return wait == Wait::kOver ||
         shared_.now() > action.at_ns + std::max(config.workload.timeout_ns,
                                                 config.cluster.options.request_timeout.ns);
}

std::optional<ActionOutcomes::Finding> ActionOutcomes::JudgeTransfer(const Started& action,
                                                                     Wait wait) const {
  const auto* const transfer = std::get_if<TransferAction>(&action.entry.action);
  const NodeId target = transfer == nullptr ? NodeId() : transfer->target;
  for (const auto& machine : machines_) {
    if (machine->id() == action.node || (target != NodeId() && machine->id() != target)) continue;
    for (const auto& [group, term] : action.led) {
      if (machine->Leads(group) && machine->replica()->group(group)->term() > term)
        return Finding{true, Cat(NodeName(machine->id()), " leads")};
    }
  }
  // A leader aborts a transfer after one election timeout, and the target needs another to win.
  const std::int64_t limit_ns = 2 * shared_.config.cluster.options.election_timeout_max.ns;
  if (wait == Wait::kMore && shared_.now() <= action.at_ns + limit_ns) return std::nullopt;
  return Finding{false, target == NodeId() ? "no other node became the leader"
                                           : "its target did not become the leader"};
}

std::optional<ActionOutcomes::Finding> ActionOutcomes::JudgeConfiguration(const Started& action,
                                                                          Wait wait) const {
  const auto& change = std::get<ChangeMembersAction>(action.entry.action);
  const Configuration now = CommittedMembersOf(action.group.value());
  if (now.epoch <= action.epoch && wait == Wait::kMore) return std::nullopt;
  const auto votes = [&](NodeId node) { return Contains(now.incoming, node); };
  const auto learns = [&](NodeId node) {
    return Contains(now.learners, node) || Contains(now.learners_next, node);
  };
  const bool leaves = change.voters.empty() && change.learners.empty() && change.removed.empty();
  if (now.epoch > action.epoch && std::ranges::all_of(change.voters, votes) &&
      std::ranges::all_of(change.learners, learns) && std::ranges::none_of(change.removed, votes) &&
      std::ranges::none_of(change.removed, learns) && !(leaves && now.joint()))
    return Finding{true, Cat("the members are ", Render(now))};
  return Finding{false, "the leader refused the change, or could not commit it"};
}

// Requires: it was accepted, or no reply says what became of it.
std::optional<ActionOutcomes::Finding> ActionOutcomes::JudgeSwitch(const Started& action,
                                                                   Wait wait) const {
  const auto& operation = std::get<OperationAction>(action.entry.action);
  const service::Result* const result = clients_.ReplyTo(action.client.value());
  const auto* const reply = IsKnown(result) ? std::get_if<SwitchReply>(&result->body) : nullptr;
  ModeState now = ModeOf(action.group.value());
  if (reply != nullptr && reply->now.epoch > now.epoch) now = reply->now;
  const std::string name = Cat("namespace ", operation.name_space);
  // Eras alternate, so one of the next two has the mode.
  const std::uint32_t era = action.mode.era + (operation.mode == action.mode.mode ? 2 : 1);
  if (now.era >= era) return Finding{true, Cat(name, " is ", NameOf(ModeOfEra(now, era)))};
  if (reply != nullptr && reply->status == SwitchStatus::kSwitched) {
    if (action.mode.phase != Phase::kSteady && reply->now.given_up == GivenUp::kByOrder)
      return Finding{true, Cat("the running switch of ", name, " is aborted")};
    return Finding{false, Cat(name, " was ", NameOf(reply->now.mode), " already")};
  }
  if (now.phase != Phase::kSteady) {
    if (wait == Wait::kMore) return std::nullopt;
    return Finding{false, "the switch had not finished when the run ended"};
  }
  if (reply == nullptr) return Finding{false, "no reply came, and the mode did not change"};
  return Finding{false, Cat("the switch was aborted (", NameOf(now.given_up), ")"),
                 now.blocked_by == NodeId() ? "" : Cat(", because of ", NodeName(now.blocked_by))};
}

// Requires: as for a switch.
std::optional<ActionOutcomes::Finding> ActionOutcomes::JudgeRequest(const Started& action,
                                                                    Wait wait) const {
  const auto& operation = std::get<OperationAction>(action.entry.action);
  const bool is_accepted = IsKnown(clients_.ReplyTo(action.client.value()));
  if (!operation.changes_members()) return Finding{is_accepted, is_accepted ? "" : kNoReply};
  const Configuration now = CommittedMembersOf(kSystemGroup);
  const ChangeMembers& members = operation.members;
  if (!now.incoming.empty() && !now.joint() && !now.IsMember(members.remove) &&
      (members.add == NodeId() || now.IsVoter(members.add)))
    return Finding{true, Cat("the members are ", Render(now))};
  if (wait == Wait::kMore) return std::nullopt;
  return Finding{false, is_accepted ? "the change had not finished when the run ended"
                                    : "no reply came, and the members did not change"};
}

std::vector<const Raft*> ActionOutcomes::ReplicasOf(GroupId group) const {
  std::vector<const Raft*> replicas;
  for (const auto& machine : machines_) {
    const Raft* const raft = machine->serving() ? machine->replica()->group(group) : nullptr;
    if (raft != nullptr) replicas.push_back(raft);
  }
  return replicas;
}

ModeState ActionOutcomes::ModeOf(GroupId group) const {
  const ModeState* latest = nullptr;
  for (const Raft* const raft : ReplicasOf(group)) {
    if (latest == nullptr || raft->mode().epoch > latest->epoch) latest = &raft->mode();
  }
  return latest == nullptr ? ModeState() : *latest;
}

Configuration ActionOutcomes::CommittedMembersOf(GroupId group) const {
  Configuration latest;
  for (const Raft* const raft : ReplicasOf(group)) {
    if (raft->configuration_index() <= raft->commit() &&
        (latest.incoming.empty() || raft->configuration().epoch > latest.epoch))
      latest = raft->configuration();
  }
  return latest;
}

// `trace_word`: nullptr for no line.
void ActionOutcomes::Record(const ScheduleEntry& entry, const Finding& finding,
                            const char* trace_word) {
  const std::string_view name = NameOf(entry.action);
  if (finding.took_effect) shared_.injected.Add(Cat("scheduled.", name));
  Store(entry, finding.took_effect ? kTookEffect : finding.text);
  if (entry.position) has_started_[*entry.position] = true;
  if (trace_word == nullptr || !shared_.trace.textual()) return;
  shared_.trace.Say(Cat(trace_word, " ", name, " ",
                        finding.took_effect ? kTookEffect : "had no effect",
                        finding.text.empty() ? "" : ": ", finding.text, finding.detail));
}

// An entry for a zone stands for several actions, of which one has to take effect.
void ActionOutcomes::Store(const ScheduleEntry& entry, std::string_view outcome) {
  if (!entry.position) return;
  by_position_.resize(std::max(by_position_.size(), *entry.position + 1));
  has_started_.resize(by_position_.size());
  if (by_position_[*entry.position] != kTookEffect) by_position_[*entry.position] = outcome;
}

}  // namespace quorate::sim
