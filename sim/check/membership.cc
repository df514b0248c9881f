#include "sim/check/membership.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"
#include "engine/replica.h"

namespace quorate::sim {

void MembershipCheck::OnStep(const Replica& replica, const Input& input, std::int64_t now_ns) {
  if (const auto* frame = std::get_if<FrameReceived>(&input))
    heard_at_[{replica.self(), frame->from}] = now_ns;
  if (std::holds_alternative<TransferLeadership>(input)) last_transfer_order_ns_ = now_ns;
  const Effects& effects = replica.last_effects();
  const auto* const persist = effects.empty() ? nullptr : std::get_if<Persist>(&effects.front());
  if (persist == nullptr) return;
  for (const LogRecord& record : persist->records) {
    const auto* const append = std::get_if<AppendEntries>(&record);
    const Raft* const raft = append == nullptr ? nullptr : replica.group(append->group);
    if (raft == nullptr || !raft->leads() || append->entries.empty()) continue;
    const Entry& entry = append->entries.front();  // a leader appends one at a time
    if (entry.kind == EntryKind::kConfiguration && entry.term == raft->term())
      CheckVoters(*raft, entry, append->first, now_ns);
  }
}

void MembershipCheck::CheckVoters(const Raft& leader, const Entry& entry, Index index,
                                  std::int64_t now_ns) {
  const absl::StatusOr<Configuration> next = DecodeConfiguration(entry.payload.bytes());
  if (!next.ok() || next->incoming == leader.ConfigurationAt(Before(index)).configuration.incoming)
    return;
  const auto heard = std::count_if(next->incoming.begin(), next->incoming.end(), [&](NodeId voter) {
    const auto at = heard_at_.find({leader.self(), voter});
    return voter == leader.self() || (at != heard_at_.end() && now_ns - at->second <= contact_ns_);
  });
  verdicts_.Expect(Check::kNewVotersAreHeard, 2 * heard > std::ssize(next->incoming), [&] {
    return absl::StrCat("n", leader.self().value(), " g", leader.group().value(),
                        " appends the configuration ", Render(*next),
                        ", but has lately heard from only ", heard, " of its voters");
  });
}

void MembershipCheck::OnBoot(NodeId node, const Recovered& recovered) {
  if (!recovered.is_removed) knows_since_.erase(node);
}

void MembershipCheck::OnOutcome(NodeId node, std::int64_t requested_ns, const Outcome& outcome) {
  if (outcome.refusal == Refusal::kRemoved) {
    const CatalogueModel& model = catalogue_.model();
    verdicts_.Expect(
        Check::kRemovedNodeRefuses, model.WasWanted(node) && !model.IsWanted(node),
        [&] { return absl::StrCat("n", node.value(), " claims to be removed, but is a member"); });
  }
  const auto knows = knows_since_.find(node);
  if (knows == knows_since_.end() || requested_ns <= knows->second) return;
  verdicts_.Expect(Check::kRemovedNodeRefuses, outcome.kind != OutcomeKind::kDone, [&] {
    return absl::StrCat("n", node.value(),
                        " serves a request, although it was removed and has reached a member");
  });
}

}  // namespace quorate::sim
