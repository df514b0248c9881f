#include "sim/check/fallback_check.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "sim/check/eras_show.h"
#include "sim/history/late_model.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

// Its result promises nothing that another node could contradict.
bool IsPlainRequest(const SubmittedRequest& submitted) {
  using Kind = ConnectionRequest::Kind;
  using Level = ConnectionRequest::Level;
  const ConnectionRequest& request = submitted.request;
  const bool has_plain_options =
      (request.kind != Kind::kWrite || request.count == 1) && request.span_ns == 0 &&
      (request.level == Level::kDefault || request.level == Level::kLocal);
  return !request.required_mode && !submitted.id && !request.is_procedure() &&
         request.kind != Kind::kWatch && has_plain_options &&
         SuitsFallback(DecodedTxn(request.txn));
}

// Whether the operation has written its key.
bool HasWritten(const TxnOp& op, const OpResult& result) {
  if (std::holds_alternative<PutOp>(op) || std::holds_alternative<DeleteOp>(op)) return true;
  if (result.status != OpStatus::kOk) return false;
  if (const auto* const change = std::get_if<ChangeFieldsOp>(&op))
    return result.number > 0 || (!change->is_set && !change->removes);
  if (const auto* const rename = std::get_if<RenameOp>(&op)) return rename->key != rename->to;
  return std::holds_alternative<ExpireOp>(op);
}

bool HasWritten(const TxnBatch& batch, const std::vector<TxnResult>& results) {
  for (std::size_t i = 0; i < batch.txns.size(); ++i) {
    for (std::size_t j = 0; j < batch.txns[i].then.size(); ++j) {
      if (HasWritten(batch.txns[i].then[j], results.at(i).results.at(j))) return true;
    }
  }
  return false;
}

// The writes of the batch on these rows. nullopt: the rows give other results.
std::optional<std::map<std::string, KeyWrite>> WritesOfBatch(const TxnBatch& batch,
                                                             const std::vector<TxnResult>& results,
                                                             ModelRows rows) {
  const auto is_alike = [](const TxnOp& op, const OpResult& a, const OpResult& b) {
    return std::holds_alternative<DeleteOp>(op) ||
           (a.status == b.status && a.number == b.number && a.value == b.value);
  };
  std::map<std::string, KeyWrite> writes;
  for (std::size_t i = 0; i < batch.txns.size(); ++i) {
    const ModelTxn done = RunReferenceTxn(batch.txns[i], rows, {.clock = batch.clock});
    for (std::size_t j = 0; j < batch.txns[i].then.size(); ++j) {
      if (!is_alike(batch.txns[i].then[j], done.result.results.at(j), results.at(i).results.at(j)))
        return std::nullopt;
    }
    for (const auto& [key, row] : done.writes) {
      writes[key] = row ? KeyWrite{key, row->value, row->expiry_ms} : KeyWrite{key};
      rows.erase(key);
      if (row) rows[key] = *row;
    }
  }
  return writes;
}

// Whether it holds once some of the rows after `from` that have an expiry time are gone. That depends on the node's clock.
bool HoldsWithoutExpired(const ModelRows& rows, ModelRows::const_iterator from, ModelRows present,
                         absl::FunctionRef<bool(const ModelRows&)> holds) {
  if (from == rows.end()) return holds(present);
  const ModelRows without = present;
  present.insert(*from);
  return HoldsWithoutExpired(rows, std::next(from), std::move(present), holds) ||
         (from->second.expiry_ms != 0 &&
          HoldsWithoutExpired(rows, std::next(from), without, holds));
}

}  // namespace

void FallbackCheck::OnLogDamaged(NodeId node) {
  for (Log& log : logs_) {
    for (Logged& logged : log.entries) {
      for (auto& one : logged.writes) one.second.may_be_unreadable |= log.node == node;
    }
  }
}

void FallbackCheck::OnAppend(NodeId node, PersistSeq seq, const AppendOrigin& append) {
  const EraId era{append.group, append.era};
  auto log = std::ranges::find_if(
      logs_, [&](const Log& one) { return one.era == era && one.origin == append.origin; });
  if (log == logs_.end()) log = logs_.insert(log, {era, append.origin, node});
  verdicts_.Expect(Check::kOneDot,
                   log->node == node && append.first.value() == log->entries.size() + 1, [&] {
                     return absl::StrCat("n", node.value(), " g", era.group.value(),
                                         ": writes fallback ", Show({append.origin, append.first}),
                                         " after entry ", log->entries.size());
                   });
  for (const OriginEntry& entry : append.entries) {
    verdicts_.Expect(
        Check::kLateIsKept, std::exchange(log->expired_ms, 0) <= MillisOf(entry.stamp), [&] {
          return absl::StrCat("n", node.value(), " g", era.group.value(),
                              ": a compaction has left out a key that had not expired");
        });
    Logged logged{entry, {}, seq, 0, verdicts_.event()};
    EventualWrites writes;
    DecodeWrites(entry.payload.bytes(), writes);
    for (const EventualWrite& write : writes) {
      const std::string key(write.key);
      logged.writes[key] = {
          KeyWriteOf(write),  write.replaced, false, StampOfFallback(write, entry.stamp), false,
          write.value_version};
      const Write* const last = LastWrite(*log, key);
      logged.writes[key].is_put =
          !write.is_refresh && (last == nullptr || last->write.value != write.value);
      logged.is_copy |= !write.seen.empty();
      if (!write.seen.empty()) CheckCopy(*log, key, logged.writes[key]);
    }
    logged.awaits_reply = !logged.is_copy && !writes.empty();
    log->entries.push_back(std::move(logged));
  }
}

const FallbackCheck::Write* FallbackCheck::LastWrite(const Log& newest,
                                                     const std::string& key) const {
  for (auto log = logs_.rbegin(); log != logs_.rend(); ++log) {
    if (log->era != newest.era || log->node != newest.node) continue;
    for (auto logged = log->entries.rbegin(); logged != log->entries.rend(); ++logged) {
      if (const auto write = logged->writes.find(key); write != logged->writes.end())
        return &write->second;
    }
  }
  return nullptr;
}

// A copy repeats the node's last write of its key. A put that has expired may become a delete.
void FallbackCheck::CheckCopy(const Log& newest, const std::string& key, const Write& copy) {
  const Write* const last = LastWrite(newest, key);
  if (last != nullptr && last->may_be_unreadable) return;
  const bool is_same =
      last != nullptr && last->base == copy.base && last->made == copy.made &&
      last->refreshes == copy.refreshes &&
      (last->write == copy.write || (last->write.expiry_ms != 0 && !copy.write.value));
  verdicts_.Expect(Check::kFallbackResult, is_same, [&] {
    return absl::StrCat("n", newest.node.value(), " g", newest.era.group.value(),
                        ": a compaction changes the fallback write of ", RenderBytes(key));
  });
}

std::uint64_t FallbackCheck::AppendedAt(EraId era, NodeId node, Stamp stamp) const {
  for (const Log& log : logs_) {
    if (log.era != era || log.node != node) continue;
    for (const Logged& logged : log.entries) {
      if (logged.entry.stamp == stamp) return logged.appended_at;
    }
  }
  return 0;
}

const FallbackCheck::Logged* FallbackCheck::Find(EraId era, OriginAt dot) const {
  for (const Log& log : logs_) {
    if (log.era == era && log.origin == dot.origin && dot.seq != OriginSeq() &&
        dot.seq.value() <= log.entries.size())
      return &log.entries[dot.seq.value() - 1];
  }
  return nullptr;
}

bool FallbackCheck::OnCompacted(NodeId node, EraId era, OriginAt dot, OriginAt upto,
                                const ReferenceModel& model) {
  Logged* deleted = nullptr;
  Log* newest = nullptr;
  std::map<std::string, std::pair<OriginAt, Logged*>> last;  // that is durable
  for (Log& log : logs_) {
    for (std::size_t i = 0; log.era == era && log.node == node && i < log.entries.size(); ++i) {
      const OriginAt at{log.origin, OriginSeq(i + 1)};
      Logged& logged = log.entries[i];
      if (at == dot) deleted = &logged;
      newest = &log;
      if (logged.unsynced != PersistSeq()) continue;
      for (const auto& write : logged.writes) last[write.first] = {at, &logged};
    }
  }
  if (deleted == nullptr || deleted->unsynced != PersistSeq()) return false;
  OriginAt into;
  for (const auto& [key, write] : deleted->writes) {
    const auto& [at, logged] = last.at(key);
    if (at > upto) {
      into = std::max(into, at);
      // It has inherited the promise.
      if (logged->acknowledged_at == 0) logged->acknowledged_at = verdicts_.event();
      continue;
    }
    Write& final_write = logged->writes.at(key);
    final_write.is_forgotten = true;
    const Index base(final_write.base.ord);
    const ModelRows stored =
        base < model.horizon() ? ModelRows() : model.RowsFor({{}, {GetOp{key}}, {}}, base);
    if (write.may_be_unreadable) continue;
    const std::uint64_t stored_ms = stored.empty() ? 1 : stored.begin()->second.expiry_ms;
    if (stored_ms == 0 || final_write.write.expiry_ms == 0) return false;
    newest->expired_ms = std::max({newest->expired_ms, stored_ms, final_write.write.expiry_ms});
  }
  deleted->compacted_into = into;
  return true;
}

void FallbackCheck::OnDurable(NodeId node, PersistSeq upto) {
  for (Log& log : logs_) {
    if (log.node != node) continue;
    for (auto at = log.entries.rbegin(); at != log.entries.rend() && at->unsynced != PersistSeq();
         ++at) {
      if (at->unsynced <= upto) at->unsynced = {};
    }
  }
}

void FallbackCheck::OnCrash(NodeId node, PersistSeq surviving) {
  OnDurable(node, surviving);
  for (Log& log : logs_) {
    if (log.node != node) continue;
    std::erase_if(log.entries, [](const Logged& one) { return one.unsynced != PersistSeq(); });
    for (Logged& logged : log.entries) logged.awaits_reply = false;
    log.is_closed = true;
  }
}

void FallbackCheck::OnRestored(NodeId node, GroupId group,
                               const std::vector<RecoveredOrigin>& kept) {
  for (Log& log : logs_) {
    if (log.node != node || log.era.group != group) continue;
    const auto copy = std::ranges::find_if(kept, [&](const RecoveredOrigin& one) {
      return one.era == log.era.era && one.origin == log.origin;
    });
    const std::uint64_t last = copy == kept.end() ? 0 : copy->last.seq.value();
    for (; log.entries.size() > last; log.entries.pop_back())
      log.forgotten.push_back(log.entries.back());
  }
}

std::pair<FallbackCheck::Log*, OriginSeq> FallbackCheck::NamedBy(NodeId node, GroupId group,
                                                                 const Outcome& outcome) {
  Token token;
  Decode(outcome.token.bytes(), token);
  for (Log& log : logs_) {
    const OriginSeq seq = token.seen.Of(log.origin);
    if (log.node == node && log.era == EraId{group, token.era} && seq != OriginSeq() &&
        seq.value() <= log.entries.size())
      return {&log, seq};
  }
  return {};
}

// The overlay also has the logs of the node's earlier boots.
const FallbackCheck::Write* FallbackCheck::InOverlay(const Log* newest, OriginSeq last,
                                                     const std::string& key, Index applied,
                                                     const ReferenceModel& model) const {
  if (newest == nullptr) return nullptr;
  for (auto log = logs_.rbegin(); log != logs_.rend(); ++log) {
    if (log->era != newest->era || log->node != newest->node || log->origin > newest->origin)
      continue;
    const OriginSeq decided = model.late().CursorAt(log->era.era, log->origin, applied);
    for (std::uint64_t seq = &*log == newest ? last.value() : log->entries.size(); seq > 0; --seq) {
      const auto& writes = log->entries[seq - 1].writes;
      if (const auto write = writes.find(key); write != writes.end())
        return seq > decided.value() ? &write->second : nullptr;
    }
  }
  return nullptr;
}

void FallbackCheck::OnReply(NodeId node, GroupId group, RequestKind kind, const Outcome& outcome,
                            const ReferenceModel& model) {
  const auto where = [&] {
    return absl::StrCat("n", node.value(), " g", group.value(), " at index ",
                        outcome.serial.value(), ": ");
  };
  verdicts_.Expect(
      Check::kFallbackScope,
      outcome.serial <= model.applied() && model.late().At(outcome.serial).policy.is_allowed,
      [&] { return where() + "serves by fallback, which is not allowed"; });
  const auto [log, seq] = NamedBy(node, group, outcome);
  const bool writes = kind == RequestKind::kFallbackWrite;
  const bool is_durable = log == nullptr || log->entries[seq.value() - 1].unsynced == PersistSeq();
  verdicts_.Expect(Check::kFallbackResult, is_durable, [&] {
    return where() + "shows or acknowledges a fallback write that is not on its disk";
  });
  if (log == nullptr) return;
  Logged& logged = log->entries[seq.value() - 1];
  // A crash has taken its acknowledgement, but from now on a client relies on it.
  if (log->is_closed && logged.acknowledged_at == 0) logged.acknowledged_at = verdicts_.event();
  if (!writes) return;
  if (!std::exchange(logged.awaits_reply, false))
    return;  // the batch has only refreshed absent keys
  logged.acknowledged_at = std::max<std::uint64_t>(verdicts_.event(), 1);
  for (const auto& one : logged.writes) {
    const Write* const before =
        InOverlay(log, OriginSeq(seq.value() - 1), one.first, outcome.serial, model);
    if (before != nullptr && before->may_be_unreadable) continue;
    const Version applied{log->era.era, outcome.serial.value(), 0xffff};
    const Version seen = before == nullptr ? applied : before->base;
    // A compaction may have forgotten the key, and the node has then shown the stored row.
    const bool is_right = one.second.base == seen ||
                          (before != nullptr && before->is_forgotten && one.second.base == applied);
    verdicts_.Expect(Check::kFallbackBase, is_right, [&] {
      return absl::StrCat(where(), "a fallback write of ", RenderBytes(one.first), " has the base ",
                          one.second.base.ord, ", but its node showed that key as of index ",
                          seen.ord);
    });
  }
}

OriginAt FallbackCheck::OnResult(const SubmittedRequest& submitted, const service::Result& result,
                                 const ReferenceModel& model) {
  const auto expect = [&](Check check, bool holds, const char* what) {
    return verdicts_.Expect(check, holds, [&] {
      return absl::StrCat(Render(submitted), " -> ", Render(result), ": ", what);
    });
  };
  if (!expect(Check::kFallbackScope, IsPlainRequest(submitted), "fallback must not serve it"))
    return {};
  const auto [log, seq] = NamedBy(submitted.node, submitted.group, result.outcome);
  const auto* const told = std::get_if<TxnResult>(&result.body);
  if (told == nullptr || told->status != ReplyStatus::kOk) return {};
  const Txn txn = DecodedTxn(submitted.request.txn);
  if (!ShapeOf(txn).writes) CheckRead(submitted, result, model);
  const auto is_ok = [&](const TxnOp& op) {
    return HasWritten(op, told->results.at(static_cast<std::size_t>(&op - txn.then.data())));
  };
  if (log == nullptr || (ShapeOf(txn).writes && std::ranges::none_of(txn.then, is_ok))) return {};
  const auto& stored = log->entries[seq.value() - 1].writes;
  for (const auto& write : RunReferenceTxn(txn, {}, {}).writes)
    expect(
        Check::kFallbackResult,
        stored.contains(write.first) || std::ranges::contains(ShapeOf(txn).rewritten, write.first),
        "its entry lacks one of its keys");
  return {log->origin, seq};
}

void FallbackCheck::CheckRead(const SubmittedRequest& submitted, const service::Result& result,
                              const ReferenceModel& model) {
  const Index applied = result.outcome.serial;
  if (applied < model.horizon() || applied > model.applied()) return;
  const auto [log, seq] = NamedBy(submitted.node, submitted.group, result.outcome);
  const Txn txn = DecodedTxn(submitted.request.txn);
  const ModelRows rows = model.RowsFor(txn, applied);
  const auto& told = std::get<TxnResult>(result.body);
  std::size_t place = 0;  // every operation of a plain read sees one row
  for (const ReplyRow& row : RowsSeenBy(txn, told)) {
    const TxnOp& get = txn.then.at(place);
    const OpResult& got = told.results.at(place++);
    KeyWrite due{row.key};
    if (const Write* const own = InOverlay(log, seq, row.key, applied, model)) {
      if (own->may_be_unreadable || (own->is_forgotten && rows.contains(row.key))) continue;
      due = own->write;
    } else if (const auto stored = rows.find(row.key); stored != rows.end()) {
      due = {row.key, stored->second.value, stored->second.expiry_ms};
    }
    const ModelRows shown{{row.key, {due.value.value_or(""), row.version, due.expiry_ms}}};
    const bool is_right =
        row.version == Version{}
            ? !due.value || due.expiry_ms != 0
            : due.value && RunReferenceTxn({{}, {get}, {}}, shown, {}).result.results.at(0) == got;
    verdicts_.Expect(Check::kFallbackResult, is_right, [&] {
      return absl::StrCat(Render(submitted), " -> ", Render(result), ": fallback must show ",
                          Show(due.value), " at ", RenderBytes(row.key));
    });
  }
}

std::optional<ModelRows> FallbackCheck::RowsBefore(const Log* log, OriginSeq next, const Txn& txn,
                                                   Index applied,
                                                   const ReferenceModel& model) const {
  if (applied < model.horizon() || applied > model.applied()) return std::nullopt;
  ModelRows rows = model.RowsFor(txn, applied);
  for (const std::string& key : ShapeOf(txn).keys) {
    const Write* const own = InOverlay(log, OriginSeq(next.value() - 1), key, applied, model);
    if (own == nullptr) continue;
    if (own->may_be_unreadable || own->is_forgotten) return std::nullopt;
    rows.erase(key);
    if (own->write.value) rows[key] = {*own->write.value, own->base, own->write.expiry_ms};
  }
  return rows;
}

std::size_t FallbackCheck::EntriesThatPut(GroupId group, const std::string& key,
                                          const std::string& value) const {
  std::size_t count = 0;
  for (const Log& log : logs_) {
    if (log.era.group != group) continue;
    for (const std::vector<Logged>* entries : {&log.entries, &log.forgotten}) {
      for (const Logged& logged : *entries) {
        const auto write = logged.writes.find(key);
        if (write != logged.writes.end() && write->second.write.value == value && !logged.is_copy &&
            write->second.is_put)
          ++count;
      }
    }
  }
  return count;
}

void FallbackContentCheck::OnRequests(NodeId node, const ClientRequests& requests) {
  for (const ClientRequest& request : requests.requests) {
    writes_.erase({node, request.id});  // of an earlier boot
    if (request.kind == RequestKind::kFallbackWrite) writes_[{node, request.id}] = request;
  }
}

void FallbackContentCheck::OnReply(NodeId node, RequestId id, const Outcome& outcome,
                                   absl::FunctionRef<const ReferenceModel*(GroupId)> model_of) {
  const auto taken = writes_.extract({node, id});
  if (taken.empty() || !outcome.by_fallback || outcome.kind != OutcomeKind::kDone) return;
  const ClientRequest& request = taken.mapped();
  TxnBatch batch;
  Token token;
  std::vector<TxnResult> results;
  DecodeTxnBatch(TxnBatchOf(request.payload.bytes()).value_or(""), batch);
  Decode(outcome.token.bytes(), token);
  DecodeTxnResults(ResultsOf(outcome.result.bytes()), results);
  const auto log = std::ranges::find_if(fallback_.logs(), [&](const FallbackCheck::Log& one) {
    const std::uint64_t seq = token.seen.Of(one.origin).value();
    return one.era == EraId{request.group, token.era} && seq > 0 && seq <= one.entries.size();
  });
  const FallbackCheck::Log* const own = log == fallback_.logs().end() ? nullptr : &*log;
  const OriginSeq seq = own == nullptr ? OriginSeq(1) : token.seen.Of(own->origin);
  // A batch that writes nothing has no entry, and names the one before it.
  const OriginSeq next = own == nullptr || HasWritten(batch, results) ? seq : Next(seq);
  // A key that is only put or deleted may have had any value.
  ModelRows rows;
  for (const Txn& txn : batch.txns) {
    const TxnShape shape = ShapeOf(txn);
    if (shape.refreshed.empty() && shape.rewritten.empty()) continue;
    auto shown = fallback_.RowsBefore(own, next, txn, outcome.serial, *model_of(request.group));
    if (!shown) return;
    rows.merge(*shown);
  }
  const auto is_same = [](const auto& stored, const auto& wanted) {
    return stored.second.write == wanted.second;
  };
  const bool is_stored = HoldsWithoutExpired(rows, rows.begin(), {}, [&](const ModelRows& present) {
    const auto due = WritesOfBatch(batch, results, present);
    return due && (due->empty() ||
                   (own != nullptr &&
                    std::ranges::equal(own->entries[seq.value() - 1].writes, *due, is_same)));
  });
  verdicts_.Expect(Check::kFallbackResult, is_stored, [&] {
    return absl::StrCat("n", node.value(), " g", request.group.value(), ": the fallback entry ",
                        Render(token.seen), " differs from the writes that it acknowledges");
  });
}

}  // namespace quorate::sim
