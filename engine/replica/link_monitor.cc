#include "engine/replica/link_monitor.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

constexpr std::int64_t kElectionTimeoutsRemembered = 150;

}  // namespace

// A working peer sends at least its clock notices.
void LinkMonitor::OnLinkDown(const StepContext& step, NodeId peer) {
  const MonoTime now = step.now.mono;
  const Duration silence = ClusterClock::kNoticeEvery + step.options.election_timeout_max;
  links_[peer].reconnect_by = step.peers.HeardSince(peer, now - silence)
                                  ? MonoTime()
                                  : now + step.options.election_timeout_min;
}

void LinkMonitor::OnLinkUp(const StepContext& step, NodeId peer, BootNumber boot) {
  if (step.peers.SessionOf(peer) != LinkSession()) OnLinkDown(step, peer);
  const MonoTime now = step.now.mono;
  History& link = links_[peer];
  const bool is_break = now < std::exchange(link.reconnect_by, MonoTime());
  if (!is_break || boot != step.peers.BootOf(peer)) return;
  link.breaks = std::min(BreaksOf(peer, now) + 1, static_cast<int>(step.options.max_link_breaks));
  link.forget_at = now + step.options.election_timeout_max * kElectionTimeoutsRemembered;
}

int LinkMonitor::BreaksOf(NodeId peer, MonoTime now) const {
  const auto link = links_.find(peer);
  return link == links_.end() || now >= link->second.forget_at ? 0 : link->second.breaks;
}

}  // namespace quorate
