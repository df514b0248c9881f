#include "sim/check/request_results.h"

#include <algorithm>
#include <span>
#include <vector>

#include "absl/strings/str_cat.h"
#include "sim/check/eras_show.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

using RequestLevel = ConnectionRequest::Level;

// The origin under which a strong namespace's token names a log index (engine/service/consistency.h).
constexpr OriginId kOriginOfTheLog{0};

SerialPoint PointOfRevision(Revision before, Revision after, std::size_t place = 0) {
  // Requests that change nothing have no order among themselves.
  if (before == after) return {.position = {2 * after.value() + 1, 0}};
  return {.position = {2 * after.value(), place}};
}

bool HasRun(const TxnResult& result) {
  return result.status == ReplyStatus::kOk || result.status == ReplyStatus::kConditionFailed;
}

// The compares may come in any order.
bool IsSameTxn(const Txn& a, const Txn& b) {
  if (a.compares.size() < 2) return EncodeTxn(a) == EncodeTxn(b);
  const auto canonical = [](Txn txn) {
    std::multiset<std::string> compares;
    for (const TxnCompare& compare : std::exchange(txn.compares, {}))
      compares.insert(EncodeTxn({.compares = {compare}, .then = {}, .otherwise = {}}));
    return std::pair(compares, EncodeTxn(txn));
  };
  return canonical(a) == canonical(b);
}

// What a retry is told if its session has kept only the head of the reply.
TxnResult WithoutEvicted(TxnResult result) {
  for (OpResult& op : result.results)
    op = {.status = result.status == ReplyStatus::kOk ? op.status : OpStatus::kSkipped};
  return result;
}

TxnClock StartOf(const service::Result& result) {
  return {result.started_ms, result.clock.offset_ms};
}

}  // namespace

bool SubmittedRequest::may_be_stale() const {
  if (request.kind == ConnectionRequest::Kind::kWatch) return false;
  if (request.kind != ConnectionRequest::Kind::kRead) return request.reads_stale;
  return request.span_ns > 0 || request.level == RequestLevel::kLocal ||
         (request.level == RequestLevel::kDefault && request.reads_stale);
}

bool ResultCheck::Expect(Check check, bool holds, const Case& c, const char* what) {
  if (check == Check::kResultOfModel && c.submitted.has_watched_keys) check = Check::kWatchedKeys;
  verdicts_.Expect(check, holds, [&] {
    return absl::StrCat(Render(c.submitted), " -> ", Render(c.result), ": ", what);
  });
  return holds;
}

void ResultCheck::Settle(const Case& c, WriteFate fate) {
  if (c.shape.writes && !c.submitted.id) ledger_.OnSettled(c.submitted.group, c.txn, fate);
}

std::optional<SerialPoint> ResultCheck::Locate(const SubmittedRequest& submitted,
                                               const service::Result& result) {
  const ConnectionRequest& request = submitted.request;
  Case c{submitted, result, DecodedTxn(request.txn), {}};
  c.shape = ShapeOf(c.txn);
  const bool has_body = std::holds_alternative<TxnResult>(result.body);
  Token token;
  if (!Expect(Check::kResultOfModel,
              has_body &&
                  eras_.history.DecodeToken(submitted.group, result.outcome.token.bytes(), token),
              c, "the result is malformed"))
    return std::nullopt;
  const bool is_eventual =
      !result.outcome.token.empty() && eras_.history.IsKnown({submitted.group, token.era});
  const Mode mode = is_eventual ? Mode::kEventual : Mode::kStrong;
  const bool needs_strong = request.level == RequestLevel::kLinearizable ||
                            (request.span_ns > 0 && !request.is_procedure());
  Expect(Check::kResultOfModel,
         request.required_mode.value_or(mode) == mode && !(needs_strong && is_eventual), c,
         "it ran in a mode that it had excluded");
  if (c.shape.has_relative_ttl) {
    Expect(Check::kTtlStart,
           submitted.earliest_ms <= result.started_ms && result.started_ms <= submitted.latest_ms,
           c, "its TTL counts from a time outside the request");
  }
  if (!is_eventual) return LocateStrong(c);
  if (!eras_.history.IsTracked({submitted.group, token.era})) return std::nullopt;
  if (request.is_procedure()) return EventualProcedure(c, token);
  if (c.shape.writes) return EventualWrite(c, token);
  if (result.started_ms == 0) return EventualRead(c, token);
  // It was part of a sequence, whose reply `EraCheckers` has checked.
  const std::optional<OriginAt> dot = eras_.history.At({submitted.group, token.era})
                                          .entries.AcknowledgedBy(submitted.node, token.seen);
  if (!Expect(Check::kEventualResult, dot.has_value(), c, "its sequence has no entry"))
    return std::nullopt;
  return SerialPoint{.era = token.era, .is_eventual = true, .dot = dot.value_or(OriginAt{})};
}

// ---- strong eras ---------------------------------------------------------------------------------------

std::optional<SerialPoint> ResultCheck::LocateStrong(const Case& c) {
  const ReferenceModel* const model = serial_.model(c.submitted.group);
  const Index serial = c.result.outcome.serial;
  if (model == nullptr) return std::nullopt;
  const bool is_stale = !c.shape.writes && c.submitted.may_be_stale();
  Index floor = is_stale ? Index() : c.submitted.committed;
  if (c.submitted.at_least)
    floor = std::max(floor, Index(c.submitted.at_least->seen.Of(kOriginOfTheLog).value()));
  if (!Expect(Check::kResultInRealTime, serial >= floor, c,
              "it misses entries that it had to see") ||
      !Expect(Check::kResultInRealTime, serial <= model->applied(), c,
              "that index is not committed"))
    return std::nullopt;
  if (serial <= model->horizon() && model->horizon() != model->start()) return std::nullopt;
  std::optional<SerialPoint> point;
  if (c.submitted.request.is_procedure()) {
    point = StrongProcedure(c, *model);
  } else if (!c.shape.writes) {
    point = StrongRead(c, *model);
  } else {
    point = StrongTxn(c);
  }
  if (!point) return std::nullopt;
  point->era = model->StrongEraAt(serial);
  point->index = serial;
  return point;
}

// The ledger has checked the rounds that were committed.
std::optional<SerialPoint> ResultCheck::StrongProcedure(const Case& c,
                                                        const ReferenceModel& model) {
  const auto& told = std::get<TxnResult>(c.result.body);
  if (!HasRun(told)) {
    Settle(c, WriteFate::kNoEffect);
    return std::nullopt;
  }
  const auto [run, place] = c.submitted.last_run();
  const Index serial = c.result.outcome.serial;
  const LoggedCommand* const logged = ledger_.Find(c.submitted.group, serial);
  const bool is_logged = logged != nullptr && logged->round.get() == run;
  const RoundEffect effect = ReplayRound(*run, model, Index(serial.value() - (is_logged ? 1 : 0)));
  const RoundRun::Member& own = run->members[place];
  const bool is_right = effect.is_right && own.has_run == (told.status == ReplyStatus::kOk) &&
                        IsSameTxn(DecodedTxn(own.compares + own.txn), c.txn) &&
                        (is_logged || !effect.has_changed[place]);
  if (!Expect(Check::kResultOfModel, is_right, c,
              "the state at that index gives the procedure another result"))
    return std::nullopt;
  Settle(c, effect.has_changed[place] ? WriteFate::kTransaction : WriteFate::kNoEffect);
  const Revision after = model.RevisionAt(serial);
  if (!is_logged || logged->revision_before == after) return PointOfRevision(after, after);
  return PointOfRevision(logged->revision_before, after, place);
}

std::optional<SerialPoint> ResultCheck::StrongRead(const Case& c, const ReferenceModel& model) {
  const auto& told = std::get<TxnResult>(c.result.body);
  std::optional<SerialPoint> point = PointOfRevision(told.revision, told.revision);
  if (c.result.started_ms != 0) {  // it was part of a sequence
    point = MatchLogged(c, told);
  } else if (ReplyToBatch({told}) != model.Answer({.form = Read::Form::kEncoded,
                                                   .encoded = BatchOfOne(c.submitted.request.txn)},
                                                  c.result.outcome.serial)) {
    point.reset();
  }
  Expect(Check::kResultOfModel, point.has_value(), c,
         "the state at that index gives another result");
  return point;
}

std::optional<SerialPoint> ResultCheck::StrongTxn(const Case& c) {
  const auto& told = std::get<TxnResult>(c.result.body);
  // The serial-point check knows the rules of sessions.
  if (c.submitted.id && told.status == ReplyStatus::kSessionUnknown) return std::nullopt;
  std::optional<SerialPoint> point = MatchLogged(c, told);
  if (point) CheckShownVersion(c, told);
  Expect(Check::kResultOfModel, point.has_value(), c, "nothing at that index gives this result");
  return point;
}

// A later transaction of the entry must not have stored another value under the version that the client was shown.
void ResultCheck::CheckShownVersion(const Case& c, const TxnResult& told) {
  if (c.submitted.request.kind != ConnectionRequest::Kind::kWrite ||
      told.status != ReplyStatus::kOk || !std::holds_alternative<VersionOp>(c.txn.then.back()))
    return;
  const ModelRows rows = serial_.model(c.submitted.group)->RowsFor(c.txn, c.result.outcome.serial);
  const std::map<std::string, std::string> puts(c.shape.puts.rbegin(), c.shape.puts.rend());
  for (const auto& [key, value] : puts) {
    const auto row = rows.find(key);
    Expect(Check::kVersions,
           row == rows.end() || row->second.version != told.results.back().version ||
               row->second.value == value,
           c, "another value of its key has the same version");
  }
}

std::optional<SerialPoint> ResultCheck::MatchLogged(const Case& c, const TxnResult& told) {
  const Index serial = c.result.outcome.serial;
  LoggedCommand* const logged = ledger_.Find(c.submitted.group, serial);
  TxnBatch batch;
  std::vector<TxnResult> results;
  if (logged == nullptr || serial <= c.submitted.committed ||
      !DecodeTxnBatch(logged->batch, batch) || !DecodeTxnResults(logged->reply.results, results))
    return std::nullopt;
  std::optional<SerialPoint> point;
  std::optional<WriteFate> fate;
  for (std::size_t i = 0; i < results.size(); ++i) {
    TxnResult expected = results[i];
    if (logged->results_were_evicted && c.submitted.id &&
        told.status == ReplyStatus::kConditionFailed && !HasRun(expected))
      expected = told;  // the head does not tell a failed compare from a refusal
    // What is left of an evicted reply has only the revision after the whole batch.
    if (logged->results_were_evicted && told.revision == logged->reply.revision)
      expected.revision = told.revision;
    const bool is_told =
        told == expected || (logged->results_were_evicted && told == WithoutEvicted(expected));
    if (!is_told || !IsSameTxn(batch.txns[i], c.txn)) continue;
    const Revision before = i == 0 ? logged->revision_before : results[i - 1].revision;
    const SerialPoint candidate = PointOfRevision(before, results[i].revision);
    if (!point) point = candidate;
    point->last_position = candidate.position;
    if (fate) continue;
    if (before == results[i].revision) {
      fate = WriteFate::kNoEffect;
    } else if (c.submitted.id || logged->claimed.insert(i).second) {
      fate = WriteFate::kTransaction;
    }
  }
  if (!fate) return std::nullopt;
  if (c.shape.has_relative_ttl)
    Expect(Check::kTtlStart, batch.clock.now_ms == c.result.started_ms, c,
           "its entry has another start time");
  Settle(c, *fate);
  return point;
}

// ---- eventual eras -------------------------------------------------------------------------------------
// `EraCheckers` checks the engine's replies in full. Here it matters that a request gets the reply that is its own.

std::optional<SerialPoint> ResultCheck::EventualRead(const Case& c, const Token& token) {
  const EraId era{c.submitted.group, token.era};
  for (const ReplyRow& row : RowsSeenBy(c.txn, std::get<TxnResult>(c.result.body))) {
    const auto allowed = eras_.history.At(era).PossibleRows(token.seen, row.key);
    const bool is_right = std::ranges::any_of(allowed, [&](const CreatedWrite* merged) {
      if (merged == nullptr) return row.version == Version{};
      return row.version == merged->version || (row.version == Version{} && merged->expiry_ms != 0);
    });
    std::string expected;
    if (!is_right) {
      for (const CreatedWrite* merged : allowed)
        expected += (expected.empty() ? "the entries that its token names give " : " or ") +
                    ShowRow(row.key, merged != nullptr ? *merged : CreatedWrite{});
    }
    Expect(Check::kEventualResult, is_right, c, expected.c_str());
  }
  if (const std::optional<Token>& at_least = c.submitted.at_least) {
    const bool covers = at_least->era == token.era
                            ? token.seen.Covers(eras_.holders.OwedToClient(
                                  era, eras_.history.Expand(era, at_least->seen)))
                            : at_least->era < token.era;
    Expect(Check::kResultInRealTime, covers, c, "it misses entries that it had to see");
  }
  return SerialPoint{.era = token.era, .is_eventual = true, .seen = token.seen};
}

std::optional<SerialPoint> ResultCheck::EventualProcedure(const Case& c, const Token& token) {
  Settle(c, WriteFate::kNoEffect);
  if (!HasRun(std::get<TxnResult>(c.result.body))) return std::nullopt;
  const auto [run, place] = c.submitted.last_run();
  const RoundRun::Member& own = run->members[place];
  // The later steps of a procedure see its own writes, which it then discards or is refused for.
  if (own.steps.size() != 1 || own.steps[0].result.status == ReplyStatus::kTooBig ||
      !own.keeps_writes)
    return std::nullopt;
  const Txn txn = DecodedTxn(own.steps[0].txn);
  Expect(Check::kEventualResult, !c.shape.is_blind, c,
         "a procedure has written in an eventual era");
  service::Result read = c.result;
  read.body = own.steps[0].result;
  return EventualRead({c.submitted, read, txn, c.shape}, token);
}

std::optional<SerialPoint> ResultCheck::EventualWrite(const Case& c, const Token& token) {
  const EraId era{c.submitted.group, token.era};
  const auto* const told = std::get_if<TxnResult>(&c.result.body);
  if (told != nullptr && !HasRun(*told)) {
    Settle(c, WriteFate::kNoEffect);
    return std::nullopt;
  }
  const std::optional<OriginAt> dot =
      eras_.history.At(era).entries.AcknowledgedBy(c.submitted.node, token.seen);
  const bool has_results = told == nullptr || told->results.size() == c.shape.operations;
  if (!Expect(Check::kEventualResult, dot && c.shape.is_mergeable && has_results, c,
              "it is no result of this write"))
    return std::nullopt;
  SerialPoint point{.era = token.era, .is_eventual = true, .dot = *dot};
  for (const auto& [key, row] : RunReferenceTxn(c.txn, {}, {.clock = StartOf(c.result)}).writes) {
    if (std::ranges::contains(c.shape.rewritten, key)) continue;  // that depends on the stored rows
    const CreatedWrite* const write = eras_.history.At(era).entries.FindWrite(*dot, key);
    Expect(Check::kEventualResult, write != nullptr, c, "its entry lacks one of its keys");
    if (write == nullptr) return std::nullopt;
    const bool shows_version = c.submitted.request.kind == ConnectionRequest::Kind::kWrite;
    if (row && shows_version && row->expiry_ms == 0)
      Expect(Check::kVersions, write->value == row->value, c,
             "another write of its key has the same version");
    if (!row || write->value != row->value) continue;
    point.stored.insert(key);
    if (told != nullptr && std::holds_alternative<VersionOp>(c.txn.then.back()))
      Expect(Check::kEventualResult, told->results.back().version == write->version, c,
             "its entry has another version");
    // A Unix time depends on the wall clock, which may have been set while the write was pending.
    const auto is_by_earlier_clock = [&](const std::string& of) {
      const auto earlier =
          RunReferenceTxn(c.txn, {}, {.clock = {c.result.started_ms, c.submitted.offset_ms}})
              .writes.at(of);
      return earlier && write->expiry_ms == earlier->expiry_ms;
    };
    if (row->expiry_ms != 0 && !write->is_retimed)
      Expect(Check::kTtlStart, write->expiry_ms == row->expiry_ms || is_by_earlier_clock(key), c,
             "its entry has another expiry time");
  }
  Settle(c, WriteFate::kEventual);
  return point;
}

std::string Render(const service::Result& result) {
  const Outcome& outcome = result.outcome;
  std::string text = NameOf(outcome.kind);
  if (outcome.refusal != Refusal::kNone) absl::StrAppend(&text, " ", NameOf(outcome.refusal));
  if (result.failure != service::Failure::kNone)
    absl::StrAppend(&text, " failure=", static_cast<int>(result.failure));
  if (const auto* const txn = std::get_if<TxnResult>(&result.body))
    absl::StrAppend(&text, " ", Render(*txn));
  if (const auto* const replicas = std::get_if<service::Replicas>(&result.body))
    absl::StrAppend(&text, " replicas=", replicas->count);
  if (outcome.by_fallback) text += " by fallback";
  if (outcome.serial != Index()) absl::StrAppend(&text, " @", outcome.serial.value());
  Token token;
  if (!outcome.token.empty() && Decode(outcome.token.bytes(), token))
    absl::StrAppend(&text, " era ", token.era, " ", Render(token.seen));
  return text;
}

std::string Render(const SubmittedRequest& submitted) {
  return absl::StrCat("n", submitted.node.value(), " g", submitted.group.value(), ": ",
                      Render(submitted.request));
}

}  // namespace quorate::sim
