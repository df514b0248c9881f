// Eventual eras: what clients ask and are told, against the entries that there are.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/eventual/token.h"
#include "engine/kv/txn.h"
#include "sim/check/eras.h"
#include "sim/check/eras_show.h"
#include "sim/history/call_text.h"

namespace quorate::sim {

void Eras::OnRequest(NodeId node, const ClientRequest& request) {
  const EraId* latest = Latest(request.group);
  if (latest == nullptr) return OnWriteBeforeEra(node, request);
  nodes_[node].early_writes.erase(request.id);  // of an earlier boot
  Group& group = groups_.at(*latest);
  nodes_[node].asked.insert_or_assign(request.id, Asked{request, *latest, group.acked_by_majority});
}

void Eras::OnWriteBeforeEra(NodeId node, const ClientRequest& request) {
  nodes_[node].early_writes.insert_or_assign(request.id, std::pair(request.group, request.payload));
}

void Eras::MarkRetimed(NodeId node, GroupId number, const Payload& command,
                       const Outcome& outcome) {
  Token seen;
  if (outcome.token.empty() || !DecodeToken(number, outcome.token.bytes(), seen)) return;
  const auto group = groups_.find({number, seen.era});
  TxnBatch batch;
  if (group == groups_.end() || !TxnBatchOf(command.bytes()) ||
      !DecodeTxnBatch(command.bytes().substr(1), batch))
    return;
  const std::optional<OriginAt> dot = AckedBy(group->second, node, seen.seen);
  for (const Txn& txn : batch.txns) {
    for (const std::string& key : ShapeOf(txn).refreshed) {
      const auto writes = group->second.writes.find(key);
      if (writes == group->second.writes.end()) continue;
      for (Write& write : writes->second) write.is_retimed |= write.dot == dot;
    }
  }
}

void Eras::OnQuery(NodeId id, RequestId request, std::uint64_t date_ms) {
  Node& node = nodes_[id];
  const auto asked = node.asked.find(request);
  if (asked == node.asked.end()) return;
  asked->second.date_ms = date_ms;
  verdicts_.Expect(Check::kMergeOfVector, !node.stalled.contains(asked->second.request.group), [&] {
    return Where(id, asked->second.era) + "serves rows that it knows have diverged";
  });
}

void Eras::OnReply(NodeId id, RequestId request, const Outcome& outcome) {
  Node& node = nodes_[id];
  if (const auto early = node.early_writes.extract(request))
    MarkRetimed(id, early.mapped().first, early.mapped().second, outcome);
  const auto found = node.asked.find(request);
  if (found == node.asked.end()) return;
  Asked asked = std::move(found->second);
  node.asked.erase(found);
  if (outcome.kind != OutcomeKind::kDone) return;
  // A later strong era served it. RequestCheck checks its place in the log.
  if (outcome.token.empty() && outcome.serial != Index()) return;
  // A deferred read. The client's side checks that none reaches a client.
  if (asked.request.kind != RequestKind::kWrite && outcome.result.empty()) return;
  const absl::StatusOr<KvReply> reply = DecodeReply(outcome.result.bytes());
  Token seen;
  const bool good = reply.ok() && DecodeToken(asked.request.group, outcome.token.bytes(), seen) &&
                    groups_.contains({asked.request.group, seen.era});
  if (!verdicts_.Expect(Check::kWellFormedAnswer, good || groups_.at(asked.era).dropped, [&] {
        return Where(id, asked.era) + "a response without a reply or a token";
      }))
    return;
  if (!good) return;
  const EraId era{asked.request.group, seen.era};
  Group& group = groups_.at(era);
  if (group.dropped) return;
  Token brought;
  DecodeToken(asked.request.group, asked.request.token.bytes(), brought);
  verdicts_.Expect(Check::kSeenIsShown, brought.era <= seen.era, [&] {
    return absl::StrCat(Where(id, era), "answers a client that has seen era ", brought.era);
  });
  if (era != asked.era) asked.floor = {};  // it lags, or there was a switch meanwhile
  asked.era = era;
  if (asked.request.kind != RequestKind::kWrite)
    return CheckRead(group, id, asked, *reply, seen.seen);
  CheckWrite(group, id, asked, *reply, seen.seen);
  const std::optional<OriginAt> dot = AckedBy(group, id, seen.seen);
  if (!dot) return;
  const bool needs_quorum =
      asked.request.copies == kQuorumOfCopies || asked.request.copies == kAllCopies;
  // A node that has not noticed its rollback has forgotten the fence, so its copy can make a late write's quorum.
  const auto has_copy = [&](NodeId one) { return IsOnDiskOf(one, era, *dot); };
  if (group.ended &&
      ((needs_quorum && std::ranges::none_of(group.unaware, has_copy)) ||
       !(IsAbsent(id, era) ||
         WasRestored(id, era)))) {  // it waited for others, and was told once it stood in the cut
    const bool is_lost = StandsOnlyWithLost(era, *dot);
    verdicts_.Expect(Check::kFate, is_lost || group.cut.Holds(*dot), [&] {
      return Where(id, era) + "acknowledges " + Show(*dot) + ", which the next era begins without";
    });
    return;
  }
  group.acked.push_back({*dot, HoldersOf(era, *dot), needs_quorum});
  if (MajorityHoldsNow(era, *dot)) group.acked_by_majority.Raise(dot->origin, dot->seq);
}

std::optional<OriginAt> Eras::AckedBy(const Group& group, NodeId node, const VersionVector& token) {
  std::optional<OriginAt> dot;
  for (const auto& [origin, maker] : group.makers) {
    if (maker == node && token.Of(origin) > OriginSeq()) dot = {origin, token.Of(origin)};
  }
  return dot;
}

void Eras::CheckWrite(Group& group, NodeId id, const Asked& asked, const KvReply& reply,
                      const VersionVector& seen) {
  const EraId number = asked.era;
  const auto where = [&] { return Where(id, number); };
  const std::optional<OriginAt> acked = AckedBy(group, id, seen);
  if (!verdicts_.Expect(Check::kFate, acked.has_value(),
                        [&] { return where() + "acknowledges a write that has no entry"; }))
    return;
  const OriginAt dot = *acked;
  const auto log = group.logs.find(dot.origin);
  const bool made = log != group.logs.end() && dot.seq.value() <= log->second.size();
  if (!verdicts_.Expect(Check::kFate, made, [&] {
        return absl::StrCat(where(), "acknowledges ", Show(dot), ", which was never created");
      }))
    return;
  const Copies copies = asked.request.copies;
  const std::size_t holders = HoldersOf(number, dot);
  const bool enough = copies == kQuorumOfCopies ? MajorityHolds(number, dot)
                      : copies == kAllCopies    ? AllHold(number, dot)
                                                : VotersHold(number, dot, copies.value());
  const bool is_late = (IsAbsent(id, number) || WasRestored(id, number)) && !group.cut.Holds(dot);
  verdicts_.Expect(Check::kFate, (group.ended && !is_late) || enough, [&] {
    return absl::StrCat(where(), "acknowledges ", Show(dot), " on ", holders,
                        " disks; the client requested ", copies.value());
  });
  const Stamp stamp = log->second[dot.seq.value() - 1].stamp;
  CheckTxnWrites(group, id, asked, reply, dot);
  std::set<std::string> wanted;
  Token brought;
  DecodeToken(asked.request.group, asked.request.token.bytes(), brought);
  brought.seen = brought.era == number.era ? OwedToClient(number, brought.seen) : VersionVector();
  TxnBatch batch;
  if (!brought.seen.empty() &&
      DecodeTxnBatch(TxnBatchOf(asked.request.payload.bytes()).value_or(""), batch)) {
    for (const Txn& txn : batch.txns) {
      const TxnShape shape = ShapeOf(txn);
      for (const std::string& key : shape.keys) {
        if (shape.is_blind) wanted.insert(key);
      }
    }
  }
  for (const std::string& key : wanted) {
    const auto writes = group.writes.find(key);
    if (writes == group.writes.end()) continue;
    const auto own = std::find_if(writes->second.begin(), writes->second.end(),
                                  [&](const Write& write) { return write.dot == dot; });
    if (own == writes->second.end()) continue;
    for (const Write& other : writes->second) {
      if (other.dot == dot || !brought.seen.Holds(other.dot)) continue;
      verdicts_.Expect(Check::kSeenIsShown, Finds(group, *own, other), [&] {
        return absl::StrCat(where(), "does not see ", Show(other.dot), " for ", Show(dot),
                            ", whose client had seen it");
      });
    }
  }
  verdicts_.Expect(Check::kSeenIsShown, seen.Covers(brought.seen), [&] {
    return absl::StrCat(where(), "answers a client that has seen ", Render(brought.seen), " with ",
                        Render(seen));
  });
  for (const OriginAt& at : brought.seen.origins()) {
    const auto theirs = group.logs.find(at.origin);
    if (theirs == group.logs.end() || at.seq.value() > theirs->second.size()) continue;
    verdicts_.Expect(Check::kSeenIsShown, theirs->second[at.seq.value() - 1].stamp < stamp, [&] {
      return absl::StrCat(where(), "timestamps ", Show(dot), " before ", Show(at),
                          ", which its client had seen");
    });
  }
}

// Each write names the version that it replaced or refreshed. SW-20 checks that this is not older than the node's own last write.
// A key that the entry does not write had any row that its client had not seen replaced.
void Eras::CheckTxnWrites(Group& group, NodeId id, const Asked& asked, const KvReply& reply,
                          OriginAt dot) {
  const std::optional<std::string_view> bytes = TxnBatchOf(asked.request.payload.bytes());
  TxnBatch batch;
  if (!bytes || !DecodeTxnBatch(*bytes, batch)) return;
  Token brought;
  DecodeToken(asked.request.group, asked.request.token.bytes(), brought);
  const VersionVector seen =
      brought.era == asked.era.era ? OwedToClient(asked.era, brought.seen) : VersionVector();
  EntryWrites entry{.earliest_ms = MillisOf(group.logs.at(dot.origin)[dot.seq.value() - 1].stamp)};
  entry.latest_ms = std::max(entry.earliest_ms, group.latest_date_ms);
  std::set<std::string> refreshed;
  bool reads_rows = false;
  for (const Txn& txn : batch.txns) {
    const TxnShape shape = ShapeOf(txn);
    reads_rows = reads_rows || (!shape.writes && !shape.keys.empty()) || !shape.refreshed.empty();
    for (const std::string& key : shape.keys) entry.keys.try_emplace(key);
    refreshed.insert(shape.refreshed.begin(), shape.refreshed.end());
  }
  for (auto& of_key : group.writes) {
    auto& [key, writes] = of_key;
    const auto own = std::find_if(writes.rbegin(), writes.rend(),
                                  [dot](const Write& one) { return one.dot == dot; });
    const bool is_written = own != writes.rend();
    if (!is_written && !entry.keys.contains(key)) continue;
    EntryWrites::Key& about = entry.keys[key];
    if (is_written) {
      own->is_retimed = refreshed.contains(key);
      about.is_refresh = own->refreshed != Version{};
      about.write.emplace(own->value
                              ? std::optional(ModelRow{*own->value, Version{}, own->expiry_ms})
                              : std::nullopt);
    }
    const Write* const floor = Latest(group, of_key, seen);
    const Version found = !is_written ? Version{} : about.is_refresh ? own->version : own->replaced;
    const Write* last_own = nullptr;
    for (const Write& other : writes) {
      if (other.dot.origin == dot.origin && other.dot.seq < dot.seq) last_own = &other;
    }
    // The write of a node that had not noticed its rollback comes back if the later one was removed before it was covered.
    const std::vector<Index> removed =
        group.unaware.empty() ? std::vector<Index>() : group.coverage.RemovedAt(key, writes);
    const auto hides = [&removed, first = writes.data()](const Write* later, const Write& other) {
      if (later == nullptr || !other.IsBefore(*later)) return false;
      if (removed.empty()) return true;
      const Index later_at = removed[static_cast<std::size_t>(later - first)];
      const Index other_at = removed[static_cast<std::size_t>(&other - first)];
      return later_at == Index() || (other_at != Index() && other_at <= later_at);
    };
    about.before.clear();
    for (const Write& other : writes) {
      const bool fits = !is_written || other.version == found;
      const bool is_outdated = refreshed.contains(key) && hides(floor, other);
      const bool is_overwritten = !is_written && hides(last_own, other);
      if (other.dot == dot || !fits || is_outdated || is_overwritten) continue;
      about.before.push_back(
          other.value ? std::optional(ModelRow{*other.value, other.version, other.expiry_ms})
                      : std::nullopt);
    }
    if (about.before.empty() || (!is_written && floor == nullptr && last_own == nullptr))
      about.before.emplace_back();
  }
  verdicts_.Expect(
      Check::kEventualResult,
      (reads_rows && IsSpoiled(id, asked.era.group)) || IsRightReplyToWrites(batch, reply, entry),
      [&] {
        return absl::StrCat(Where(id, asked.era), "the reply ", Render(reply), " or the entry ",
                            Show(dot), " does not follow from ", RenderTransactions(*bytes));
      });
}

void Eras::CheckTxnReads(const Group& group, NodeId id, const Asked& asked, const KvReply& reply,
                         const VersionVector& seen, Index applied) {
  const std::string_view bytes = TxnBatchOf(asked.request.payload.bytes()).value_or("");
  TxnBatch batch;
  if (!DecodeTxnBatch(bytes, batch)) return;
  const auto writes_rows = [](const Txn& txn) { return ShapeOf(txn).writes; };
  if (std::any_of(batch.txns.begin(), batch.txns.end(), writes_rows)) return;
  MergedRows merged;
  merged.earliest_ms = std::max(asked.date_ms, group.date_ms);
  merged.latest_ms = std::max(merged.earliest_ms, group.latest_date_ms);
  std::set<std::string> named;
  bool needs_all = false;
  for (const Txn& txn : batch.txns) {
    const TxnShape shape = ShapeOf(txn);
    named.insert(shape.keys.begin(), shape.keys.end());
    needs_all |= shape.has_unnamed_keys;
  }
  for (const KeyWrites& writes : group.writes) {
    const std::string& key = writes.first;
    if (!needs_all && !named.contains(key)) continue;
    const Write* const latest = Latest(group, writes, seen, applied);
    if (latest != nullptr && latest->value)
      merged.rows[key] = {*latest->value, latest->version, latest->expiry_ms};
    if (latest == nullptr || latest->value || latest->dot == OriginAt{}) ++merged.max_stored_keys;
  }
  verdicts_.Expect(asked.check_of_rows, IsRightReplyToReads(batch, reply, merged, limits_), [&] {
    std::string rows;
    for (const auto& [key, row] : merged.rows) rows += " " + ShowRow(key, row);
    return absl::StrCat(Where(id, asked.era), "answers ", RenderTransactions(bytes), " with ",
                        Render(reply), "; expected it to follow from the merge of ", Render(seen),
                        ":", rows.empty() ? " no rows" : rows);
  });
}

const Eras::Write* Eras::WriteIn(EraId era, OriginAt dot, const std::string& key) const {
  const Group& group = groups_.at(era);
  const auto writes = group.writes.find(key);
  if (writes == group.writes.end()) return nullptr;
  const auto write = std::find_if(writes->second.rbegin(), writes->second.rend(),
                                  [dot](const Write& one) { return one.dot == dot; });
  return write == writes->second.rend() ? nullptr : &*write;
}

std::vector<const Eras::Write*> Eras::RowsAt(EraId era, const VersionVector& seen,
                                             const std::string& key) const {
  const Group& group = groups_.at(era);
  const auto writes = group.writes.find(key);
  if (writes == group.writes.end()) return {nullptr};
  std::vector<const Write*> rows = {Winner(group, *writes, seen, Index())};
  if (group.restored.empty()) return rows;
  for (const Index applied : group.coverage.Removals()) {
    const Write* const row = Winner(group, *writes, seen, applied);
    if (row != rows.back()) rows.push_back(row);
  }
  return rows;
}

const Eras::Write* Eras::LatestAt(EraId era, const VersionVector& seen, Index applied,
                                  const std::string& key) const {
  const Group& group = groups_.at(era);
  return Latest(group, *group.writes.find(key), seen, applied);
}

std::size_t Eras::EntriesThatPut(GroupId number, const std::string& key,
                                 const std::string& value) const {
  std::size_t count = 0;
  for (const auto& [era, group] : groups_) {
    const auto writes = era.group == number ? group.writes.find(key) : group.writes.end();
    if (writes == group.writes.end()) continue;
    for (const Write& write : writes->second)
      count += write.is_put() && write.value == value ? 1 : 0;
  }
  return count;
}

const Eras::Write* Eras::Latest(const Group& group, const KeyWrites& key, const VersionVector& seen,
                                Index applied) {
  const std::vector<Write>& writes = key.second;
  const Write* latest = nullptr;
  for (const Write& write : writes) {
    if (seen.Holds(write.dot) && (latest == nullptr || latest->IsBefore(write))) latest = &write;
  }
  if (group.restored.empty() || latest == nullptr || (latest->value && latest->expiry_ms == 0))
    return latest;
  // A restored node's write stands if the later ones were removed before it was covered.
  const std::vector<Index> removed = group.coverage.RemovedAt(key.first, writes);
  const Write* revived = nullptr;
  for (std::size_t i = 0; i < writes.size(); ++i) {
    if (!seen.Holds(writes[i].dot) || (removed[i] != Index() && removed[i] <= applied)) continue;
    if (revived == nullptr || revived->IsBefore(writes[i])) revived = &writes[i];
  }
  if (revived != nullptr && revived != latest) ReachMark("era.key_brought_back");
  return revived == nullptr ? latest : revived;
}

const Eras::Write* Eras::Winner(const Group& group, const KeyWrites& key, const VersionVector& seen,
                                Index applied) {
  const Write* winner = Latest(group, key, seen, applied);
  return winner != nullptr && winner->value ? winner : nullptr;
}

void Eras::CheckRead(const Group& group, NodeId id, const Asked& asked, const KvReply& reply,
                     const VersionVector& seen) {
  if (IsSpoiled(id, asked.era.group)) return;
  const EraId number = asked.era;
  const auto where = [&] { return Where(id, number); };
  Token brought;
  DecodeToken(asked.request.group, asked.request.token.bytes(), brought);
  brought.seen = brought.era == number.era ? OwedToClient(number, brought.seen) : VersionVector();
  verdicts_.Expect(Check::kSeenIsShown, seen.Covers(brought.seen), [&] {
    return absl::StrCat(where(), "shows ", Render(seen), " to a client that has seen ",
                        Render(brought.seen));
  });
  const bool quorum = asked.request.read_level == ReadLevel::kQuorum;
  verdicts_.Expect(
      Check::kQuorumRead, !quorum || seen.Covers(StillThere(number, asked.floor)), [&] {
        return absl::StrCat(where(), "shows ", Render(seen), " to a quorum read that arrived when ",
                            Render(asked.floor), " was acknowledged by a majority");
      });
  const VersionVector& durable = nodes_[id].durable[number];
  verdicts_.Expect(Check::kShownIsDurable, group.ended || durable.Covers(seen), [&] {
    return absl::StrCat(where(), "shows ", Render(seen), ", its disk holds ", Render(durable));
  });
  if (group.restored.empty()) return CheckTxnReads(group, id, asked, reply, seen, Index());
  // The reply does not say which removals its node had applied.
  const Verdicts before = verdicts_;
  std::vector<Index> removals = group.coverage.Removals();
  removals.insert(removals.begin(), Index());
  for (auto applied = removals.rbegin(); applied != removals.rend(); ++applied) {
    verdicts_ = before;
    CheckTxnReads(group, id, asked, reply, seen, *applied);
    if (!verdicts_.found() && verdicts_.passed_over() == before.passed_over()) return;
  }
}

void Eras::OnShown(NodeId node, EraId era, Payload query, const KvReply& reply,
                   const VersionVector& merged, std::uint64_t date_ms) {
  Asked asked;
  asked.date_ms = date_ms;
  asked.era = era;
  asked.request.group = era.group;
  asked.request.kind = RequestKind::kStaleRead;
  asked.request.payload = std::move(query);
  asked.check_of_rows = Check::kMergeOfVector;
  const Group& group = groups_.at(era);
  CheckRead(group, node, asked, reply, Expand(era, merged));
}

}  // namespace quorate::sim
