#include "engine/eventual/entry_receiver.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <span>
#include <utility>

#include "engine/full_disk.h"

namespace quorate {
namespace {

// The entries up to `to` were released, so no peer has to keep them. Returns whether the log has skipped them.
bool SkipReleased(EraContext& context, EraCore& core, NodeId from, WriterId origin,
                  const OriginPlace& to) {
  if (origin == core.logs.own()) return false;
  if (to.stamp <= core.logs.at(origin).last().stamp) core.forks.Add(context, from, origin);
  if (core.forks.Has(origin)) return false;  // these entries may be the only copy
  if (!context.may_skip || (context.only_wanted && to.seq > core.state.wanted().Of(origin)))
    return false;
  if (!context.has_space) {  // the snapshot would not fit either
    ++context.out.refused_space;
    return false;
  }
  if (!Admits(to.stamp, context.date, context.options.clock)) {
    core.reports.RecordAhead(from, to.stamp);
    ++context.out.refused_ahead;
    return false;
  }
  SOMETIMES(true, "era.missed_entries_are_gone");
  core.logs.Skip(context, origin, to);
  core.clock.Witness(to.stamp);
  core.removable.OnUnknownEntries(to.stamp);
  core.feed.Restart(origin, core.logs.at(origin).merged());
  context.out.needs_state = core.state.has_state();
  for (const PeerReport& peer : core.reports.peers()) core.schedule.IncludeTips(peer.node);
  return true;
}

std::span<const OriginEntry> PrefixWithinDiskSpace(const EraContext& context,
                                                   std::span<const OriginEntry> entries) {
  if (context.has_space) return entries;
  const auto fits = [&](const OriginEntry& entry) {
    return context.takes_deletes && IsAllowedOnFullDisk(entry);
  };
  return {entries.begin(), std::find_if_not(entries.begin(), entries.end(), fits)};
}

// The others are fetched again once the node knows what it needs. Those that an incoming snapshot has merged, or that the waiting
// Raft entry needs, pass the fence: a leader has held them, so no cut leaves them out.
std::span<const OriginEntry> PrefixWithinFence(const EraContext& context, const EraCore& core,
                                               WriterId origin,
                                               std::span<const OriginEntry> entries) {
  if (!core.fence.is_fenced() && !context.only_wanted) return entries;
  OriginSeq limit = core.state.wanted().Of(origin);
  if (!context.only_wanted) {
    limit = std::max(limit, core.fence.cut().Of(origin));
    if (core.gate.waiting()) limit = std::max(limit, core.gate.waiting()->needs.Of(origin));
  }
  const OriginSeq end = core.logs.at(origin).last().seq;
  const std::uint64_t count = limit.value() - std::min(limit, end).value();
  return entries.first(std::min<std::size_t>(entries.size(), count));
}

// How many of the entries, from the first on, are well-formed and not too far ahead. Notes their deletes.
std::size_t AdmitEntries(EraContext& context, EraCore& core, std::span<const OriginEntry> entries) {
  EventualWrites writes;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    // A cut's entries are accepted whatever their time: the era ends, and its clock with it.
    if (!core.fence.is_draining() &&
        !Admits(entries[i].stamp, context.date, context.options.clock)) {
      context.out.refused_ahead += entries.size() - i;
      SOMETIMES(true, "era.entry_ahead_of_time");
      return i;
    }
    if (!DecodeWrites(entries[i].payload.bytes(), writes)) {
      ++context.out.malformed;
      return i;
    }
    core.removable.OnEntry(entries[i].stamp, writes);
  }
  return entries.size();
}

}  // namespace

void EntryReceiver::OnEntries(EraContext& context, EraCore& core, NodeId from,
                              const EraEntries& message) {
  Peer& peer = RecordOfPeer(peers_, from);
  const WriterId origin = message.origin;
  const OriginSeq sealed = core.logs.have().SealedEndOf(origin).seq;
  if (sealed != OriginSeq() &&
      message.before.seq.value() + message.entries.size() <= sealed.value())
    return core.schedule.Request(from);
  const OriginLog& log = OpenLog(context, core, origin);
  if (message.oldest) {
    const bool must_skip = message.before.seq > log.last().seq;
    if (must_skip && !SkipReleased(context, core, from, origin, message.before)) return;
    if (message.entries.empty()) return;
  }
  if (message.entries.empty() && message.before.seq > OriginSeq())  // the reply to a fork, below
    return core.forks.Add(context, from, origin);
  switch (log.Look(message.before, message.entries)) {
    case OriginLog::Fit::kMalformed:
      ++context.out.malformed;
      return;
    case OriginLog::Fit::kForked:
      core.forks.Add(context, from, origin);
      // The sender cannot see the fork if its log is the longer one. A message without entries tells it.
      context.out.tells.push_back({.to = from,
                                   .after = log.WriteOf(log.last().seq),
                                   .message = EraEntries{origin, log.last(), {}}});
      return;
    case OriginLog::Fit::kGap:
      core.schedule.RequestResend(from);
      return;
    case OriginLog::Fit::kKnown:
      core.schedule.Request(from);
      break;
    case OriginLog::Fit::kNext:
      if (origin == core.logs.own()) return;  // the sender's report ends its use as the own log
      if (!AppendNew(context, core, peer, message)) return;
      break;
  }
  // A pull gets one message, so it is repeated while the peer has more.
  const bool was_pulled = std::exchange(peer.is_pull_in_flight, false);
  if (was_pulled && core.reports.Find(from)->have.Of(origin) > log.last().seq)
    peer.is_pull_due = true;
}

bool EntryReceiver::AppendNew(EraContext& context, EraCore& core, Peer& peer,
                              const EraEntries& message) {
  const WriterId origin = message.origin;
  core.reports.RecordEntries(peer.node, message);
  const std::size_t known = core.logs.at(origin).last().seq.value() - message.before.seq.value();
  std::span<const OriginEntry> entries =
      PrefixWithinDiskSpace(context, std::span(message.entries).subspan(known));
  if (entries.empty()) {
    ++context.out.refused_space;
    return false;
  }
  entries = PrefixWithinFence(context, core, origin, entries);
  if (entries.empty()) return false;
  const std::size_t admitted = AdmitEntries(context, core, entries);
  if (admitted > 0) {
    AppendToLog(context, core, origin, entries.first(admitted));
    core.schedule.OnEntriesAccepted(context, peer.node, origin);
  }
  SOMETIMES(peer.is_pull_in_flight && admitted > 0, "era.entries_pulled");
  if (admitted == entries.size()) return true;
  peer.is_pull_in_flight = false;  // the rest is too far ahead, so another pull would be useless
  core.reports.RecordAhead(peer.node, entries[admitted].stamp);
  return false;
}

void EntryReceiver::Refetch(EraCore& core, const PeerReport& report) {
  core.schedule.RequestResend(report.node);
  RecordOfPeer(peers_, report.node).is_pull_due =
      report.is_up && !core.logs.have().Covers(report.have);
}

void EntryReceiver::OnFirstReport(const EraCore& core, const PeerReport& report) {
  const WriterId writer = report.last.writer;
  for (const OriginAt& at : report.have.origins()) {
    if (at.origin.origin == writer.origin && at.origin != writer && !core.logs.have().Holds(at))
      RecordOfPeer(peers_, report.node).is_pull_due = true;
  }
}

// The peers that hold more take turns, because the one that holds most may be unreachable.
void EntryReceiver::OnTimer(const EraContext& context, const EraCore& core) {
  if (context.now < check_at_) return;
  check_at_ = context.now + context.options.notice * 2;
  const VersionVector& have = core.logs.have();
  const std::vector<PeerReport>& reports = core.reports.peers();
  std::set<WriterId> stalled;
  for (const PeerReport& report : reports) {
    if (!report.is_up) continue;
    for (const OriginAt& at : report.have.origins()) {
      if (at.origin == core.logs.own() || have.Holds(at)) continue;
      if (held_at_last_check_.Of(at.origin) == have.Of(at.origin)) stalled.insert(at.origin);
    }
  }
  held_at_last_check_ = have;
  for (Peer& peer : peers_) peer.is_pull_in_flight = false;  // it counts as lost
  for (const WriterId origin : stalled) {
    for (std::size_t i = 0; i < reports.size(); ++i) {
      const PeerReport& report = reports[(rotation_ + i) % reports.size()];
      if (!report.is_up || report.have.Of(origin) <= have.Of(origin)) continue;
      RecordOfPeer(peers_, report.node).is_pull_due = true;
      break;
    }
  }
  ++rotation_;
}

void EntryReceiver::SendPull(EraContext& context, const EraCore& core, NodeId node) {
  Peer& peer = RecordOfPeer(peers_, node);
  if (!peer.is_pull_due) return;
  // A replay that waits for a snapshot needs the entries that the snapshot has merged.
  const bool awaits_snapshot = core.logs.HasGap() || !core.logs.have().Covers(core.state.wanted());
  if (!core.state.MayReport() && !awaits_snapshot) return;
  peer.is_pull_due = false;
  peer.is_pull_in_flight = true;
  EraPull pull{core.logs.have()};
  // The peer may not know yet which logs are sealed.
  for (const OriginAt& at : core.reports.Find(node)->have.origins()) pull.have.List(at.origin);
  context.out.tells.push_back({.to = node, .after = PersistSeq(), .message = std::move(pull)});
}

void EntryReceiver::ArmTimer(const EraContext& context, const EraCore& core) {
  const VersionVector& have = core.logs.have();
  for (const PeerReport& report : core.reports.peers()) {
    if (!report.is_up || have.Covers(report.have)) continue;
    if (check_at_ != kNever) return;
    check_at_ = context.now + context.options.notice * 2;
    held_at_last_check_ = have;
    return;
  }
  check_at_ = kNever;
}

}  // namespace quorate
