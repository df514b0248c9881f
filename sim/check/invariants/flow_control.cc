#include "sim/check/invariants/flow_control.h"

namespace quorate::sim {

namespace {

// A single entry may have any size.
void CheckBatchWithin(const GhostReplica& replica, const char* verb, std::span<const Entry> entries,
                      std::size_t max_entries, std::size_t max_bytes) {
  std::size_t bytes = 0;
  for (const Entry& entry : entries) bytes += entry.payload.size() + kEntryOverheadBytes;
  replica.Expect(Check::kLimits,
                 entries.size() <= max_entries && (entries.size() <= 1 || bytes <= max_bytes), verb,
                 " ", entries.size(), " entries of ", bytes, " bytes at once; the limits are ",
                 max_entries, " and ", max_bytes);
}

Index MatchIn(const GroupView& view, NodeId node) {
  for (const PeerView& peer : view.peers) {
    if (peer.node == node) return peer.match;
  }
  return Index();
}

}  // namespace

void CheckPeerProgress(const GhostReplica& leader, const GroupView& view) {
  const Options& options = leader.node.cluster.options();
  const bool same_leadership = leader.WasLeaderOf(view.term);
  for (const PeerView& peer : view.peers) {
    const auto expect = [&](Check check, bool holds, const auto&... message) {
      leader.Expect(check, holds, "its peer ", peer.node, " at ", peer.match, "/", peer.next, " ",
                    message...);
    };
    expect(Check::kProgress, peer.next > peer.match, "is sent entries that it already holds");
    expect(Check::kLimits, peer.in_flight > 0 || peer.in_flight_bytes == 0, "has ",
           peer.in_flight_bytes, " bytes in flight in no message");
    expect(Check::kProgress,
           peer.in_flight <= options.max_inflight_messages &&
               peer.in_flight_bytes - peer.last_in_flight_bytes <= options.max_inflight_bytes,
           "has ", peer.in_flight, " messages in flight");
    expect(Check::kProgress,
           peer.in_flight_last == Index() || peer.in_flight_last == Before(peer.next),
           "has messages in flight up to ", peer.in_flight_last);
    const Index was = same_leadership ? MatchIn(leader.last_view, peer.node) : Index();
    const GhostReplica& follower = leader.Peer(peer.node);
    Term forgotten_term;
    for (const ForgottenLog& log : follower.forgotten) {
      // A disk that has dropped the namespace no longer shows which term it had reached.
      const bool had_dropped = leader.ghost.dropped && !log.image.exists;
      forgotten_term = std::max(forgotten_term, had_dropped ? view.term : log.image.hard.term);
    }
    expect(Check::kProgress, peer.match >= was || forgotten_term >= view.term, "matched ", was,
           " before");
    if (peer.match == was) continue;
    const GroupImage& disk = follower.durable();
    // A peer in a later term may have truncated what it acknowledged: it will never vote in this one.
    if (leader.ghost.dropped || follower.node.wiped ||
        std::max(disk.hard.term, forgotten_term) > view.term)
      continue;
    if (peer.match < leader.ghost.forgotten()) continue;  // every log begins after it
    const std::optional<std::uint64_t> own = leader.PrefixOf(leader.written(), peer.match);
    expect(Check::kMatchIsDurable, own && follower.HoldsOrForgot(peer.match, own),
           "holds durably only up to ", disk.last(), ", or a different entry there");
  }
}

void CheckLeaderQueues(const GhostReplica& leader, const GroupView& view) {
  const Options& options = leader.node.cluster.options();
  const auto within = [&](std::size_t size, std::size_t limit, const char* what) {
    leader.Expect(Check::kLimits, size <= limit, size, " ", what, ", the limit is ", limit);
  };
  // Barriers and configurations may exceed the limit a little, and a single entry by any amount.
  if (view.last.index > Next(view.applied.index))
    within(view.unapplied_bytes, options.max_unapplied_bytes + 4096, "unapplied bytes");
  within(view.waiting_reads, options.max_reads_per_round, "waiting reads");
  within(view.round_reads, options.max_reads_per_round, "reads in a round");
  if (view.applied.index == view.last.index) {
    within(view.unapplied_bytes, 0, "unapplied bytes of a log that is applied");
    within(view.proposals, 0, "proposals of a log that is applied");
  }
  within(view.proposers, view.proposals, "proposers");
}

void CheckPendingRequests(const ObservedStep& step) {
  const std::size_t pending = step.whole.requests_under_way;
  step.node.Expect(Check::kLimits, pending <= step.node.options.max_requests, "has ", pending,
                   " pending requests");
}

void CheckBatchSize(const GhostReplica& replica, const AppendRequest& append) {
  const Options& options = replica.node.cluster.options();
  CheckBatchWithin(replica, "sends", append.entries, options.max_append_entries,
                   options.max_append_bytes);
}

void CheckBatchSize(const GhostReplica& replica, const Apply& apply) {
  const Options& options = replica.node.cluster.options();
  CheckBatchWithin(replica, "applies", apply.entries, options.max_apply_entries,
                   options.max_apply_bytes);
}

void CheckBatchSize(const GhostNode& node, const MergeEntries& merge) {
  if (merge.entries.size() < 2) return;
  std::size_t keys = 0;
  EventualWrites writes;
  for (const OriginEntry& entry : merge.entries) {
    if (DecodeWrites(entry.payload.bytes(), writes)) keys += writes.size();
  }
  node.Expect(Check::kMergeIsBounded, keys <= node.options.era.max_entries, "merges ", keys,
              " keys at once");
}

}  // namespace quorate::sim
