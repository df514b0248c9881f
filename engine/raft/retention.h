// engine/raft/retention.h — how much of its log a leader keeps for followers that lag.
//
// Model: a follower's missing entries are kept within limits of entries and bytes. After a long absence they are kept only
//   while they are smaller than the snapshot that would replace them. No limit applies right after a snapshot: the follower
//   then lags by all that was written during the transfer, and would need one snapshot after the other.
#pragma once
#include <cstdint>
#include <span>

#include "engine/options.h"
#include "engine/raft/log.h"
#include "engine/raft/progress.h"

namespace quorate {

// The follower has just installed a snapshot, and `match` says so.
void BeginCatchUp(Progress& peer, const RaftLog& log, const Options& options, MonoTime now);
void EndCatchUpIfOver(Progress& peer, const RaftLog& log, MonoTime now);

// The log must start at this index or earlier. A follower that lacks more than `max_bytes` does not count.
Index NeededByFollowers(std::span<const Progress> peers, const RaftLog& log, const Options& options,
                        MonoTime now, std::uint64_t max_bytes, std::uint64_t state_bytes);

}  // namespace quorate
