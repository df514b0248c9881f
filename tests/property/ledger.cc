#include "tests/property/ledger.h"

#include <algorithm>

#include "engine/replica.h"

namespace quorate::property {

const Ledger::Dot* Ledger::FirstWriteOf(std::string_view key) const {
  const auto found = first_writes_.find(key);
  return found == first_writes_.end() ? nullptr : &found->second;
}

OriginSeq Ledger::DurableAt(NodeId node, const LogId& log) const {
  const Ends& ends = nodes_.at(node).durable;
  return ends.contains(log) ? ends.at(log) : OriginSeq();
}

std::size_t Ledger::CountHolders(const LogId& log, OriginSeq seq) const {
  return static_cast<std::size_t>(std::ranges::count_if(
      nodes_, [&](const auto& node) { return DurableAt(node.first, log) >= seq; }));
}

void Ledger::Node::SyncUpTo(PersistSeq write) {
  for (synced = write; !unsynced.empty() && unsynced.begin()->first <= write;) {
    for (const auto& [log, seq] : unsynced.begin()->second)
      durable[log] = std::max(durable[log], seq);
    unsynced.erase(unsynced.begin());
  }
}

void Ledger::OnCrash(NodeId id, std::size_t kept_writes) {
  Node& node = nodes_.at(id);
  node.SyncUpTo(PersistSeq(node.synced.value() + kept_writes));
  SOMETIMES(!node.unsynced.empty(), "crash.lost_origin_entries");
  node = {.durable = std::move(node.durable), .synced = {}, .unsynced = {}, .have = {}};
}

void Ledger::OnInput(Now now, const Input& input) {
  now_ = now;
  if (const auto* applied = std::get_if<Applied>(&input)) OnApplied(*applied);
  const auto* frame = std::get_if<FrameReceived>(&input);
  if (frame == nullptr) return;
  for (const PeerMessage& one : frame->messages) {
    if (const auto* gossip = std::get_if<EraGossip>(&one.message)) CheckSent(frame->from, *gossip);
  }
}

void Ledger::OnStepped(const Replica& replica) {
  INVARIANT(!replica.stopped());
  INVARIANT(!replica.has_fork());
  saw_malformed_ = saw_malformed_ || replica.drops(DropReason::kMalformed) > 0;
  Node& node = nodes_[replica.self()];
  node.SyncUpTo(replica.durable_write());
  for (const Effect& effect : replica.last_effects()) {
    if (const auto* persist = std::get_if<Persist>(&effect)) {
      for (const LogRecord& record : persist->records) {
        if (const auto* append = std::get_if<AppendOrigin>(&record)) {
          OnAppend(replica, *append);
          node.unsynced[persist->seq][{append->era, append->origin}] =
              OriginSeq(append->first.value() + append->entries.size() - 1);
        } else if (const auto* drop = std::get_if<DropOriginPrefix>(&record)) {
          OriginSeq& end = node.unsynced[persist->seq][{drop->era, drop->origin}];
          end = std::max(end, drop->upto.seq);  // a snapshot stands for skipped entries
        }
      }
    } else if (const auto* apply = std::get_if<Apply>(&effect)) {
      OnApply(*apply);
    } else if (const auto* reply = std::get_if<Reply>(&effect)) {
      const Dot* dot = FirstWriteOf(keys_[reply->request]);
      if (dot == nullptr) continue;
      const bool awaits_sync =
          DurableAt(replica.self(), dot->log) < dot->seq && reply->after > node.synced;
      copies_[reply->request] = CountHolders(dot->log, dot->seq) + (awaits_sync ? 1 : 0);
    }
  }
  if (const Era* era = replica.era(kDefaultNamespace)) {
    INVARIANT(era->era() != node.era || era->logs().have().Covers(node.have));
    node.era = era->era();
    node.have = era->logs().have();
  }
}

void Ledger::OnAppend(const Replica& replica, const AppendOrigin& append) {
  const LogId id{append.era, append.origin};
  std::vector<OriginEntry>& log = origin_logs_[id];
  const bool is_eventual = append.era % 2 == 1;
  std::size_t at = append.first.value() - 1;
  for (const OriginEntry& entry : append.entries) {
    if (at++ < log.size()) {
      INVARIANT(log[at - 1] == entry);
      const Duration bound = replica.options().era.clock.bound;
      INVARIANT(DateOf(entry.stamp).ns <= replica.clock().DateAt(now_).ns + bound.ns);
      continue;
    }
    INVARIANT(append.origin == replica.writer() && append.origin.boot != BootId());
    INVARIANT(at == log.size() + 1);
    INVARIANT(entry.stamp > horizons_[append.era]);
    log.push_back(entry);
    const Version version = VersionOf(append.era, append.origin, entry.stamp);
    EventualWrites writes;
    INVARIANT(DecodeWrites(entry.payload.bytes(), writes));
    for (const EventualWrite& write : writes) {
      INVARIANT(!is_eventual || write.replaced < version);
      first_writes_.emplace(write.key, Dot{id, OriginSeq(at), version});
    }
  }
}

void Ledger::OnApply(const Apply& apply) {
  if (apply.group != kDefaultNamespace) return;
  std::size_t at = apply.first.value() - 1;
  for (const Entry& entry : apply.entries) {
    if (at++ < raft_log_.size()) {
      INVARIANT(raft_log_[at - 1] == entry);
      continue;
    }
    INVARIANT(at == raft_log_.size() + 1);
    raft_log_.push_back(entry);
    if (entry.kind == EntryKind::kCollect) OnCollect(DecodeCollect(entry.payload.bytes()).value());
    if (entry.kind != EntryKind::kRelease) continue;
    const Release release = DecodeRelease(entry.payload.bytes()).value();
    for (const OriginEnd& end : release.seals) sealed_[{release.era, end.origin}] = end.place.seq;
  }
}

void Ledger::OnCollect(const Collect& collect) {
  if (collect.upto <= horizons_[collect.era])
    return;  // it removes the rest of an earlier one's rows
  horizons_[collect.era] = collect.upto;
  for (const WriterId writer : collect.named) {
    const LogId id{collect.era, writer};
    const auto is_within = [&](const OriginEntry& entry) { return entry.stamp <= collect.upto; };
    const OriginSeq last(
        static_cast<std::uint64_t>(std::ranges::count_if(origin_logs_[id], is_within)));
    INVARIANT(std::max(collect.needs.Of(writer), sealed_[id]) >= last);
    INVARIANT(CountHolders(id, last) >= collect.named.size());
  }
}

void Ledger::OnApplied(const Applied& applied) {
  if (applied.group != kDefaultNamespace || applied.upto.index <= applied_) return;
  const ModeState& mode = applied.mode;
  const bool has_switched = mode.era > mode_.era;
  SOMETIMES(has_switched && mode.mode == Mode::kEventual, "applied.switch_to_eventual");
  SOMETIMES(has_switched && mode.mode == Mode::kStrong, "applied.switch_to_strong");
  SOMETIMES(has_switched && !mode_.absent.empty() && !applied.late.Debtors().empty(),
            "applied.switch_without_member");
  SOMETIMES(applied.coverage.covered.seal() != Index(), "applied.seal");
  applied_ = applied.upto.index;
  mode_ = mode;
}

void Ledger::CheckSent(NodeId from, const EraGossip& gossip) {
  SOMETIMES(std::holds_alternative<EraPull>(gossip.message), "gossip.pull");
  if (const auto* report = std::get_if<EraHave>(&gossip.message)) {
    SOMETIMES(report->gap, "gossip.gap");
    for (const OriginAt& at : report->have.origins()) {
      const LogId id{gossip.era, at.origin};
      INVARIANT(std::max(DurableAt(from, id), sealed_[id]) >= at.seq);
    }
  } else if (const auto* sent = std::get_if<EraEntries>(&gossip.message)) {
    const std::uint64_t last = sent->before.seq.value() + sent->entries.size();
    INVARIANT(sent->entries.empty() || DurableAt(from, {gossip.era, sent->origin}).value() >= last);
  }
}

}  // namespace quorate::property
