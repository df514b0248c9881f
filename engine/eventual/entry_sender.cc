#include "engine/eventual/entry_sender.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace quorate {
namespace {

struct EntriesToSend {
  WriterId origin;
  OriginSeq after;
  std::size_t max_entries = 0;
  bool is_pulled = false;
};

// Sends one message, and returns the number of its entries; 0: they are being read from the log store.
std::size_t SendEntries(EraContext& context, EraCore& core, NodeId to, const EntriesToSend& what) {
  const OriginLog& log = core.logs.at(what.origin);
  const std::optional<OriginPlace> before = log.PlaceAt(what.after);
  if (!before || !log.IsCached(Next(what.after))) {
    core.feed.StartRead(context, core.logs, what.origin, Next(what.after));
    return 0;
  }
  EraEntries message{.origin = what.origin,
                     .before = *before,
                     .entries = {},
                     .oldest = what.is_pulled && *before == log.dropped()};
  const std::size_t max_entries = std::min(what.max_entries, context.options.max_entries);
  std::size_t bytes = 0;
  for (OriginSeq at = Next(what.after); at <= log.last().seq; at = Next(at)) {
    const OriginEntry& entry = log.At(at);
    if (message.entries.size() == max_entries) break;
    if (!message.entries.empty() && bytes + CostOf(entry) > context.options.max_bytes) break;
    bytes += CostOf(entry);
    message.entries.push_back(entry);
  }
  const std::size_t count = message.entries.size();
  INVARIANT(count == 1 || bytes <= context.options.max_bytes);
  const PersistSeq write = log.WriteOf(OriginSeq(what.after.value() + count));
  context.out.tells.push_back({.to = to, .after = write, .message = std::move(message)});
  return count;
}

}  // namespace

void EntrySender::OnLinkDown(NodeId node) { RecordOfPeer(peers_, node).pulls.clear(); }

void EntrySender::OnPull(const EraOptions& options, const EraCore& core, NodeId from,
                         const EraPull& pull) {
  Peer& peer = RecordOfPeer(peers_, from);
  VersionVector have = pull.have;
  have.Resolve(core.logs.have());
  const WriterId own = core.logs.own();
  const OriginSeq held = core.reports.Find(from)->have.Of(own);
  const bool pushes_fail = peer.window.OnPull(have.Of(own), held);
  std::map<OriginId, std::uint64_t> bytes;  // an origin can have many logs
  for (const auto& [origin, log] : core.logs.all()) {
    // A peer that has skipped entries of the own log acknowledges none of it until it has a snapshot, so it has to pull.
    const bool is_pushed = origin == own && !pushes_fail && held >= log.dropped().seq;
    const OriginSeq after = have.Of(origin);
    if (is_pushed || log.last().seq <= after) continue;
    if (bytes[origin.origin] >= options.max_in_flight_bytes) continue;
    bytes[origin.origin] += std::min<std::uint64_t>(log.BytesAfter(after), options.max_bytes);
    peer.pulls[origin] = after;
  }
}

void EntrySender::OnLogRead(EraContext& context, EraCore& core, WriterId origin,
                            const OriginPlace& before, const std::vector<OriginEntry>& entries) {
  // After damaged entries only the sequence number is known, and a peer needs the chain digest.
  if (before.seq > OriginSeq() && before.stamp == Stamp()) return;
  const OriginLog& log = core.logs.at(origin);
  const OriginSeq last(before.seq.value() + entries.size());
  for (const PeerReport& report : core.reports.peers()) {
    if (!report.is_up) continue;
    // The peer would report the fork too, but the log may be compacted past it before these entries arrive.
    const auto tip = report.tips.find(origin);
    if (tip != report.tips.end() && tip->second.last.seq == before.seq &&
        tip->second.last != before)
      core.forks.Add(context, report.node, origin);
    Peer& peer = RecordOfPeer(peers_, report.node);
    const auto pull = peer.pulls.find(origin);
    const bool is_pulled = pull != peer.pulls.end() && pull->second == before.seq;
    const bool is_pushed = origin == core.logs.own() && peer.window.sent() == before.seq;
    if (!is_pulled && !is_pushed) continue;
    if (is_pulled) peer.pulls.erase(pull);
    if (is_pushed) peer.window.OnSent(context.now, last);
    const bool is_oldest = is_pulled && before == log.dropped();
    context.out.tells.push_back({.to = peer.node,
                                 .after = log.WriteOf(last),
                                 .message = EraEntries{origin, before, entries, is_oldest}});
  }
}

void EntrySender::Send(EraContext& context, EraCore& core, const PeerReport& report) {
  REQUIRE(report.is_up);
  Peer& peer = RecordOfPeer(peers_, report.node);
  Push(context, core, report, peer);
  ServePulls(context, core, report, peer);
}

void EntrySender::Push(EraContext& context, EraCore& core, const PeerReport& report, Peer& peer) {
  const OriginLog& log = core.logs.own_log();
  const OriginSeq held = report.have.Of(core.logs.own());
  PushWindow& window = peer.window;
  if (held > log.last().seq) return window.CancelTimeout();
  window.CheckTimeout(context.options, context.now, log, held);
  while (const std::size_t capacity = window.Capacity(context.options, log, held)) {
    const std::size_t count =
        SendEntries(context, core, peer.node,
                    {.origin = core.logs.own(), .after = window.sent(), .max_entries = capacity});
    if (count == 0) return;
    const OriginSeq acknowledged = std::min(held, window.sent());
    INVARIANT(window.sent().value() - acknowledged.value() + count <=
              context.options.max_in_flight);
    INVARIANT(log.BytesAfter(acknowledged) - log.BytesAfter(window.sent()) <
              context.options.max_in_flight_bytes);
    window.OnSent(context.now, OriginSeq(window.sent().value() + count));
  }
}

void EntrySender::ServePulls(EraContext& context, EraCore& core, const PeerReport& report,
                             Peer& peer) {
  for (auto pull = peer.pulls.begin(); pull != peer.pulls.end();) {
    const WriterId origin = pull->first;
    if (!core.logs.all().contains(origin)) {  // deleted meanwhile
      pull = peer.pulls.erase(pull);
      continue;
    }
    OriginSeq& after = pull->second;
    const OriginLog& log = core.logs.at(origin);
    if (after < log.dropped().seq) after = std::max(log.dropped().seq, report.have.Of(origin));
    const bool has_none = after >= log.last().seq;
    if (has_none && after == log.dropped().seq) {
      context.out.tells.push_back({.to = peer.node,
                                   .after = core.logs.skip_write(),
                                   .message = EraEntries{origin, log.dropped(), {}, true}});
    }
    const EntriesToSend what{origin, after, context.options.max_entries, true};
    if (has_none || SendEntries(context, core, peer.node, what) > 0) {
      pull = peer.pulls.erase(pull);
    } else {
      ++pull;  // until they have been read
    }
  }
}

}  // namespace quorate
