#include "sim/check/steps/work_rules.h"

#include <algorithm>

namespace quorate::sim {
namespace {

constexpr StepRule<Check::kWorkRules> kWorkRule;

void CheckCleanupHasEffect(const GroupStep& step, const Entry& entry) {
  if (entry.kind != EntryKind::kRelease || step.era == nullptr) return;
  const Release release = DecodeRelease(entry.payload.bytes()).value_or(Release());
  kWorkRule(step,
            !release.seals.empty() || release.kept_ends > 0 ||
                !step.era->state().coverage().covered.Covers(release.upto),
            "logs a release of entries that are all released");
}

}  // namespace

// A change of members may restart the timer.
bool WorkRules::RateLimit::Admits(MonoTime now, Duration period) {
  constexpr int kMaxPerHalfPeriod = 3;
  if (count_ == 0 || now - since_ >= period / 2) {
    since_ = now;
    count_ = 0;
  }
  return ++count_ <= kMaxPerHalfPeriod;
}

void WorkRules::OnLinkUp(NodeId peer) {
  std::erase_if(exchanges_, [peer](const auto& one) { return one.first.first == peer; });
}

void WorkRules::OnStep(const GroupStep& step) {
  step.Received<EraGossip>([&](const EraGossip& gossip) { FollowReceived(step, gossip); });
  if (step.era == nullptr) return;
  const std::uint32_t era = step.era->era();
  step.SentInEra<EraEntries>([&](const Send& send, const EraEntries& entries) {
    CheckEntries(step, exchanges_[{send.to, era}], entries);
  });
  step.SentInEra<EraAsk>([&](const Send& send, const EraAsk& ask) {
    CheckAsk(step, exchanges_[{send.to, era}], ask);
  });
  step.Proposed([&](Index, const Entry& entry) { CheckCleanupHasEffect(step, entry); });
}

void WorkRules::FollowReceived(const GroupStep& step, const EraGossip& gossip) {
  const auto* const report = std::get_if<EraHave>(&gossip.message);
  const bool is_pull = std::holds_alternative<EraPull>(gossip.message);
  if (!is_pull && (report == nullptr || !report->gap)) return;
  Exchange& peer = exchanges_[{step.traffic.from, gossip.era}];
  // A pull of the own log is answered, and restarts the pushes.
  peer.repeats_requested += is_pull ? 2 : 1;
  if (!is_pull) return;
  peer.has_pulled = true;
  peer.served.clear();
}

void WorkRules::CheckEntries(const GroupStep& step, Exchange& peer, const EraEntries& entries) {
  if (!step.era->forks().empty()) return;
  if (entries.origin != step.era->logs().own() && entries.origin != step.replica.writer()) {
    kWorkRule(step, peer.has_pulled && peer.served.insert(entries.origin).second,
              "sends entries of origin ", entries.origin, " that were not pulled");
    return;
  }
  const OriginAt before = std::exchange(
      peer.pushed,
      {entries.origin, OriginSeq(entries.before.seq.value() + entries.entries.size())});
  if (before.origin != entries.origin || entries.before.seq >= before.seq) return;
  if (peer.repeats_requested > 0) {
    --peer.repeats_requested;
    return;
  }
  kWorkRule(step, peer.repeats.Admits(step.now.mono, step.options().era.resend),
            "keeps repeating its entries without a request or a timeout");
}

void WorkRules::CheckAsk(const GroupStep& step, Exchange& peer, const EraAsk& ask) {
  if (std::exchange(peer.round, ask.round) != ask.round) return;
  kWorkRule(step, peer.asks.Admits(step.now.mono, step.options().era.resend),
            "keeps repeating round ", ask.round, " of its quorum reads without a timeout");
}

void NodeWorkRules::OnStep(const Reporter& reporter, const Input& input, const Effects& effects) {
  if (std::holds_alternative<MapFlushed>(input)) is_flushing_ = false;
  for (const Effect& effect : effects) {
    if (std::holds_alternative<FlushMap>(effect))
      reporter.Expect(Check::kWorkRules, !std::exchange(is_flushing_, true),
                      "starts a flush while another is in flight");
    const auto* const send = std::get_if<Send>(&effect);
    if (send == nullptr || send->message.group != kEveryGroup) continue;
    const auto* const heartbeat = std::get_if<Heartbeat>(&send->message.message);
    const bool is_empty =
        heartbeat != nullptr && heartbeat->items.empty() && heartbeat->asleep == 0;
    reporter.Expect(Check::kWorkRules, send->session != LinkSession() && !is_empty, "sends n",
                    send->to, " an empty heartbeat, or a message without a link");
  }
}

}  // namespace quorate::sim
