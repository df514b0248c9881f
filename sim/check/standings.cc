#include "sim/check/standings.h"

#include <optional>

#include "absl/strings/str_cat.h"
#include "engine/inspection.h"
#include "engine/mode/switch.h"

namespace quorate::sim {
namespace {

std::string Show(const Standing& standing) {
  return absl::StrCat(NameOf(standing.mode), " in era ", standing.era, ", epoch ", standing.epoch);
}

}  // namespace

void Standings::OnRequest(NodeId node, const ClientRequest& request) {
  if (request.group == kSystemGroup) return;
  asked_[node].insert_or_assign(request.id,
                                Asked{.group = request.group,
                                      .mode = request.require_mode,
                                      .epoch = request.min_epoch,
                                      .switches = request.kind == RequestKind::kSwitchMode,
                                      .inspects = request.kind == RequestKind::kInspect});
}

void Standings::OnWiped(NodeId node) {
  std::erase_if(told_, [&](const auto& told) { return told.first.first == node; });
}

void Standings::OnEpoch(NodeId node, GroupId group, const Standing& standing) {
  const auto known = epochs_.emplace(std::pair(group, standing.epoch), standing).first;
  verdicts_.Expect(Check::kOneModeAnEra, known->second == standing, [&] {
    return absl::StrCat("n", node.value(), "/g", group.value(), " reports that it is ",
                        Show(standing), ", but another report was ", Show(known->second));
  });
}

// An inspection has no effect, so its outcome is never unknown. The exception is a node that stops while the reply waits for
// a write: it reports every such reply as unknown, with no content.
void Standings::OnInspection(NodeId node, GroupId group, const Outcome& outcome) {
  const std::optional<Inspection> seen = DecodeInspection(outcome.result.bytes());
  const bool answered = outcome.kind == OutcomeKind::kDone && seen;
  const bool withheld = outcome.kind == OutcomeKind::kUnknown &&
                        outcome.refusal == Refusal::kStopped && outcome.result.empty() &&
                        !outcome.standing;
  const bool refused = outcome.kind == OutcomeKind::kNotApplied;
  verdicts_.Expect(Check::kOneModeAnEra, answered || refused || withheld, [&] {
    return absl::StrCat("n", node.value(), "/g", group.value(),
                        " returned an invalid namespace status");
  });
  if (withheld) withheld_.insert(node);
  if (!answered) return;
  OnEpoch(node, group, StandingOf(seen->outlook.now));
}

void Standings::OnStillRunning(NodeId node) {
  if (withheld_.erase(node) == 0) return;
  verdicts_.Expect(Check::kOneModeAnEra, false, [&] {
    return absl::StrCat("n", node.value(),
                        " withholds an inspection as stopped, but keeps running");
  });
}

void Standings::OnReply(NodeId node, RequestId request, const Outcome& outcome) {
  const auto of_node = asked_.find(node);
  if (of_node == asked_.end()) return;
  const auto found = of_node->second.find(request);
  if (found == of_node->second.end()) return;
  const Asked asked = found->second;
  of_node->second.erase(found);
  const bool done = outcome.kind == OutcomeKind::kDone;
  if (asked.switches && done) {
    if (const std::optional<SwitchReply> reply = DecodeSwitchReply(outcome.result.bytes()))
      OnEpoch(node, asked.group, StandingOf(reply->now));
  }
  if (asked.inspects) OnInspection(node, asked.group, outcome);
  if (!outcome.standing) {
    verdicts_.Expect(Check::kStandingStays, !done, [&] {
      return absl::StrCat("n", node.value(), "/g", asked.group.value(),
                          " replies without the namespace status");
    });
    return;
  }
  const Standing& now = *outcome.standing;
  OnEpoch(node, asked.group, now);
  Standing& before = told_.try_emplace({node, asked.group}, now).first->second;
  const bool stays = now.era >= before.era && now.epoch >= before.epoch;
  // Only an eventual era answers with a token; what a strong one did may be told when it is over.
  const Mode served = outcome.token.empty() ? Mode::kStrong : Mode::kEventual;
  const bool as_asked = !done || asked.switches ||
                        (now.epoch >= asked.epoch && served == asked.mode.value_or(served));
  verdicts_.Expect(Check::kStandingStays, stays && as_asked, [&] {
    return absl::StrCat("n", node.value(), "/g", asked.group.value(), " reports that it is ",
                        Show(now),
                        stays ? ", which is not what its client requested"
                              : absl::StrCat(", but had reported ", Show(before)));
  });
  before = now;
}

}  // namespace quorate::sim
