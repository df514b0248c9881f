#include "sim/phases/final_scan.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "engine/kv/txn.h"
#include "engine/service/context.h"
#include "sim/check/conflicts.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/invariants/ghost_cluster.h"
#include "sim/check/late_writes.h"
#include "sim/check/leftovers.h"
#include "sim/client/key_operations.h"
#include "sim/machine/step_observer.h"
#include "storage/keys.h"

namespace quorate::sim {

void FinalScan::ScanCore() {
  for (const GroupId group : core_.Groups()) {
    if (group == kSystemGroup) continue;
    for (const NodeId node : core_.Members(group)) ScanState(core_.At(node), group);
  }
  for (const NodeId node : core_.nodes()) ScanStores(core_.At(node));
  shared_.Watch([&](Invariants& watch) { watch.eras().acknowledgements.CheckNoneIsLost(); });
  shared_.Watch([&](Invariants& watch) { watch.conflicts().OnEnd(); });
  shared_.Watch([&](Invariants& watch) { watch.late_writes().OnEnd(); });
  shared_.WatchConnections([](ConnectionCheck& check) { check.OnEnd(); });
}

void FinalScan::ScanDigests() {
  for (const std::unique_ptr<Machine>& machine : machines_) {
    const MemKv& map = machine->disk().map;
    if (!machine->serving() || map.failed() || machine->disk().FailsReads(StorePart::kMap) ||
        !map.corrupt_keys().empty())
      continue;
    for (const auto& one : machine->replica()->groups()) {
      const StateMachine* state = machine->host()->machine(one.first);
      if (state == nullptr) continue;
      const absl::StatusOr<Digest> content = state->RecomputeDigest();
      // A fault has corrupted the store during the read, and nothing heals this disk.
      if (!map.corrupt_keys().empty()) break;
      // An image brings back the damage that it had when it was taken.
      if (absl::IsDataLoss(content.status()) && machine->disk_faults().was_restored()) continue;
      shared_.edges.OnContentDigest(
          NodeName(machine->id()) + " group " + std::to_string(one.first.value()), content,
          state->digest());
    }
  }
}

std::vector<FinalChecks::Namespace> FinalScan::Namespaces() {
  std::vector<FinalChecks::Namespace> namespaces;
  for (const GroupId group : core_.Groups()) {
    if (group == kSystemGroup) continue;
    FinalChecks::Namespace one{group, {}, IsWhole(group)};
    for (const NodeId node : core_.ServingMembers(group)) {
      if (core_.At(node).replica()->group(group)->configuration().IsVoter(node))
        one.voters.push_back(&core_.At(node));
    }
    if (!one.voters.empty()) namespaces.push_back(std::move(one));
  }
  return namespaces;
}

void FinalScan::ScanState(const Machine& machine, GroupId group) {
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
    // Reads omit expired rows, but the size includes them until they are removed.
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
        watch.eras().clients.OnScanned(machine.id(), {group, state->mode().era}, query, *encoded,
                                       state->merged(), date_ms);
      });
    } else {
      RecordRead(machine.id(), group, range, reply, state->applied().index);
    }
    if (!reply.continuation) return;
    from = *reply.continuation;
  }
}

// Adds one page of a strong state to the history.
void FinalScan::RecordRead(NodeId node, GroupId group, const Read& range, const KvReply& reply,
                           Index applied) {
  Invocation invocation;
  invocation.event = shared_.events;
  invocation.ns = shared_.now();
  invocation.client = 9'000 + node.value();
  invocation.group = group;
  invocation.call = range;
  const OpId id = shared_.recorder.Invoke(std::move(invocation));
  shared_.serial.OnInvoke(id, shared_.recorder.at(id));
  Completion completion;
  completion.event = shared_.events;
  completion.ns = shared_.now();
  completion.outcome = OutcomeClass::kOk;
  completion.reply = reply;
  completion.serial = applied;
  completion.node = node;
  shared_.recorder.Complete(id, std::move(completion));
  shared_.serial.OnComplete(id, shared_.recorder.at(id));
}

void FinalScan::ScanStores(const Machine& machine) {
  const auto& groups = machine.replica()->groups();
  // After convergence, only a removed member can still have an unfinished snapshot.
  if (std::ranges::any_of(groups,
                          [](const auto& one) { return one.second.incoming().has_value(); }))
    return;
  // A node that was removed from the cluster never learns that a namespace was dropped.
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
                                      : shared_.invariants.cluster().WrittenGeneration(machine.id(),
                                                                                       group);
                         }));
}

// Whether all members are healed, and no fault has made one diverge.
bool FinalScan::IsWhole(GroupId group) const {
  const auto is_healthy_or_gone = [&](const auto& machine) {
    const NodeId node = machine->id();
    if (core_.Has(node))
      return !core_.CannotKnow(group, node) || !shared_.members.MayBeMember(group, node);
    return !shared_.members.MayBeMember(group, node) &&
           !shared_.members.MayBeMember(kSystemGroup, node);
  };
  const auto is_spoiled = [&](NodeId node) {
    return shared_.invariants.eras().record.planted.MayBeAt(node, group);
  };
  return !shared_.invariants.diverged().contains(group) &&
         std::ranges::none_of(core_.nodes(), is_spoiled) &&
         std::ranges::all_of(machines_, is_healthy_or_gone);
}

}  // namespace quorate::sim
