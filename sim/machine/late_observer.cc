#include "sim/machine/late_observer.h"

#include <algorithm>
#include <span>

#include "absl/strings/str_cat.h"
#include "engine/late/table.h"
#include "sim/check/eras_show.h"
#include "sim/check/late_writes.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kClientOfLateWrites = 8'999;

// It begins and ends at this moment. No client can see what a later write of the same log entry replaces.
void RecordLateWrite(Shared& shared, GroupId group, const LateModel::Event& event,
                     const std::map<std::string, const KeyWrite*>& last) {
  const Version version{shared.serial.model(group)->StrongEraAt(event.index), event.index.value(),
                        0};
  KeyTxn txn;
  Completion completion{shared.events, shared.now(), OutcomeClass::kOk, {}, event.index, {}};
  completion.reply.revision = event.revision;
  for (const KeyWrite& write : event.changes) {
    if (last.at(write.key) != &write) continue;
    txn.writes.push_back(write);
    completion.reply.rows.push_back({write.key, write.value ? version : Version(), std::nullopt});
  }
  if (txn.writes.empty())
    completion = {shared.events, shared.now(), OutcomeClass::kInfo, {}, {}, {}};
  const OpId id = shared.recorder.Invoke(
      {shared.events, shared.now(), kClientOfLateWrites, group, std::move(txn), {}, {}});
  shared.recorder.Complete(id, std::move(completion));
}

std::string TellLateEvent(const LateModel::Event& event) {
  switch (event.kind) {
    case LateModel::Event::Kind::kLeftOut:
      return "ends without some members";
    case LateModel::Event::Kind::kAllowed:
      return "allows fallback";
    case LateModel::Event::Kind::kSettled:
      return "is no longer owed by " + NodeName(event.node);
    case LateModel::Event::Kind::kSkipped:
      return "loses unreadable entries up to " + Show(event.dot);
    case LateModel::Event::Kind::kDecided:
      break;
  }
  return absl::StrCat(
      "has its late ", Show(event.dot), " decided: ",
      event.changes.empty() ? "no change" : Render(Call(KeyTxn{.writes = event.changes})));
}

}  // namespace

void ReportLateEntries(Shared& shared, GroupId group, Index before) {
  const ReferenceModel* const model = shared.serial.model(group);
  if (model == nullptr || !model->late().HasEntryBetween(before, model->applied())) return;
  const std::vector<LateModel::Event>& all = model->late().events();
  const std::span events(std::ranges::upper_bound(all, before, {}, &LateModel::Event::index),
                         all.end());
  std::map<Index, std::map<std::string, const KeyWrite*>> last;
  for (const LateModel::Event& event : events) {
    for (const KeyWrite& write : event.changes) last[event.index][write.key] = &write;
  }
  for (const LateModel::Event& event : events) {
    if (!event.changes.empty()) RecordLateWrite(shared, group, event, last.at(event.index));
    if (shared.trace.textual())
      shared.trace.Say(absl::StrCat("at index ", event.index.value(), " of group ", group.value(),
                                    ", era ", event.era, " ", TellLateEvent(event)));
  }
  shared.operations.Add("late_applied",
                        model->late().now().applied - model->late().At(before).applied);
  shared.operations.Add("late_listed",
                        model->late().now().listed - model->late().At(before).listed);
  shared.Watch([&](Invariants& watch) { watch.late_writes().OnCommitted(group, *model); });
}

void ReportFallbackReply(Shared& shared, NodeId node, std::pair<GroupId, RequestKind> request,
                         const Outcome& outcome) {
  const ReferenceModel* const model = shared.serial.model(request.first);
  if (model == nullptr || outcome.kind != OutcomeKind::kDone) return;
  shared.Watch([&](Invariants& watch) {
    watch.late_writes().fallback().OnReply(node, request.first, request.second, outcome, *model);
  });
}

void ReportLateState(Shared& shared, std::pair<NodeId, GroupId> replica, const KvMeta& meta,
                     const std::map<std::string_view, std::string_view>* rows) {
  std::optional<LateModel::List> list;
  if (rows != nullptr) {
    LateModel::List& stored = list.emplace();
    for (const auto& [key, value] : *rows) {
      if (const std::optional<Conflict> record = DecodeLateRecord(key, value))
        stored[{record->loser.version, record->key}] = {record->key, record->value,
                                                        record->expiry_ms};
    }
  }
  shared.Watch([&](Invariants& watch) {
    watch.late_writes().OnState(replica.first, replica.second, meta.applied.index, meta.late, list);
  });
}

}  // namespace quorate::sim
