#include "engine/time/link_delays.h"

#include <algorithm>

namespace quorate {
namespace {

constexpr std::size_t kMinRoundTripSamples = 3;
constexpr Duration kRoundTripNoise = Milliseconds(4);  // busy event loops cause as much
constexpr Duration kMaxRoundTripSample = Seconds(1);

}  // namespace

NoticeTiming LinkDelays::TimingFor(NodeId peer, LinkSession session, MonoTime now) const {
  const auto link = links_.find(peer);
  if (link == links_.end() || link->second.session != session) return {now};
  return {now, now + link->second.offset};
}

void LinkDelays::OnNotice(NodeId peer, LinkSession session, const NoticeTiming& timing,
                          MonoTime now) {
  Link& link = links_[peer];
  if (link.session != session) link = {session};
  link.offset = timing.sent - now;
  if (!timing.echo) return;
  std::vector<Duration>& samples = link.round_trips;
  if (samples.size() == max_samples_) samples.erase(samples.begin());
  samples.push_back(std::clamp(now - *timing.echo, Duration(), kMaxRoundTripSample));
}

std::optional<Duration> LinkDelays::DelayFrom(NodeId peer) const {
  const auto link = links_.find(peer);
  if (link == links_.end() || link->second.round_trips.size() < kMinRoundTripSamples)
    return std::nullopt;
  const Duration shortest = std::ranges::min(link->second.round_trips);
  return shortest < kRoundTripNoise ? Duration() : shortest / 2;
}

}  // namespace quorate
