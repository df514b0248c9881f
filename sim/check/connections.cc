#include "sim/check/connections.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/check/own_writes.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

using RequestForm = ConnectionRequest::Kind;

// Of the keys and values in the result of a history request.
std::size_t ReturnedHistoryBytes(const service::Result& result) {
  const auto* const txn = std::get_if<TxnResult>(&result.body);
  history::Result decoded;
  if (txn == nullptr || txn->results.empty() ||
      !Decode(txn->results[0].value.value_or(""), decoded))
    return 0;
  std::size_t bytes = 0;
  for (const history::StepResult& step : decoded.steps) {
    for (const history::KeyValue& row : step.rows) bytes += row.key.size() + row.value.size();
  }
  return bytes;
}

// Of values, and of the keys of ranges.
std::size_t ReturnedBytes(const service::Result& result) {
  std::size_t bytes = 0;
  const auto add = [&bytes](const std::vector<ReplyRow>& rows) {
    for (const ReplyRow& row : rows) bytes += row.key.size() + row.value.value_or("").size();
  };
  if (const auto* const txn = std::get_if<TxnResult>(&result.body)) {
    for (const OpResult& op : txn->results) {
      bytes += op.value.value_or("").size();
      add(op.rows);
    }
  }
  return bytes;
}

// Whether both modes serve it.
bool SuitsEveryMode(const SubmittedRequest& submitted, const TxnShape& shape) {
  const ConnectionRequest& request = submitted.request;
  const bool is_merged = !request.is_procedure() && shape.is_mergeable && shape.rewritten.empty();
  if (request.required_mode || submitted.id || shape.is_history || (shape.writes && !is_merged))
    return false;
  if (request.kind == RequestForm::kWrite)
    return request.count == 1 || request.count == kQuorumOfCopies.value();
  return request.level != ConnectionRequest::Level::kLinearizable &&
         (request.span_ns == 0 || request.is_procedure());
}

// Those that it has declared, or used in its last run. nullopt: it has used a range.
std::optional<std::set<std::string>> KeysOfProcedure(const SubmittedRequest& submitted,
                                                     const TxnShape& shape) {
  std::set<std::string> keys;
  if (!submitted.request.is_stepwise) keys.insert(shape.keys.begin(), shape.keys.end());
  const auto [run, place] = submitted.last_run();
  for (const RoundRun::Step& step : run->members[place].steps) {
    const TxnShape used = ShapeOf(ExecutedPartOf(DecodedTxn(step.txn), step.result));
    if (used.has_unnamed_keys) return std::nullopt;
    keys.insert(used.keys.begin(), used.keys.end());
  }
  return keys;
}

}  // namespace

ConnectionCheck::ConnectionCheck(Verdicts& verdicts, const SerialChecker& serial,
                                 const EraRecord& eras, Cluster cluster)
    : verdicts_(verdicts),
      serial_(serial),
      eras_(eras),
      cluster_(std::move(cluster)),
      ledger_(verdicts, serial, eras,
              cluster_.late == nullptr ? nullptr : &cluster_.late->fallback()),
      results_(verdicts, serial, eras, ledger_),
      procedures_(verdicts, cluster_.request_timeout, cluster_.election_timeout) {}

void ConnectionCheck::OnSubmitted(std::uint32_t client, SubmittedRequest submitted) {
  std::deque<SubmittedRequest>& pending = connections_[client].pending;
  verdicts_.Expect(Check::kBufferedBytes, pending.size() < cluster_.limits.max_pipeline, [&] {
    return absl::StrCat(Render(submitted), " is accepted after ", pending.size(),
                        " unanswered requests");
  });
  const Txn txn = DecodedTxn(submitted.request.txn);
  submitted.committed = serial_.committed(submitted.group);
  submitted.event = verdicts_.event();
  bool is_retry = false;
  if (const std::optional<service::WriteId>& id = submitted.id) {
    const auto [first, is_new] =
        first_attempts_.try_emplace({submitted.group, id->session, id->seq}, submitted.committed);
    submitted.committed = first->second;
    is_retry = !is_new;
  }
  if (ShapeOf(txn).writes && !is_retry) ledger_.OnSubmitted(submitted.group, txn);
  submitted.number = procedures_.OnSubmitted(submitted);
  pending.push_back(std::move(submitted));
}

void ConnectionCheck::OnCommitted(GroupId group, Index index, const Entry& entry) {
  ledger_.OnCommitted(group, index, entry);
  const ReferenceModel* const model = serial_.model(group);
  if (cluster_.own_writes != nullptr && model != nullptr)
    cluster_.own_writes->OnCommitted(group, index, entry, *model);
}

void ConnectionCheck::OnClusterTime(std::uint32_t client, std::uint64_t now_ms) {
  for (SubmittedRequest& submitted : connections_[client].pending) {
    submitted.earliest_ms = std::min(submitted.earliest_ms, now_ms);
    submitted.latest_ms = std::max(submitted.latest_ms, now_ms);
  }
}

void ConnectionCheck::OnResults(std::uint32_t client, std::span<const service::Result> results,
                                MonoTime now) {
  Connection& connection = connections_[client];
  if (!verdicts_.Expect(
          Check::kConnectionAnswered, results.size() <= connection.pending.size(),
          [&] { return absl::StrCat("c", client, " gets more results than it sent requests"); }))
    return;
  CheckBuffered(connection, results);
  for (const service::Result& result : results) OnResult(connection, result, now);
}

void ConnectionCheck::OnStalled(std::uint32_t client) {
  const std::deque<SubmittedRequest>& pending = connections_[client].pending;
  verdicts_.Expect(Check::kConnectionAnswered, pending.empty(),
                   [&] { return absl::StrCat(Render(pending.front()), " is never answered"); });
}

void ConnectionCheck::OnResult(Connection& connection, const service::Result& result,
                               MonoTime now) {
  SubmittedRequest submitted = std::move(connection.pending.front());
  connection.pending.pop_front();
  // A procedure may share the timeout of the request before it.
  if (std::exchange(connection.was_last_done, result.is_done()))
    procedures_.CheckNotStarved(submitted, result, now);
  procedures_.OnResult(submitted, result, now);
  const RequestForm kind = submitted.request.kind;
  if (kind == RequestForm::kWait) return CheckWait(connection, submitted, result);
  if (kind == RequestForm::kUnwatch) {
    connection.watched.clear();
    connection.has_failed_watch = false;
    return;
  }
  if (kind == RequestForm::kWatch) DropWatchedKeys(connection, submitted.request);
  if (submitted.request.uses_watches()) UseWatches(connection, submitted, result);
  const TxnShape shape = ShapeOf(DecodedTxn(submitted.request.txn));
  if (kind == RequestForm::kWatch) NoteWatch(connection, DecodedTxn(submitted.request.txn), result);
  if (result.outcome.kind == OutcomeKind::kNotApplied) {
    CheckRefusal(submitted, result, now);
    if (shape.writes && !submitted.id)
      ledger_.OnSettled(submitted.group, DecodedTxn(submitted.request.txn), {});
  }
  if (!result.is_done() || shape.operations == 0) return;
  const std::optional<SerialPoint> point = result.outcome.by_fallback
                                               ? LocateFallback(submitted, result)
                                               : results_.Locate(submitted, result);
  if (!point) return;
  // In fallback, a refresh of an absent key has no entry.
  const bool writes = shape.writes && !(point->is_eventual && submitted.request.is_procedure()) &&
                      !(point->by_fallback && point->dot == OriginAt{});
  Finished later{std::move(submitted), *point, writes, std::nullopt};
  later.is_empty_write = shape.writes && !writes && point->by_fallback;
  later.answered_at = verdicts_.event();
  if (!shape.has_unnamed_keys) later.keys.emplace(shape.keys.begin(), shape.keys.end());
  if (later.submitted.request.is_procedure() && !later.submitted.request.uses_watches())
    later.keys = KeysOfProcedure(later.submitted, shape);
  if (shape.history_keys)
    later.keys.emplace(shape.history_keys->begin(), shape.history_keys->end());
  // An attempt may get the result of an earlier one on another connection.
  if (later.submitted.id) return;
  if (cluster_.late != nullptr && cluster_.late->is_used())
    CheckLateWrites(connection, later, result);
  for (const Finished& earlier : connection.finished) CheckOrder(earlier, later);
  if (connection.finished.size() == kRemembered) connection.finished.pop_front();
  connection.finished.push_back(std::move(later));
}

// ---- late writes ---------------------------------------------------------------------------------------

std::optional<SerialPoint> ConnectionCheck::LocateFallback(const SubmittedRequest& submitted,
                                                           const service::Result& result) {
  const ReferenceModel* const model = serial_.model(submitted.group);
  if (model == nullptr || cluster_.late == nullptr) return std::nullopt;
  const Txn txn = DecodedTxn(submitted.request.txn);
  const OriginAt dot = cluster_.late->fallback().OnResult(submitted, result, *model);
  // So it must not be in the Raft log as well.
  if (ShapeOf(txn).writes) ledger_.OnSettled(submitted.group, txn, WriteFate::kEventual);
  if (std::get<TxnResult>(result.body).status != ReplyStatus::kOk) return std::nullopt;
  const Index index = result.outcome.serial;
  SerialPoint point{
      .era = model->StrongEraAt(index), .by_fallback = true, .index = index, .dot = dot};
  const Token seen = submitted.at_least.value_or(Token());
  verdicts_.Expect(Check::kResultInRealTime,
                   seen.era <= point.era && seen.seen.Of(OriginId()).value() <= index.value(), [&] {
                     return absl::StrCat(Render(submitted), " -> ", Render(result),
                                         ": it misses entries that it had to see");
                   });
  return point;
}

void ConnectionCheck::CheckLateWrites(const Connection& connection, const Finished& later,
                                      const service::Result& result) const {
  const SubmittedRequest& submitted = later.submitted;
  cluster_.late->CheckOwnWrites(submitted, later.keys, result);
  if (submitted.at_least) cluster_.late->CheckToken(submitted, result, *submitted.at_least);
  for (const Finished& earlier : connection.finished) {
    if (earlier.writes && earlier.point.dot != OriginAt{} &&
        earlier.submitted.group == submitted.group && earlier.Overlaps(later))
      cluster_.late->CheckEarlierWrite(submitted, later.keys, result,
                                       {earlier.point.era, earlier.point.dot});
  }
}

// ---- watches -------------------------------------------------------------------------------------------

// Leaves the read of the keys that are not watched yet.
void ConnectionCheck::DropWatchedKeys(const Connection& connection, ConnectionRequest& watch) {
  std::set<std::string> added;
  TxnOps gets;
  for (const std::string& key : ShapeOf(DecodedTxn(watch.txn)).keys) {
    if (!connection.watched.contains(key) && added.insert(key).second)
      gets.emplace_back(GetOp{*added.find(key), false});
  }
  watch.txn = EncodedTxn(gets);
}

void ConnectionCheck::NoteWatch(Connection& connection, const Txn& gets,
                                const service::Result& result) {
  const auto* const read = std::get_if<TxnResult>(&result.body);
  if (!result.is_done() || (read != nullptr && read->status != ReplyStatus::kOk)) {
    connection.watched.clear();
    connection.has_failed_watch = true;
  } else if (read != nullptr) {
    for (const ReplyRow& row : RowsSeenBy(gets, *read)) connection.watched[row.key] = row.version;
  }
}

void ConnectionCheck::UseWatches(Connection& connection, SubmittedRequest& submitted,
                                 const service::Result& result) {
  const bool has_failed = std::exchange(connection.has_failed_watch, false);
  const bool is_refused = result.failure == service::Failure::kWatchFailed &&
                          result.outcome.kind == OutcomeKind::kNotApplied;
  verdicts_.Expect(Check::kWatchedKeys, is_refused == has_failed, [&] {
    return absl::StrCat(
        Render(submitted), " -> ", Render(result),
        has_failed ? ", although a watch had failed" : ", although no watch had failed");
  });
  Txn compares;
  const std::map<std::string, Version> watched = std::exchange(connection.watched, {});
  for (const auto& [key, version] : watched)
    compares.compares.push_back(
        {.key = key, .test = TxnCompare::Test::kVersion, .version = version});
  submitted.has_watched_keys = !watched.empty();
  submitted.request.txn.insert(0, EncodeTxn(compares));
}

// ---- refusals, order and waits -------------------------------------------------------------------------

void ConnectionCheck::CheckRefusal(const SubmittedRequest& submitted, const service::Result& result,
                                   MonoTime now) {
  const ConnectionRequest& request = submitted.request;
  const Refusal refusal = result.outcome.refusal;
  const TxnShape shape = ShapeOf(DecodedTxn(request.txn));
  const auto expect = [&](bool holds, const char* why) {
    verdicts_.Expect(Check::kNoNeedlessError, holds,
                     [&] { return absl::StrCat(Render(submitted), " -> ", Render(result), why); });
  };
  if (!submitted.id && (refusal == Refusal::kSwitching ||
                        (refusal == Refusal::kWrongEpoch && !request.required_mode)))
    expect(now >= submitted.timeout_at, " before the request timeout");
  if (refusal == Refusal::kLatePending && cluster_.late != nullptr && !request.is_procedure() &&
      !shape.has_unnamed_keys && !shape.is_history)
    cluster_.late->CheckWait(submitted,
                             std::set<std::string>(shape.keys.begin(), shape.keys.end()));
  if (refusal == Refusal::kWrongMode)
    expect(!SuitsEveryMode(submitted, shape), ", but both modes serve it");
  if (refusal == Refusal::kMalformed) expect(false, ", but it is well-formed");
}

bool ConnectionCheck::Finished::Overlaps(const Finished& other) const {
  if (!keys || !other.keys) return true;
  const std::set<std::string>& others = *other.keys;
  return std::ranges::any_of(*keys, [&](const std::string& key) { return others.contains(key); });
}

void ConnectionCheck::CheckOrder(const Finished& earlier, const Finished& later) {
  const bool overlap = earlier.Overlaps(later);
  // A write runs concurrently with requests for other keys, before it is known whether it will store anything.
  const bool may_be_reordered = (earlier.is_empty_write || later.is_empty_write) &&
                                later.submitted.event < earlier.answered_at;
  const bool both_read = !earlier.writes && !later.writes && !may_be_reordered;
  if (earlier.submitted.group != later.submitted.group || (!both_read && !overlap)) return;
  const SerialPoint& a = earlier.point;
  const SerialPoint& b = later.point;
  // The leader acknowledges a strong write before this node has applied it.
  // A procedure that only reads may share the commit of others, unless it may be stale itself.
  const bool may_be_logged = earlier.writes || (earlier.submitted.request.is_procedure() &&
                                                !earlier.submitted.may_be_stale());
  if (may_be_logged && !a.is_eventual && !later.writes && !b.is_eventual &&
      later.submitted.may_be_stale())
    return;
  bool is_in_order = a.position <= b.last_position;
  if (a.era != b.era) {
    is_in_order = a.era < b.era;
  } else if (a.by_fallback || b.by_fallback) {
    // `CheckLateWrites` covers what follows a fallback write.
    const bool saw_later_write =
        a.by_fallback && b.by_fallback && later.writes && !earlier.writes && a.dot >= b.dot;
    is_in_order = a.index <= b.index && !saw_later_write;
  } else if (a.is_eventual && b.dot == OriginAt{}) {
    const VersionVector owed = a.dot != OriginAt{} ? VectorOf(a.dot) : a.seen;
    is_in_order = b.seen.Covers(owed) || !eras_.history.IsTracked({later.submitted.group, a.era}) ||
                  b.seen.Covers(eras_.holders.Surviving({later.submitted.group, a.era}, owed));
  } else if (a.is_eventual && a.dot == OriginAt{}) {
    is_in_order = !a.seen.Holds(b.dot);
  } else if (a.is_eventual) {
    const Txn txn = DecodedTxn(later.submitted.request.txn);
    const auto overwrites_stored = [&a](const TxnOp& op) {
      const auto* const put = std::get_if<PutOp>(&op);
      const auto* const erase = std::get_if<DeleteOp>(&op);
      return (put != nullptr && a.stored.contains(std::string(put->key))) ||
             (erase != nullptr && a.stored.contains(std::string(erase->key)));
    };
    is_in_order = a.dot < b.dot || (a.dot == b.dot && std::none_of(txn.then.begin(), txn.then.end(),
                                                                   overwrites_stored));
  }
  verdicts_.Expect(Check::kConnectionOrder, is_in_order, [&] {
    return absl::StrCat(Render(later.submitted), " takes effect before its connection's earlier ",
                        Render(earlier.submitted.request));
  });
}

bool ConnectionCheck::MayHold(NodeId node, GroupId group, const SerialPoint& write) const {
  const ReferenceModel* const model = serial_.model(group);
  const auto holds_verdict = [&] {
    const std::optional<Index> at =
        model == nullptr ? std::nullopt : model->late().DecidedAt(write.era, write.dot);
    return at && cluster_.holds(node, group, *at);
  };
  if (write.by_fallback) return holds_verdict();
  if (!write.is_eventual) return cluster_.holds(node, group, write.index);
  const EraId era{group, write.era};
  if (!eras_.history.IsTracked(era) || eras_.disks.HoldsOrLost(node, era, write.dot)) return true;
  for (const OwedEntry& owed : eras_.holders.OutsideCut(era)) {
    if (owed.dot == write.dot) return holds_verdict();
  }
  const std::optional<Index> end = eras_.history.At(era).ended;
  return end && cluster_.holds(node, group, *end);
}

void ConnectionCheck::CheckWait(const Connection& connection, const SubmittedRequest& wait,
                                const service::Result& result) {
  const auto* const replicas = std::get_if<service::Replicas>(&result.body);
  std::size_t holders = 0;
  for (std::uint32_t number = 1; number <= cluster_.nodes; ++number) {
    const NodeId node(number);
    const auto is_held = [&](const Finished& one) {
      // A strong result with an odd position has changed nothing.
      const bool has_effect = one.writes && one.point.position.first % 2 == 0;
      return !has_effect || one.submitted.group != wait.group ||
             MayHold(node, wait.group, one.point);
    };
    if (node != wait.node &&
        std::all_of(connection.finished.begin(), connection.finished.end(), is_held))
      ++holders;
  }
  verdicts_.Expect(Check::kDurableCopies, replicas != nullptr && replicas->count <= holders, [&] {
    return absl::StrCat(Render(wait), " -> ", Render(result), ", but only ", holders,
                        " other disks hold the connection's writes");
  });
}

// Results that are taken at once were buffered together. A query is sent while there is space, so it may overshoot with
// its limit and its last read, and so may the oldest request. Writes start while there is space, a limited number at a time.
void ConnectionCheck::CheckBuffered(const Connection& connection,
                                    std::span<const service::Result> results) {
  for (const bool writes : {false, true}) {
    std::size_t total = 0;
    std::size_t largest = 0;
    for (std::size_t i = 0; i < results.size(); ++i) {
      std::size_t bytes = ReturnedBytes(results[i]);
      if (bytes == 0) continue;
      const TxnShape shape = ShapeOf(DecodedTxn(connection.pending[i].request.txn));
      if (shape.writes != writes) continue;
      if (shape.is_history) bytes = ReturnedHistoryBytes(results[i]);
      total += bytes;
      largest = std::max(largest, bytes);
    }
    const std::size_t overshoot = writes ? (cluster_.limits.max_returned_values + 1) * largest
                                         : BytesOfAQuery(cluster_.kv) + 2 * largest;
    verdicts_.Expect(
        Check::kBufferedBytes, total <= cluster_.limits.max_buffered_bytes + overshoot, [&] {
          return absl::StrCat("n", connection.pending.front().node.value(), " has buffered ", total,
                              " bytes of results of ", writes ? "writes" : "reads",
                              " for a connection; the limit is ",
                              cluster_.limits.max_buffered_bytes, " and the largest has ", largest);
        });
  }
}

}  // namespace quorate::sim
