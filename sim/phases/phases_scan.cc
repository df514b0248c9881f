// The durability scan at the end of a run.
#include <algorithm>
#include <utility>

#include "engine/kv/v1/command.h"
#include "sim/check/leftovers.h"
#include "sim/machine/step_observer.h"
#include "sim/phases/phases.h"

namespace quorate::sim {

void Phases::Finish() {
  Scan();
  phase_ = Phase::kDone;
}

void Phases::Scan() {
  if (shared_.promise_broken) return ScanContents();
  for (const GroupId group : Groups()) {
    if (group == kSystemGroup) continue;
    for (const NodeId node : CoreMembers(group)) ScanMachine(At(node), group);
  }
  for (const NodeId node : core_) LookAtStores(At(node));
  shared_.Watch([&](Invariants& watch) { watch.eras().OnEnd(); });
  shared_.WatchConnections([](ConnectionCheck& check) { check.OnEnd(); });
}

void Phases::LookAtStores(const Machine& machine) {
  if (!shared_.config.checks.invariants) return;
  const auto& groups = machine.replica()->groups();
  // Only with who was put out (IsAtRest), or with a lost namespace, whose nodes keep trying to rebuild it.
  const auto fills_a_state = [this](const auto& one) {
    return one.second.incoming() || (shared_.lost_groups.contains(one.first) &&
                                     one.second.state_fault() == StateFault::kLost);
  };
  if (std::ranges::any_of(groups, fills_a_state)) return;
  // Nobody tells him what became of a namespace.
  if (!shared_.members.IsSureMember(kSystemGroup, machine.id())) return;
  const SimDisk& disk = machine.disk();
  shared_.edges.OnStores(
      machine.id(), LeftOver(disk.log.rows(), disk.map.rows(), [&](GroupId group) {
        return shared_.catalogue.IsGone(group) ? std::nullopt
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
    const Query query = Range{from, "", 0};
    const absl::StatusOr<Payload> answer = state->Answer(EncodeQuery(query));
    const std::uint64_t date_ms = shared_.serial.date_ms(group);
    const std::optional<KvReply> reply =
        shared_.edges.OnReply(answer.ok() ? *answer : Payload(), [&] { return who + ": a scan"; });
    if (!reply) return;
    count(*reply);
    if (machine.replica()->era(group) != nullptr) {
      shared_.Watch([&](Invariants& watch) {
        watch.eras().OnShown(machine.id(), {group, state->mode().era}, query, *reply,
                             state->merged(), date_ms);
      });
      if (!reply->continuation) return;
      from = *reply->continuation;
      continue;
    }
    Invocation invocation;
    invocation.event = shared_.events;
    invocation.ns = shared_.now();
    invocation.client = 9'000 + machine.id().value();
    invocation.group = group;
    invocation.call = Read{.form = Read::Form::kRange, .key = from, .stale = true};
    const OpId id = shared_.recorder.Invoke(std::move(invocation));
    shared_.serial.OnInvoke(id, shared_.recorder.at(id));
    Completion completion;
    completion.event = shared_.events;
    completion.ns = shared_.now();
    completion.outcome = OutcomeClass::kOk;
    completion.reply = *reply;
    completion.serial = state->applied().index;
    completion.node = machine.id();
    shared_.recorder.Complete(id, std::move(completion));
    shared_.serial.OnComplete(id, shared_.recorder.at(id));
    if (!reply->continuation) return;
    from = *reply->continuation;
  }
}

}  // namespace quorate::sim
