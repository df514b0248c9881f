#include "engine/raft/retention.h"

#include <algorithm>

namespace quorate {

void BeginCatchUp(Progress& peer, const RaftLog& log, const Options& options, MonoTime now) {
  peer.catch_up = {.max_bytes = 2 * log.BytesAfter(peer.match) + options.log_budget_bytes / 8,
                   .stalls_at = now + options.TransferPatience()};
}

void EndCatchUpIfOver(Progress& peer, const RaftLog& log, MonoTime now) {
  if (!peer.catch_up) return;
  if (peer.next > log.last().index || now >= peer.catch_up->stalls_at ||
      log.BytesAfter(peer.match) > peer.catch_up->max_bytes)
    peer.catch_up.reset();
}

Index NeededByFollowers(std::span<const Progress> peers, const RaftLog& log, const Options& options,
                        MonoTime now, std::uint64_t max_bytes, std::uint64_t state_bytes) {
  Index needed = log.last().index;
  for (const Progress& peer : peers) {
    const Index has = std::max(peer.match, peer.log_start);
    if (peer.state == ProgressState::kSnapshot || has < log.start().entry.index) continue;
    const std::uint64_t lacked_bytes = log.BytesAfter(has);
    const bool is_long_absent =
        now - peer.there_at() >=
        options.election_timeout_max * static_cast<std::int64_t>(options.max_absence_timeouts);
    const bool is_within_limits = (log.last().index - has).value() <= options.KeptForLagging() &&
                                  lacked_bytes <= max_bytes &&
                                  (!is_long_absent || lacked_bytes <= state_bytes);
    if (is_within_limits || peer.catch_up) needed = std::min(needed, has);
  }
  return needed;
}

}  // namespace quorate
