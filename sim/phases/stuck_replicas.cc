#include "sim/phases/stuck_replicas.h"

#include "absl/strings/str_cat.h"

namespace quorate::sim {

void StuckReplicaMonitor::OnLook(const Soundness& sound) {
  previous_ = std::exchange(waits_, {});
  // A busy link takes as long as there is data.
  if (shared_.config.network.bandwidth != 0) return;
  for (std::size_t at = 0; at < machines_.size(); ++at) {
    for (std::size_t from = 0; from < machines_.size(); ++from) {
      if (at == from || !sound.nodes[at] || !sound.nodes[from] || !sound.IsLinked(at, from))
        continue;
      for (const auto& one : machines_[at]->replica()->groups())
        LookAtPair(one.first, *machines_[at], *machines_[from]);
    }
  }
}

void StuckReplicaMonitor::LookAtPair(GroupId group, const Machine& machine, const Machine& source) {
  const Raft& raft = *machine.replica()->group(group);
  const Raft* const theirs = source.replica()->group(group);
  if (theirs == nullptr || theirs->needs_state() || !theirs->configuration().IsMember(machine.id()))
    return;
  const Era* const era = machine.replica()->era(group);
  const Era* const their_era = source.replica()->era(group);
  // Entries from the future wait for their time, and so does a snapshot that contains them.
  if (their_era != nullptr &&
      DateOf(their_era->clock().last()).ns >
          machine.replica()->clock().DateAt(machine.now()).ns + options_.era.clock.bound.ns / 2)
    return;
  if (theirs->leads() && raft.applied() < theirs->applied()) {
    const std::uint64_t chunks = raft.incoming() ? raft.incoming()->next_chunk : 0;
    OnBehind({group, machine.id(), source.id(), OriginId()}, raft.applied().value() << 20 | chunks);
  }
  if (era == nullptr || their_era == nullptr || era->era() != their_era->era() ||
      era->fence().is_fenced() || raft.needs_state() || !raft.configuration().IsMember(source.id()))
    return;
  for (const auto& [origin, log] : their_era->logs().all()) {
    const OriginSeq held = era->logs().have().Of(origin);
    if (held < log.durable() && !their_era->logs().IsSealed(origin))
      OnBehind({group, machine.id(), source.id(), origin}, held.value());
  }
}

void StuckReplicaMonitor::OnBehind(const Waits::key_type& key, std::uint64_t position) {
  const auto before = previous_.find(key);
  const bool is_stuck = before != previous_.end() && position <= before->second.position;
  const Wait& wait = waits_[key] = is_stuck ? before->second : Wait{shared_.now(), position};
  // To reconnect, to learn of the gap from a report, and to ask each of the other nodes in vain.
  const Duration bound = options_.election_timeout_max * 6 + options_.era.resend_most +
                         options_.era.notice * (16 + 2 * std::ssize(machines_));
  const std::int64_t lasts_ns = shared_.now() - wait.since;
  shared_.verdicts.Expect(Check::kReplicaCatchesUp, lasts_ns <= bound.ns, [&] {
    const auto [group, node, source, origin] = key;
    return absl::StrCat(NodeName(node), " gets no closer to ", NodeName(source), " in ",
                        origin == OriginId() ? "the log" : absl::StrCat("origin ", Render(origin)),
                        " of group ", group.value(), " for ", lasts_ns,
                        " ns, although both are healthy and connected");
  });
}

}  // namespace quorate::sim
