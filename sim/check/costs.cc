#include "sim/check/costs.h"

#include <variant>

#include "absl/strings/str_cat.h"

namespace quorate::sim {
namespace {

template <class... Kinds>
bool IsAnyOf(const auto& value) {
  return (std::holds_alternative<Kinds>(value) || ...);
}

}  // namespace

void CostCheck::OnStep(std::int64_t now_ns, const Input& input, const Effects& effects) {
  if (budget_ == Costs::Unlimited() || now_ns < horizon_ns_ / 2 || now_ns >= horizon_ns_) return;
  if (IsAnyOf<Wakeup>(input)) Add(&Costs::wakeups, "wakeups");
  for (const Effect& effect : effects) Count(effect);
}

void CostCheck::Count(const Effect& effect) {
  if (const auto* const send = std::get_if<Send>(&effect)) {
    const Message& message = send->message.message;
    if (const auto* const gossip = std::get_if<EraGossip>(&message)) {
      if (IsAnyOf<EraHave>(gossip->message)) return Add(&Costs::reports, "reports");
      return Add(&Costs::eventual_messages, "eventual_messages");
    }
    if (IsAnyOf<ClockNotice, VersionNotice, DiskNotice, DigestReport, RemovalNotice>(message))
      return Add(&Costs::notices, "notices");
    return Add(&Costs::raft_messages, "raft_messages");
  }
  if (const auto* const persist = std::get_if<Persist>(&effect)) {
    for (const LogRecord& record : persist->records) {
      if (const auto* const append = std::get_if<AppendEntries>(&record)) {
        Add(&Costs::raft_entries, "raft_entries", append->entries.size());
      } else if (const auto* const writes = std::get_if<AppendOrigin>(&record)) {
        Add(&Costs::eventual_entries, "eventual_entries", writes->entries.size());
      } else {
        Add(&Costs::other_records, "other_records");
      }
    }
  }
  if (IsAnyOf<FlushMap>(effect)) Add(&Costs::flushes, "flushes");
  if (IsAnyOf<ReadLog, ReadOrigin, ReadChunk, RunQuery, FindWaste>(effect))
    Add(&Costs::reads, "reads");
}

void CostCheck::Add(std::int64_t Costs::*kind, const char* name, std::size_t count) {
  spent_.*kind += static_cast<std::int64_t>(count);
  const std::int64_t budget = budget_.*kind;
  if (budget == Costs::kUnlimited) return;
  verdicts_.Expect(Check::kCosts, spent_.*kind <= budget, [&] {
    return absl::StrCat("the cluster exceeds checks.costs.", name, ", which is ", budget);
  });
}

}  // namespace quorate::sim
