// The durability scan at the end of a run.
#include <algorithm>
#include <utility>

#include "engine/kv/txn.h"
#include "sim/check/conflicts.h"
#include "sim/check/late_writes.h"
#include "sim/check/leftovers.h"
#include "sim/client/key_operations.h"
#include "sim/machine/step_observer.h"
#include "sim/phases/phases.h"
#include "storage/keys.h"

namespace quorate::sim {

void Phases::Finish() {
  Scan();
  phase_ = Phase::kDone;
}

void Phases::EnterFinal() {
  Finish();
  if (shared_.verdicts.found() || shared_.config.has_programs()) return;
  std::vector<FinalChecks::Namespace> namespaces;
  for (const GroupId group : Groups()) {
    if (group == kSystemGroup) continue;
    FinalChecks::Namespace one{group, {}, IsWhole(group)};
    for (const NodeId node : ServingMembers(group)) {
      if (At(node).replica()->group(group)->configuration().IsVoter(node))
        one.voters.push_back(&At(node));
    }
    if (!one.voters.empty()) namespaces.push_back(std::move(one));
  }
  if (shared_.trace.textual()) shared_.trace.Say("the final checks begin");
  scenario_marks_ = shared_.marks.ByName();
  final_checks_.emplace(shared_, std::move(namespaces),
                        max_wait_ns_ > 0 ? max_wait_ns_ : convergence_ns_);
  phase_ = Phase::kFinal;
  PollAgain(0);
}

bool Phases::IsWhole(GroupId group) const {
  const auto is_healthy_or_gone = [&](const auto& machine) {
    const NodeId node = machine->id();
    if (InCore(node)) return !CannotKnow(group, node) || !shared_.members.MayBeMember(group, node);
    return !shared_.members.MayBeMember(group, node) &&
           !shared_.members.MayBeMember(kSystemGroup, node);
  };
  const auto is_spoiled = [&](NodeId node) {
    return shared_.invariants.eras().IsSpoiled(node, group);
  };
  return !shared_.invariants.HasDiverged(group) && std::ranges::none_of(core_, is_spoiled) &&
         std::ranges::all_of(machines_, is_healthy_or_gone);
}

void Phases::Scan() {
  for (const GroupId group : Groups()) {
    if (group == kSystemGroup) continue;
    for (const NodeId node : CoreMembers(group)) ScanMachine(At(node), group);
  }
  for (const NodeId node : core_) LookAtStores(At(node));
  shared_.Watch([&](Invariants& watch) { watch.eras().OnEnd(); });
  shared_.Watch([&](Invariants& watch) { watch.conflicts().OnEnd(); });
  shared_.Watch([&](Invariants& watch) { watch.late_writes().OnEnd(); });
  shared_.WatchConnections([](ConnectionCheck& check) { check.OnEnd(); });
}

void Phases::LookAtStores(const Machine& machine) {
  const auto& groups = machine.replica()->groups();
  // Only with who was put out (IsAtRest).
  if (std::ranges::any_of(groups,
                          [](const auto& one) { return one.second.incoming().has_value(); }))
    return;
  // Nobody tells him what became of a namespace.
  if (!shared_.members.IsSureMember(kSystemGroup, machine.id())) return;
  const SimDisk& disk = machine.disk();
  // No repair is due at a node that has left a namespace. That node keeps trying to build a later generation.
  KvImage map = disk.map.rows();
  for (const auto& one : groups) {
    const MapSpace state{one.first, one.second.log().start().generation};
    const bool is_due = shared_.members.IsSureMember(state.group, machine.id());
    if (is_due || one.second.state_fault() != StateFault::kLost) continue;
    erase_if(map, [&](const auto& row) {
      const MapSpace space = ParseMapSpace(row.first).value_or(state);
      return space.group == state.group && space.generation > state.generation;
    });
  }
  shared_.edges.OnStores(machine.id(), LeftOver(disk.log.rows(), map, [&](GroupId group) {
                           return shared_.catalogue.IsGone(group)
                                      ? std::nullopt
                                      : shared_.invariants.generation(machine.id(), group);
                         }));
}

// What each node owes on its own, whatever the others hold.
void Phases::ScanContents() {
  for (const std::unique_ptr<Machine>& machine : machines_) {
    const MemKv& map = machine->disk().map;
    if (!machine->serving() || map.failed() || machine->disk().FailsReads(StorePart::kMap) ||
        !map.corrupt_keys().empty())
      continue;
    for (const auto& one : machine->replica()->groups()) {
      const StateMachine* state = machine->host()->machine(one.first);
      if (state == nullptr) continue;
      const absl::StatusOr<Digest> content = state->RecomputeDigest();
      if (!map.corrupt_keys().empty()) break;  // spoiled while it was read: nothing heals this disk
      // An image brings back the damage that it had when it was taken.
      if (absl::IsDataLoss(content.status()) && machine->disk_faults().was_restored()) continue;
      shared_.edges.OnContentDigest(
          NodeName(machine->id()) + " group " + std::to_string(one.first.value()), content,
          state->digest());
    }
  }
}

// The whole state is read as a client would, and judged like any other read.
void Phases::ScanMachine(const Machine& machine, GroupId group) {
  const StateMachine* state = machine.host()->machine(group);
  if (state == nullptr) return;
  const std::string who = NodeName(machine.id()) + " group " + std::to_string(group.value());
  shared_.edges.OnContentDigest(who, state->RecomputeDigest(), state->digest());
  shared_.edges.OnState(who, {state->revision(), state->applied().index},
                        {shared_.serial.revision(group), shared_.serial.committed(group)});
  shared_.Watch([&](Invariants& watch) {
    watch.OnMachineSeen(machine.id(), group, state->applied(),
                        DigestWithoutStrayRows(shared_, machine.disk(), *state));
  });
  EdgeChecks::Counted read;
  const auto count = [&](const KvReply& page) {
    for (const ReplyRow& row : page.rows) {
      ++read.first;
      read.second += row.key.size() + row.value->size();
    }
    // What is over is not shown, and counts until it is removed.
    if (!page.continuation && state->next_expiry_ms() == 0)
      shared_.edges.OnSize(who, read, {state->size().rows, state->size().bytes});
  };
  std::string from;
  for (;;) {
    const Read range{.form = Read::Form::kRange, .key = from, .stale = true};
    const Payload query(service::BatchOf({}, DecodedTxn(TxnOf(range, true))));
    const absl::StatusOr<Payload> answer = state->Answer(query.bytes());
    const std::uint64_t date_ms = shared_.serial.date_ms(group);
    const std::optional<KvReply> encoded =
        shared_.edges.OnReply(answer.ok() ? *answer : Payload(), [&] { return who + ": a scan"; });
    std::vector<TxnResult> results;
    if (!encoded) return;
    const bool has_result = DecodeTxnResults(encoded->results, results) && results.size() == 1;
    REQUIRE(has_result);
    const KvReply reply = ReplyOf(range, results.front());
    count(reply);
    if (machine.replica()->era(group) != nullptr) {
      shared_.Watch([&](Invariants& watch) {
        watch.eras().OnShown(machine.id(), {group, state->mode().era}, query, *encoded,
                             state->merged(), date_ms);
      });
      if (!reply.continuation) return;
      from = *reply.continuation;
      continue;
    }
    Invocation invocation;
    invocation.event = shared_.events;
    invocation.ns = shared_.now();
    invocation.client = 9'000 + machine.id().value();
    invocation.group = group;
    invocation.call = range;
    const OpId id = shared_.recorder.Invoke(std::move(invocation));
    shared_.serial.OnInvoke(id, shared_.recorder.at(id));
    Completion completion;
    completion.event = shared_.events;
    completion.ns = shared_.now();
    completion.outcome = OutcomeClass::kOk;
    completion.reply = reply;
    completion.serial = state->applied().index;
    completion.node = machine.id();
    shared_.recorder.Complete(id, std::move(completion));
    shared_.serial.OnComplete(id, shared_.recorder.at(id));
    if (!reply.continuation) return;
    from = *reply.continuation;
  }
}

}  // namespace quorate::sim
