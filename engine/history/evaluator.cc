#include "engine/history/evaluator.h"

#include <algorithm>
#include <compare>
#include <utility>

#include "engine/base/match.h"
#include "engine/history/leases.h"
#include "engine/history/paged_read.h"
#include "engine/history/range_rows.h"
#include "engine/history/retention.h"
#include "engine/history/view.h"

namespace quorate::history {
namespace {

// What a query reads before it pauses, in max_range_rows or max_range_bytes. To count only, it reads a fraction of that,
// because key_counts.h is faster.
constexpr std::size_t kPagesAtOnce = 2;
constexpr std::size_t kCountedPartOfPage = 16;

bool HasRelation(std::strong_ordering order, Relation relation) {
  switch (relation) {
    case Relation::kEqual:
      return std::is_eq(order);
    case Relation::kNotEqual:
      return !std::is_eq(order);
    case Relation::kLess:
      return std::is_lt(order);
    case Relation::kGreater:
      return std::is_gt(order);
  }
  UNREACHABLE("a relation was checked when it was decoded");
}

std::strong_ordering CompareTo(const Compare& compare, std::string_view key, std::string_view value,
                               const RowRevisions& revisions) {
  switch (compare.attribute) {
    case Attribute::kKey:
      return key <=> compare.value;
    case Attribute::kWrites:
      return revisions.writes <=> compare.number;
    case Attribute::kCreated:
      return revisions.created <=> compare.number;
    case Attribute::kModified:
      return revisions.modified <=> compare.number;
    case Attribute::kValue:
      return value <=> compare.value;
    case Attribute::kLease:
      return revisions.lease <=> compare.number;
  }
  UNREACHABLE("an attribute was checked when it was decoded");
}

// The steps that work on keys: `If`, `Read`, `Write`, `Erase` and `Import`.
class KeySteps {
 public:
  struct Writer {
    RowOverlay& rows;
    RangeKeys& keys;
  };

  // `writer` is nullptr in a query.
  KeySteps(const TxnContext& context, const RowOverlay& rows, const StagedTable& table,
           const KvMeta& meta, Writer* writer)
      : context_(context),
        table_(table),
        view_(rows, table, meta.history ? meta.history->spans : Spans{}),
        state_(meta.history.value_or(State{})),
        revision_(Signed(meta.revision)),
        writer_(writer) {}

  Result Run(std::span<const Step> steps) {
    is_lone_ = steps.size() == 1;
    Choose(steps);
    if (is_too_big()) return {};
    may_pause_ = writer_ == nullptr;
    if (const Status status = Check(); status != Status::kOk) return {status};
    // The history lacks this request's own writes, so the past is read first.
    for (std::size_t i = 0; i < chosen_.size(); ++i) {
      const auto* const read = std::get_if<Read>(chosen_[i]);
      if (read != nullptr && read->revision > 0) RunRead(*read, result_.steps[i]);
    }
    for (std::size_t i = 0; i < chosen_.size() && !is_too_big(); ++i) {
      RunStep(*chosen_[i], result_.steps[i]);
      result_.steps[i].revision = revision_ + (has_changed_ ? 1 : 0);
    }
    return std::move(result_);
  }

  bool has_changed() const { return has_changed_; }
  std::size_t read_bytes() const { return read_bytes_; }
  // A page of keys counts as a page of bytes, however short their values are. A read that pauses ends its query.
  std::size_t query_cost() const {
    if (has_paused_) return QueryBudget(context_.max_range_bytes);
    const std::size_t pages = visited_ / std::max<std::size_t>(context_.max_range_rows, 1);
    return std::max(read_bytes_, pages * context_.max_range_bytes);
  }
  std::size_t reply_bytes() const { return reply_bytes_; }
  bool is_too_big() const {
    return !may_pause_ && (visited_ > context_.sizes.max_batch_operations ||
                           read_bytes_ > kTxnReadFactor * context_.sizes.max_batch_bytes ||
                           reply_bytes_ > context_.reply_space);
  }

 private:
  void Choose(std::span<const Step> steps) {
    while (!steps.empty()) {
      chosen_.push_back(&steps.front());
      result_.steps.emplace_back();
      const auto* const branch = std::get_if<If>(&steps.front());
      steps = steps.subspan(1);
      if (branch == nullptr) continue;
      bool holds = true;
      for (const Step& compare : steps.first(branch->compares))
        holds &= Holds(std::get<Compare>(compare));
      result_.steps.back().flag = holds;
      steps = steps.subspan(branch->compares);
      Choose(holds ? steps.first(branch->then_steps)
                   : steps.subspan(branch->then_steps, branch->else_steps));
      steps = steps.subspan(branch->then_steps + branch->else_steps);
    }
  }

  bool Holds(const Compare& compare) {
    std::optional<bool> holds;
    ForEachPresent(compare.keys, kCurrent, [&](std::string_view key, const RowView& row) {
      const auto order = CompareTo(compare, key, row.value, RevisionsOf(row, state_));
      holds = holds.value_or(true) && HasRelation(order, compare.relation);
    });
    return holds.value_or(compare.attribute != Attribute::kValue &&
                          HasRelation(CompareTo(compare, {}, {}, {}), compare.relation));
  }

  // The order of these checks is etcd's.
  Status Check() const {
    for (const Step* const step : chosen_) {
      const auto* const write = std::get_if<Write>(step);
      if (write == nullptr) continue;
      const Status of_lease = CheckLeaseOf(*write);
      const bool lacks_key = (write->keeps_value || write->keeps_lease) && !Find(write->key);
      if (lacks_key && (!is_lone_ || of_lease == Status::kOk)) return Status::kKeyNotFound;
      if (of_lease != Status::kOk) return of_lease;
    }
    for (const Step* const step : chosen_) {
      const auto* const read = std::get_if<Read>(step);
      if (read == nullptr || read->revision <= 0) continue;
      if (read->revision > revision_) return Status::kFutureRevision;
      if (read->revision < (read->is_continued ? state_.intact_from() - 1 : state_.floor))
        return Status::kCompacted;
    }
    return Status::kOk;
  }

  Status CheckLeaseOf(const Write& write) const {
    std::int64_t id = write.lease;
    if (write.keeps_lease) id = Find(write.key).value_or(RowRevisions{}).lease;
    return id == 0 ? Status::kOk : CheckLease(table_, id, write.key, context_.sizes);
  }

  std::optional<RowRevisions> Find(std::string_view key) const {
    std::optional<RowRevisions> found;
    view_.ForEach({key}, kCurrent, [&](std::string_view /*key*/, const RowView* row) {
      if (row != nullptr) found = RevisionsOf(*row, state_);
      return true;
    });
    return found;
  }

  void ForEachPresent(const KeyRange& keys, std::int64_t revision,
                      absl::FunctionRef<void(std::string_view, const RowView&)> visit) {
    view_.ForEach(keys, revision, [&](std::string_view key, const RowView* row) {
      if (row == nullptr) return true;
      ++visited_;
      read_bytes_ += row->value.size();
      visit(key, *row);
      return !is_too_big();
    });
  }

  void RunStep(const Step& step, StepResult& result) {
    if (const auto* const read = std::get_if<Read>(&step)) {
      if (read->revision <= 0) RunRead(*read, result);
    } else if (const auto* const write = std::get_if<Write>(&step)) {
      RunWrite(*write, result);
    } else if (const auto* const erase = std::get_if<Erase>(&step)) {
      RunErase(*erase, result);
    } else if (const auto* const import = std::get_if<Import>(&step)) {
      RunImport(*import);
    }
    for (const KeyValue& row : result.rows) reply_bytes_ += row.key.size() + row.value.size();
  }

  void RunRead(const Read& read, StepResult& result) {
    const std::int64_t at =
        read.revision <= 0 || read.revision == revision_ ? kCurrent : read.revision;
    SOMETIMES(at != kCurrent, "history.read_of_the_past");
    const auto add = [&](std::string_view key, const RowView& row) {
      ++result.number;
      if (WantsMoreRows(read, result.rows)) AddRow(read, KeyValueOf(key, row, state_), result.rows);
    };
    if (!may_pause_) {
      ForEachPresent(read.keys, at, add);
      return FinishRows(read, result);
    }
    MapLimit counted{.rows = 0, .bytes = 0};  // after the last row that it needs
    view_.ForEach(read.keys, at, [&](std::string_view key, const RowView* row) {
      if (IsTimeToPause(counted)) {
        Read rest = read;
        rest.keys.key = key;
        rest.revision = read.revision > 0 ? read.revision : revision_;
        result.rest = EncodeRest(rest);
        has_paused_ = true;
        return false;
      }
      const std::size_t bytes = row == nullptr ? 0 : row->value.size();
      ++visited_;
      read_bytes_ += bytes;
      if (!WantsMoreRows(read, result.rows)) counted = {counted.rows + 1, counted.bytes + bytes};
      if (row != nullptr) add(key, *row);
      return true;
    });
    if (result.rest.empty() && !read.is_continued) FinishRows(read, result);
  }

  bool IsTimeToPause(MapLimit counted) const {
    const std::size_t rows = context_.max_range_rows;
    const std::size_t bytes = context_.max_range_bytes;
    return visited_ > 0 &&
           (visited_ >= kPagesAtOnce * rows || read_bytes_ >= kPagesAtOnce * bytes ||
            kCountedPartOfPage * counted.rows > rows || kCountedPartOfPage * counted.bytes > bytes);
  }

  // nullptr: the state store has failed.
  RowOverlay::Slot* SlotOf(std::string_view key) {
    const absl::StatusOr<RowOverlay::Slot*> slot = writer_->rows.Find(key);
    table_.Fail(slot.status());
    return slot.value_or(nullptr);
  }

  void RunWrite(const Write& write, StepResult& result) {
    RowOverlay::Slot* const slot = SlotOf(write.key);
    if (slot == nullptr) return;
    RowView row{.version = context_.version, .flags = kRowRevisions, .value = write.value};
    row.revisions = {revision_ + 1, revision_ + 1, 1, write.keeps_lease ? 0 : write.lease};
    if (RowView before; slot->present() && table_.Expect(DecodeRow(slot->stored(), before))) {
      const RowRevisions last = RevisionsOf(before, state_);
      row.revisions.created = last.created;
      row.revisions.writes = last.writes + 1;
      if (write.keeps_lease) row.revisions.lease = last.lease;
      if (write.keeps_value) row.value = before.value;
      if (write.returns_previous) result.rows.push_back(KeyValueOf(write.key, before, state_));
    }
    writer_->rows.Store(write.key, *slot, row);
    has_changed_ = true;
  }

  void RunErase(const Erase& erase, StepResult& result) {
    std::vector<std::string_view> keys;
    ForEachPresent(erase.keys, kCurrent, [&](std::string_view key, const RowView& row) {
      keys.emplace_back(writer_->keys.emplace_back(key));
      if (erase.returns_previous) result.rows.push_back(KeyValueOf(key, row, state_));
    });
    if (is_too_big()) return;
    for (const std::string_view key : keys) {
      if (RowOverlay::Slot* const slot = SlotOf(key)) writer_->rows.Delete(key, *slot);
    }
    result.number = std::ssize(keys);
    has_changed_ |= !keys.empty();
  }

  void RunImport(const Import& import) {
    RowOverlay::Slot* const slot = SlotOf(import.key);
    if (slot == nullptr || (import.lease != 0 && !table_.FindLease(import.lease))) return;
    RowView row{.version = context_.version, .flags = kRowRevisions, .value = import.value};
    if (import.unix_expiry_ms > 0 && import.lease == 0)
      row.expiry_ms = context_.clock.Resolve({Ttl::Kind::kUnixTime, import.unix_expiry_ms});
    row.revisions = {import.created, import.modified, import.writes, import.lease};
    writer_->rows.Store(import.key, *slot, row);
  }

  const TxnContext& context_;
  const StagedTable& table_;
  const View view_;
  const State state_;
  const std::int64_t revision_;  // before the request
  Writer* const writer_;
  absl::InlinedVector<const Step*, 4> chosen_;  // as `result_.steps`
  Result result_;
  bool may_pause_ = false;
  bool has_paused_ = false;
  bool is_lone_ = false;
  bool has_changed_ = false;
  std::size_t visited_ = 0;
  std::size_t read_bytes_ = 0;
  std::size_t reply_bytes_ = 0;
};

bool WorksOnKeys(const Step& step) {
  return std::holds_alternative<If>(step) || std::holds_alternative<Read>(step) ||
         std::holds_alternative<Write>(step) || std::holds_alternative<Erase>(step) ||
         std::holds_alternative<Import>(step);
}

Evaluation LoneResult(Status status, StepResult step, const KvMeta& meta) {
  step.revision = Signed(meta.revision);
  Evaluation done{{status}};
  if (status == Status::kOk) done.result.steps.push_back(std::move(step));
  return done;
}

Evaluation RunKeySteps(KeySteps& run, std::span<const Step> steps) {
  Evaluation done{run.Run(steps)};
  done.is_too_big = run.is_too_big();
  done.read_bytes = run.read_bytes();
  done.reply_bytes = run.reply_bytes();
  return done;
}

// Requires: it is InspectLease or ListLeases.
Status ReadLeases(const Step& step, const RowOverlay& rows, const StagedTable& table,
                  StepResult& result) {
  if (const auto* const inspect = std::get_if<InspectLease>(&step))
    return Inspect(*inspect, rows, table, result);
  result.leases = LeaseIds(table);
  return Status::kOk;
}

Evaluation ApplyKeySteps(std::span<const Step> steps, const TxnContext& context, Recorder& recorder,
                         RangeKeys& keys) {
  RowOverlay& rows = recorder.rows();
  KvMeta& meta = recorder.meta();
  const Size before = meta.size + rows.growth();
  KeySteps::Writer writer{rows, keys};
  KeySteps run(context, rows, recorder.table(), meta, &writer);
  Evaluation done = RunKeySteps(run, steps);
  done.is_over_quota = !meta.quota.quota.Allows(before, meta.size + rows.growth());
  if (done.is_too_big || done.is_over_quota) {
    SOMETIMES(run.has_changed(), "history.rolled_back");
    recorder.Rollback();
  } else if (run.has_changed()) {
    meta.revision = Next(meta.revision);
    recorder.Commit();
  } else {
    recorder.CommitWithoutEvents();
  }
  return done;
}

Status ApplyLoneStep(const Step& step, const TxnContext& context, Recorder& recorder,
                     RangeKeys& keys, StepResult& result) {
  State& state = *recorder.state();
  const std::int64_t revision = Signed(recorder.meta().revision);
  Leases leases(recorder, state, keys, context);
  if (const auto* const renew = std::get_if<Renew>(&step)) return leases.Run(*renew, result);
  if (const auto* const grant = std::get_if<Grant>(&step)) return leases.Run(*grant, result);
  if (const auto* const revoke = std::get_if<Revoke>(&step)) return leases.Run(*revoke, result);
  if (const auto* const age = std::get_if<Age>(&step)) return leases.Run(*age, result);
  if (const auto* const compact = std::get_if<Compact>(&step))
    return Run(*compact, revision, state);
  if (const auto* const trim = std::get_if<Trim>(&step)) {
    result.number = Run(*trim, revision, recorder.table(), state);
    return Status::kOk;
  }
  if (const auto* const start = std::get_if<StartSpans>(&step)) {
    Run(*start, revision, state);
    return Status::kOk;
  }
  return ReadLeases(step, recorder.rows(), recorder.table(), result);
}

Evaluation ApplyWellFormed(std::span<const Step> steps, const TxnContext& context,
                           Recorder& recorder, RangeKeys& keys) {
  StepResult result;
  Status status = Status::kOk;
  if (const auto* const configure = std::get_if<Configure>(steps.data())) {
    if (recorder.meta().late.is_open()) return LoneResult(Status::kLateWrites, {}, recorder.meta());
    Run(*configure, recorder.meta());
  } else if (recorder.state() == nullptr) {
    status = Status::kNoHistory;
  } else if (WorksOnKeys(steps.front())) {
    return ApplyKeySteps(steps, context, recorder, keys);
  } else {
    status = ApplyLoneStep(steps.front(), context, recorder, keys, result);
  }
  recorder.Commit();
  return LoneResult(status, std::move(result), recorder.meta());
}

}  // namespace

absl::StatusOr<Evaluation> ApplyRequest(std::span<const Step> steps, const TxnContext& context,
                                        Recorder& recorder, RangeKeys& keys) {
  if (!IsRequest(steps)) return Evaluation{{Status::kMalformed}};
  Evaluation done = ApplyWellFormed(steps, context, recorder, keys);
  if (!recorder.table().status().ok()) return recorder.table().status();
  return done;
}

absl::StatusOr<Evaluation> AnswerRequest(std::span<const Step> steps, const TxnContext& context,
                                         const RowOverlay& rows, const KvMeta& meta) {
  if (!IsRequest(steps) || Writes(steps)) return Evaluation{{Status::kMalformed}};
  if (!meta.history || meta.mode.mode != Mode::kStrong) return Evaluation{{Status::kNoHistory}};
  const StagedTable table(rows.map(), rows.space(), *context.limits);
  Evaluation done;
  if (WorksOnKeys(steps.front())) {
    KeySteps run(context, rows, table, meta, nullptr);
    done = RunKeySteps(run, steps);
    done.read_bytes = run.query_cost();
  } else {
    StepResult result;
    const Status status = ReadLeases(steps.front(), rows, table, result);
    done = LoneResult(status, std::move(result), meta);
    done.read_bytes = Encode(done.result).size();
  }
  if (!table.status().ok()) return table.status();
  return done;
}

}  // namespace quorate::history
