#include "node/door/transaction.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "node/door/answers.h"
#include "node/door/data_commands.h"
#include "node/door/rows.h"

namespace quorate {
namespace {

constexpr unsigned kMostAttempts = 100;
constexpr unsigned kAttemptsByReading =
    3;  // then the log says whether rows that were only read belong together

struct Attempt {
  Services& services;
  GroupId group;
  bool reads_stale = false;
  bool is_exec = false;
  std::vector<OwnWords> commands;
  absl::btree_map<std::string, Version> watched = {};

  std::vector<std::string> keys = {};  // of all commands, each once
  unsigned attempts = 0;
  // Of the attempt under way.
  std::vector<Outcome> read = {};
  std::size_t missing = 0;
  std::size_t read_bytes = 0;
};
using Shared = std::shared_ptr<Attempt>;

void Begin(const Call& call, const Shared& work);

constexpr std::size_t kMostReadBytes = std::size_t{32} << 20;

Outcome TooMuch() {
  Outcome outcome;
  outcome.kind = OutcomeKind::kNotApplied;
  outcome.refusal = Refusal::kTooBig;
  return outcome;
}

std::vector<std::string_view> ViewOf(const OwnWords& words) { return {words.begin(), words.end()}; }

// The copies of the rows, or why there are none.
absl::StatusOr<Rows> RowsOf(const Attempt& work) {
  Rows rows(DateOf(work.services));
  for (std::size_t i = 0; i < work.keys.size(); ++i) {
    const Outcome& outcome = work.read[i];
    if (outcome.kind != OutcomeKind::kDone)
      return absl::AbortedError(RefusalText(work.services, work.group, outcome));
    const absl::StatusOr<KvReply> reply = DecodeReply(outcome.result.bytes());
    REQUIRE(reply.ok());
    const std::string failure = FailureText(work.services, reply->status);
    if (!failure.empty()) return absl::AbortedError(failure);
    Rows::Cell cell;
    if (reply->status == ReplyStatus::kOk) {
      const ReplyRow& row = reply->rows.at(0);
      cell = {row.value, row.expiry_ms, row.version, false};
    }
    rows.Add(work.keys[i], std::move(cell));
  }
  return rows;
}

// What is not there has no version, and is looked for in vain.
bool IsAsWatched(const Attempt& work, const Rows& rows) {
  return std::all_of(work.watched.begin(), work.watched.end(),
                     [&rows](const auto& one) { return rows.At(one.first).version == one.second; });
}

// Whether all rows stood like this at one moment: none of them was written later than the first one was read. Of a key that is
// absent nobody knows since when.
bool IsOneState(const Attempt& work, const Rows& rows) {
  const auto [first, last] =
      std::minmax_element(work.read.begin(), work.read.end(),
                          [](const Outcome& a, const Outcome& b) { return a.serial < b.serial; });
  if (first->serial == last->serial) return true;
  const std::uint32_t era = first->standing ? first->standing->era : 0;
  return std::all_of(
      rows.cells().begin(), rows.cells().end(), [first = first, era](const auto& one) {
        const Version& version = one.second.version;
        return version != Version{} && (version.era < era || version.ord <= first->serial.value());
      });
}

bool IsOneEra(const Attempt& work) {
  const auto era = [](const Outcome& read) { return read.standing ? read.standing->era : 0; };
  return std::all_of(work.read.begin(), work.read.end(),
                     [&](const Outcome& read) { return era(read) == era(work.read.front()); });
}

bool IsEventual(const Attempt& work) {
  const std::optional<Standing> standing =
      work.read.empty() ? std::nullopt : work.read.front().standing;
  return standing && standing->mode == Mode::kEventual;
}

// What follows from no row needs no condition.
Batch BatchOf(const Attempt& work, const Rows& rows, bool is_eventual) {
  Batch batch;
  for (const auto& [key, cell] : rows.cells()) {
    if (!is_eventual && (cell.counts || work.watched.contains(key))) {
      Condition& condition = batch.conditions.emplace_back();
      condition.key = key;
      if (cell.version != Version{}) condition.must_be = cell.version;
    }
    // In an eventual namespace a key may be there that has not come here yet: it is deleted, too.
    const bool writes = cell.is_changed || (is_eventual && cell.is_deleted);
    if (writes) batch.writes.push_back({key, cell.value, cell.expiry_ms});
  }
  return batch;
}

void Again(const Call& call, const Shared& work) {
  if (work->attempts >= kMostAttempts)
    return call.Error(
        "TRYAGAIN CONTENTION: not applied: other clients kept changing the same keys; retry later");
  Begin(call, work);
}

bool IsOfAnotherEra(const Outcome& outcome) {
  return outcome.kind == OutcomeKind::kNotApplied &&
         (outcome.refusal == Refusal::kWrongMode || outcome.refusal == Refusal::kWrongEpoch);
}

void Commit(const Call& call, const Shared& work, const Batch& batch, std::string reply) {
  ClientRequest request = RequestOf(call, RequestKind::kWrite, EncodeCommand(batch));
  request.require_mode =
      IsEventual(*work) ? Mode::kEventual : Mode::kStrong;  // that it was made for
  work->services.Ask(call, std::move(request),
                     [work, reply = std::move(reply)](const Call& back, const Outcome& outcome) {
                       if (IsOfAnotherEra(outcome) && !back.client().manners.mode)
                         return Again(back, work);
                       if (outcome.kind != OutcomeKind::kDone)
                         return back.Error(RefusalText(work->services, work->group, outcome));
                       const absl::StatusOr<KvReply> done = DecodeReply(outcome.result.bytes());
                       REQUIRE(done.ok());
                       const std::string failure = FailureText(work->services, done->status);
                       if (!failure.empty()) return back.Error(failure);
                       if (done->status == ReplyStatus::kConditionFailed) return Again(back, work);
                       back.Raw(reply);
                     });
}

void OnRead(const Call& call, const Shared& work) {
  for (const Outcome& read : work->read) call.client().gathered_bytes -= read.result.size();
  absl::StatusOr<Rows> rows = RowsOf(*work);
  if (!rows.ok()) return call.Error(std::string(rows.status().message()));
  if (!IsOneEra(*work)) return Again(call, work);
  if (!IsAsWatched(*work, *rows)) return call.Reply([](RespWriter& out) { out.NullArray(); });
  std::string reply;
  RespWriter out(reply, call.client().version);
  if (work->is_exec) out.Array(work->commands.size());
  for (const OwnWords& words : work->commands) {
    const std::vector<std::string_view> views = ViewOf(words);
    FindCommand(views[0])->evaluate(views, *rows, out);
    if (reply.size() > 2 * kMostReplyBytes)
      return call.Error("TOOBIG not applied: the reply would exceed 32 MiB; split the transaction");
  }
  const bool is_eventual = IsEventual(*work);
  const Batch batch = BatchOf(*work, *rows, is_eventual);
  if (batch.writes.empty() && !(is_eventual && rows->depends_on_order())) {
    if (is_eventual || work->read.empty() || IsOneState(*work, *rows)) return call.Raw(reply);
    const bool fits =
        batch.conditions.size() <= work->services.settings().engine.kv.max_batch_operations;
    if (work->attempts < kAttemptsByReading || !fits) return Again(call, work);
    return Commit(call, work, batch, std::move(reply));  // the log confirms it
  }
  if (is_eventual && (rows->depends_on_order() || !work->watched.empty() || work->is_exec)) {
    Outcome refused;
    refused.kind = OutcomeKind::kNotApplied;
    refused.refusal = Refusal::kWrongMode;
    return call.Error(RefusalText(work->services, work->group, refused));
  }
  Commit(call, work, batch, std::move(reply));
}

void Begin(const Call& call, const Shared& work) {
  ++work->attempts;
  work->read.assign(work->keys.size(), Outcome{});
  work->missing = work->keys.size();
  work->read_bytes = 0;
  if (work->keys.empty()) return OnRead(call, work);
  for (std::size_t i = 0; i < work->keys.size(); ++i) {
    const RequestKind kind = work->reads_stale ? RequestKind::kStaleRead : RequestKind::kRead;
    work->services.Ask(call, RequestOf(call, kind, EncodeQuery(Get{work->keys[i]})),
                       [work, i](const Call& back, const Outcome& outcome) {
                         work->read[i] = outcome;
                         work->read_bytes += outcome.result.size();
                         if (work->read_bytes > kMostReadBytes) work->read[i] = TooMuch();
                         back.client().gathered_bytes += work->read[i].result.size();
                         if (--work->missing == 0) OnRead(back, work);
                       });
  }
}

void Run(const Call& call, Attempt attempt) {
  bool writes = false;
  for (const OwnWords& words : attempt.commands) {
    const std::vector<std::string_view> views = ViewOf(words);
    const CommandInfo& info = *FindCommand(views[0]);
    writes = writes || info.access == Access::kWrite;
    for (const std::string_view key : KeysOf(info, views)) attempt.keys.emplace_back(key);
  }
  for (const auto& one : attempt.watched) attempt.keys.push_back(one.first);
  std::sort(attempt.keys.begin(), attempt.keys.end());
  attempt.keys.erase(std::unique(attempt.keys.begin(), attempt.keys.end()), attempt.keys.end());
  attempt.reads_stale = call.client().manners.reads_stale && !writes;
  Begin(call, std::make_shared<Attempt>(std::move(attempt)));
}

}  // namespace

void RunAlone(Services& services, const Call& call, Words words) {
  Run(call, Attempt{.services = services,
                    .group = call.client().manners.space,
                    .commands = {OwnWords(words.begin(), words.end())}});
}

void RunTransaction(Services& services, const Call& call, OpenTransaction transaction) {
  Run(call, Attempt{.services = services,
                    .group = call.client().manners.space,
                    .is_exec = true,
                    .commands = std::move(transaction.commands),
                    .watched = std::move(transaction.watched)});
}

}  // namespace quorate
