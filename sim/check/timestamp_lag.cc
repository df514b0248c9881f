#include "sim/check/timestamp_lag.h"

#include <algorithm>
#include <variant>

#include "absl/strings/str_cat.h"

namespace quorate::sim {

void TimestampLagCheck::OnFrame(const Step& step, const FrameReceived& frame) {
  for (const PeerMessage& message : frame.messages) {
    const auto* const notice = std::get_if<ClockNotice>(&message.message);
    if (notice == nullptr) continue;
    Heard& heard = heard_[step.node][frame.from];
    if (heard.session != frame.session || !notice->timing) heard = {frame.session};
    if (!notice->timing) continue;
    const auto sent = sent_ns_.find({frame.from, notice->timing->sent});
    const std::int64_t delay_ns = sent == sent_ns_.end() ? 0 : step.now_ns - sent->second;
    std::int64_t& shortest =
        shortest_delay_ns_.try_emplace(std::minmax(step.node, frame.from), delay_ns).first->second;
    shortest = std::min(shortest, delay_ns);
    if (notice->timing->echo) ++heard.round_trips;
    heard.at_ns = step.now_ns;
    heard.time = notice->agreed.value_or(WallTime());
  }
}

void TimestampLagCheck::OnEffects(const Step& step, const Effects& effects) {
  for (const Effect& effect : effects) {
    if (const auto* const prepare = std::get_if<Prepare>(&effect))
      CheckTimestamp(step, Stamp(prepare->version.ord));
    const auto* const send = std::get_if<Send>(&effect);
    const auto* const notice =
        send == nullptr ? nullptr : std::get_if<ClockNotice>(&send->message.message);
    if (notice != nullptr && notice->timing)
      sent_ns_[{step.node, notice->timing->sent}] = step.now_ns;
  }
}

void TimestampLagCheck::CheckTimestamp(const Step& step, Stamp stamp) {
  constexpr int kEnoughRoundTrips = 3;
  constexpr Duration kFreshFor = quorate::Seconds(2);
  constexpr Duration kSlewAndRounding = Milliseconds(6);
  const std::int64_t allowed_ns =
      kSlewAndRounding.ns + step.now_ns / 1'000'000 * 2 * step.drift_ppm;
  for (const auto& one : heard_[step.node]) {
    const Heard& heard = one.second;
    const std::int64_t age_ns = step.now_ns - heard.at_ns;
    if (heard.round_trips < kEnoughRoundTrips || age_ns == 0 || age_ns > kFreshFor.ns) continue;
    const std::int64_t delay_ns =
        std::min(shortest_delay_ns_.at(std::minmax(step.node, one.first)), bound_.ns / 4);
    const std::int64_t behind_ns = heard.time.ns + delay_ns + age_ns - DateOf(stamp).ns;
    verdicts_.Expect(Check::kTimestampAllowsForDelay, behind_ns <= allowed_ns, [&] {
      return absl::StrCat("n", step.node.value(), " gives a write a timestamp that is ",
                          behind_ns / 1'000'000, " ms behind the cluster time of n",
                          one.first.value());
    });
  }
}

}  // namespace quorate::sim
