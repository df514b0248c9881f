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
  const Txn txn = DecodedTxn(request.txn);
  const bool writes = ShapeOf(txn).writes;
  const auto is_plain = [writes](const TxnOp& op) {
    if (!writes) return std::holds_alternative<GetOp>(op);
    if (const auto* const put = std::get_if<PutOp>(&op)) return put->ttl.kind != Ttl::Kind::kKeep;
    return std::holds_alternative<DeleteOp>(op) || std::holds_alternative<VersionOp>(op);
  };
  const bool has_plain_options =
      (request.kind != Kind::kWrite || request.count == 1) && request.span_ns == 0 &&
      (request.level == Level::kDefault || request.level == Level::kLocal);
  return !request.required_mode && !submitted.id && !request.is_procedure() &&
         request.kind != Kind::kWatch && has_plain_options && txn.compares.empty() &&
         std::ranges::all_of(txn.then, is_plain);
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
    Logged& logged = log->entries.emplace_back(Logged{entry, {}, seq});
    EventualWrites writes;
    DecodeWrites(entry.payload.bytes(), writes);
    for (const EventualWrite& write : writes)
      logged.writes[std::string(write.key)] = {KeyWriteOf(write), write.replaced};
  }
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
    if (log.node == node)
      std::erase_if(log.entries, [](const Logged& one) { return one.unsynced != PersistSeq(); });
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
    for (std::uint64_t seq = &*log == newest ? last.value() : log->entries.size();
         seq > decided.value(); --seq) {
      const auto& writes = log->entries[seq - 1].writes;
      if (const auto write = writes.find(key); write != writes.end()) return &write->second;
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
  const bool is_durable =
      log == nullptr ? !writes : log->entries[seq.value() - 1].unsynced == PersistSeq();
  verdicts_.Expect(Check::kFallbackResult, is_durable, [&] {
    return where() + "shows or acknowledges a fallback write that is not on its disk";
  });
  if (log == nullptr || !writes) return;
  Logged& logged = log->entries[seq.value() - 1];
  logged.acknowledged_at = std::max<std::uint64_t>(verdicts_.event(), 1);
  for (const auto& one : logged.writes) {
    const Write* const before =
        InOverlay(log, OriginSeq(seq.value() - 1), one.first, outcome.serial, model);
    if (before != nullptr && before->may_be_unreadable) continue;
    const Version seen =
        before == nullptr ? Version{log->era.era, outcome.serial.value(), 0xffff} : before->base;
    verdicts_.Expect(Check::kFallbackBase, one.second.base == seen, [&] {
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
  if (log == nullptr) return {};
  const auto& stored = log->entries[seq.value() - 1].writes;
  for (const auto& write : RunReferenceTxn(txn, {}, {}).writes)
    expect(Check::kFallbackResult, stored.contains(write.first), "its entry lacks one of its keys");
  return {log->origin, seq};
}

void FallbackCheck::CheckRead(const SubmittedRequest& submitted, const service::Result& result,
                              const ReferenceModel& model) {
  const Index applied = result.outcome.serial;
  if (applied < model.horizon() || applied > model.applied()) return;
  const auto [log, seq] = NamedBy(submitted.node, submitted.group, result.outcome);
  const Txn txn = DecodedTxn(submitted.request.txn);
  const ModelRows rows = model.RowsFor(txn, applied);
  for (const ReplyRow& row : RowsSeenBy(txn, std::get<TxnResult>(result.body))) {
    KeyWrite due{row.key};
    if (const Write* const own = InOverlay(log, seq, row.key, applied, model)) {
      if (own->may_be_unreadable) continue;
      due = own->write;
    } else if (const auto stored = rows.find(row.key); stored != rows.end()) {
      due = {row.key, stored->second.value, stored->second.expiry_ms};
    }
    const bool is_right =
        row.version == Version{}
            ? !due.value || due.expiry_ms != 0
            : due.value && (!row.value || row.value == due.value) && row.expiry_ms == due.expiry_ms;
    verdicts_.Expect(Check::kFallbackResult, is_right, [&] {
      return absl::StrCat(Render(submitted), " -> ", Render(result), ": fallback must show ",
                          Show(due.value), " at ", RenderBytes(row.key));
    });
  }
}

std::size_t FallbackCheck::EntriesThatPut(GroupId group, const std::string& key,
                                          const std::string& value) const {
  std::size_t count = 0;
  for (const Log& log : logs_) {
    if (log.era.group != group) continue;
    for (const std::vector<Logged>* entries : {&log.entries, &log.forgotten}) {
      for (const Logged& logged : *entries) {
        const auto write = logged.writes.find(key);
        if (write != logged.writes.end() && write->second.write.value == value) ++count;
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

void FallbackContentCheck::OnReply(NodeId node, RequestId id, const Outcome& outcome) {
  const auto taken = writes_.extract({node, id});
  if (taken.empty() || !outcome.by_fallback || outcome.kind != OutcomeKind::kDone) return;
  const ClientRequest& request = taken.mapped();
  TxnBatch batch;
  Token token;
  DecodeTxnBatch(TxnBatchOf(request.payload.bytes()).value_or(""), batch);
  Decode(outcome.token.bytes(), token);
  std::map<std::string, KeyWrite> due;
  for (const Txn& txn : batch.txns) {
    for (const auto& [key, row] : RunReferenceTxn(txn, {}, {.clock = batch.clock}).writes)
      due[key] = row ? KeyWrite{key, row->value, row->expiry_ms} : KeyWrite{key};
  }
  const bool is_stored = std::ranges::any_of(fallback_.logs(), [&](const FallbackCheck::Log& log) {
    const std::uint64_t seq = token.seen.Of(log.origin).value();
    return log.era == EraId{request.group, token.era} && seq > 0 && seq <= log.entries.size() &&
           std::ranges::equal(log.entries[seq - 1].writes, due,
                              [](const auto& stored, const auto& wanted) {
                                return stored.second.write == wanted.second;
                              });
  });
  verdicts_.Expect(Check::kFallbackResult, is_stored, [&] {
    return absl::StrCat("n", node.value(), " g", request.group.value(), ": the fallback entry ",
                        Render(token.seen), " differs from the writes that it acknowledges");
  });
}

}  // namespace quorate::sim
