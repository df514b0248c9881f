#include "engine/kv/txn_batch.h"

#include <algorithm>
#include <utility>

#include "engine/base/glob.h"
#include "engine/history/evaluator.h"
#include "engine/history/leases.h"
#include "engine/late/table.h"

namespace quorate {
namespace {

absl::StatusOr<std::optional<std::string_view>> KeepKey(
    absl::StatusOr<std::optional<std::string>> key, RangeKeys& keys) {
  if (!key.ok()) return key.status();
  if (!*key) return std::nullopt;
  return keys.emplace_back(**std::move(key));
}

class OverlaySource final : public TxnSource {
 public:
  OverlaySource(RowOverlay& rows, const KvMeta& meta, RangeKeys& keys)
      : rows_(rows), meta_(meta), keys_(keys) {}

  absl::StatusOr<TxnRow> Find(std::string_view key) override {
    const absl::StatusOr<RowOverlay::Slot*> slot = rows_.Find(key);
    if (!slot.ok()) return slot.status();
    return TxnRow{(*slot)->value(), (*slot)->version(), (*slot)->expiry_ms()};
  }
  absl::StatusOr<TxnRowSize> Measure(std::string_view key) override {
    const absl::StatusOr<RowOverlay::Slot*> slot = rows_.Find(key, ReadNeed::kSummary);
    if (!slot.ok()) return slot.status();
    return TxnRowSize{(*slot)->value_bytes(), (*slot)->expiry_ms()};
  }
  absl::StatusOr<std::optional<std::string_view>> FirstKey(std::string_view from,
                                                           std::string_view to) override {
    return KeepKey(rows_.FirstKey(from, to), keys_);
  }
  std::uint64_t StoredKeys() const override { return (meta_.size + rows_.growth()).rows; }

 private:
  RowOverlay& rows_;
  const KvMeta& meta_;
  RangeKeys& keys_;
};

// Keeps only the last row: a query may look up many.
class QuerySource final : public TxnSource {
 public:
  // `runs` may be nullptr. It gets the runs of more than a page of tombstones.
  QuerySource(const RowOverlay& rows, const KvMeta& meta, TombstoneRuns* runs,
              const TxnContext& context)
      : rows_(rows),
        meta_(meta),
        runs_(runs),
        page_rows_(context.max_range_rows),
        limits_(*context.limits) {}

  absl::StatusOr<TxnRow> Find(std::string_view key) override {
    absl::StatusOr<TxnRow> found = TxnRow();
    if (absl::Status read = Read(key, *found); !read.ok()) found = std::move(read);
    return found;
  }
  absl::StatusOr<std::optional<std::string_view>> FirstKey(std::string_view from,
                                                           std::string_view to) override {
    return KeepKey(rows_.FirstKey(from, to), keys_);
  }
  // A strong era makes no tombstones, and removes inherited ones and expired rows soon, so they end no page.
  absl::Status ForEach(const RangeOp& range, std::size_t rows, Visitor visit) override {
    const std::string_view from = range.from;
    const bool is_strong = meta_.mode.mode == Mode::kStrong;
    const bool uses_runs = runs_ != nullptr && !is_strong;
    const std::string* const known_end = uses_runs ? runs_->EndOfRunAt(from) : nullptr;
    const std::string_view start = known_end == nullptr ? from : std::string_view(*known_end);
    std::string run_end(start);
    std::size_t tombstones = 0;
    bool is_in_run = uses_runs && range.pattern.empty();  // the keys in between may be present
    const auto take = [&](std::string_view key, const RowView& row, bool is_present) {
      is_in_run = is_in_run && row.tombstone();
      if (is_present) return visit(key, {row.value, row.version, row.expiry_ms});
      if (!is_in_run) return is_strong || visit(key, {});
      run_end = key;
      ++tombstones;
      // A page that has skipped a run passes only what a consumer may have deleted since its last call.
      return visit(key, {.ends_page = start != from && tombstones > limits_.tombstones_after_run});
    };
    const MapLimit page{.rows = rows, .bytes = kScanPage.bytes};
    absl::Status scanned = range.keys_only ? ForEachHeader(start, range, page, take, visit)
                                           : rows_.ForEachStored(start, range.to, page, take);
    if (scanned.ok() && uses_runs && (known_end != nullptr || tombstones > page_rows_))
      runs_->Add(from, run_end);
    return scanned;
  }
  std::uint64_t StoredKeys() const override { return meta_.size.rows; }
  // Between transactions.
  void ForgetKeys() { keys_.clear(); }

 private:
  absl::Status ForEachHeader(std::string_view from, const RangeOp& range, MapLimit page,
                             RowOverlay::Visitor take, Visitor visit) const {
    // Afterwards every key is wanted, so that the page soon ends.
    constexpr std::uint64_t kStepsPerRow = 256;
    std::uint64_t steps = range.pattern.empty() ? 0 : kStepsPerRow * page.rows;
    bool has_skipped = false;
    const auto is_wanted = [&](std::string_view key) {
      const bool wanted = steps == 0 || MatchesGlobWithin(range.pattern, key, steps) || steps == 0;
      has_skipped |= !wanted;
      return wanted;
    };
    const std::optional<std::string> rest = rows_.LendHeaders(from, range.to, is_wanted, take);
    if (!rest) return absl::OkStatus();
    if (!has_skipped || *rest == from) return rows_.ForEachStored(*rest, range.to, page, take);
    // Only the first rows of the range were loaded for this page.
    visit(*rest, {.ends_page = true});
    return absl::OkStatus();
  }

  // Leaves `found` as it is if the key is absent.
  absl::Status Read(std::string_view key, TxnRow& found) {
    const absl::StatusOr<std::string_view> stored = rows_.Peek(key, last_);
    if (!stored.ok() || stored->empty()) return stored.status();
    if (!DecodeRow(*stored, row_)) return absl::DataLossError("a stored row is malformed");
    const bool has_expired = IsOver(row_.expiry_ms, rows_.date_ms());
    SOMETIMES(has_expired && meta_.mode.mode == Mode::kEventual, "expiry.hidden_by_the_date");
    if (has_expired || row_.tombstone()) return absl::OkStatus();
    found.value.emplace(row_.value.data(), row_.value.size());
    found.version = row_.version;
    found.expiry_ms = row_.expiry_ms;
    return absl::OkStatus();
  }

  const RowOverlay& rows_;
  const KvMeta& meta_;
  TombstoneRuns* const runs_;
  const std::size_t page_rows_;
  const KvLimits& limits_;
  std::string last_;
  RowView row_;
  RangeKeys keys_;
};

// The merged rows, under this node's unmerged writes, under the earlier writes of the batch.
class UnmergedSource final : public TxnSource {
 public:
  UnmergedSource(RowOverlay& rows, const PreparedRows& prepared,
                 const KeyIndex<EventualWrite*>& earlier)
      : rows_(rows), prepared_(prepared), earlier_(earlier) {}

  absl::StatusOr<TxnRow> Find(std::string_view key) override {
    if (const EventualWrite* const own = earlier_.Find(key))
      return TxnRow{.value = own->value, .expiry_ms = own->expiry_ms};
    const absl::StatusOr<RowOverlay::Slot*> slot = rows_.Find(key);
    if (!slot.ok()) return slot.status();
    const PreparedRows::Row* const own = prepared_.Find(key);
    if (own == nullptr || own->rank <= (*slot)->rank())
      return TxnRow{(*slot)->value(), (*slot)->version(), (*slot)->expiry_ms()};
    SOMETIMES(true, "txn.saw_unmerged_write");
    if (!own->value || IsOver(own->expiry_ms, rows_.date_ms())) return TxnRow{};
    return TxnRow{own->value, own->rank.version, own->expiry_ms};
  }
  absl::StatusOr<TxnRowSize> Measure(std::string_view key) override {
    if (earlier_.Find(key) != nullptr || prepared_.Find(key) != nullptr)
      return TxnSource::Measure(key);
    const absl::StatusOr<RowOverlay::Slot*> slot = rows_.Find(key, ReadNeed::kSummary);
    if (!slot.ok()) return slot.status();
    return TxnRowSize{(*slot)->value_bytes(), (*slot)->expiry_ms()};
  }
  absl::StatusOr<std::optional<std::string_view>> FirstKey(std::string_view /*from*/,
                                                           std::string_view /*to*/) override {
    UNREACHABLE("blind writes have no ranges");
  }
  std::uint64_t StoredKeys() const override { UNREACHABLE("blind writes count nothing"); }

 private:
  RowOverlay& rows_;
  const PreparedRows& prepared_;
  const KeyIndex<EventualWrite*>& earlier_;
};

// Evaluates the transactions of one batch in turn, and builds the reply.
class BatchRun {
 public:
  BatchRun(const TxnBatch& batch, const RowOverlay& rows, const SizeLimits& sizes) : batch_(batch) {
    absl::InlinedVector<std::string_view, 8> read;
    absl::InlinedVector<std::string_view, 8> replaced;
    for (const Txn& txn : batch.txns) {
      const TxnSummary summary = Summarize(txn);
      is_too_big_.push_back(summary.Exceeds(sizes));
      writes_ |= summary.writes;
      for (const std::string_view key : summary.keys)
        (summary.is_blind ? replaced : read).push_back(key);
    }
    rows.PrefetchKeys(read, ReadNeed::kValue);
    rows.PrefetchKeys(replaced, ReadNeed::kSummary);
    key_count_ = read.size() + replaced.size();
  }

  bool writes() const { return writes_; }
  std::size_t key_count() const { return key_count_; }
  bool has_next() const {
    const bool is_full = max_reply_bytes_ != 0 && reply_bytes_ >= max_reply_bytes_;
    SOMETIMES(is_full && next_ < batch_.txns.size(), "txn.batch_stopped_early");
    return next_ < batch_.txns.size() && !is_full;
  }
  const Txn& next() const { return batch_.txns[next_]; }
  // Of the transaction that was evaluated last. The caller may still refuse it.
  TxnEffect& effect() { return effect_; }

  absl::Status EvaluateNext(const TxnContext& context, TxnSource& source) {
    const std::size_t i = next_++;
    if (!is_too_big_[i]) return Evaluate(batch_.txns[i], context, source, effect_);
    effect_.Reset(ReplyStatus::kTooBig);
    return absl::OkStatus();
  }
  // The next transaction's request to the history, if it is one within the limits. It then counts as evaluated.
  const std::vector<history::Step>* TakeHistoryRequest() {
    const auto* const request = is_too_big_[next_] ? nullptr : HistoryRequestOf(next());
    if (request != nullptr) ++next_;
    return request;
  }

  void AddResult(Revision revision) {
    const ReplyStatus status = effect_.result.status;
    SOMETIMES(status == ReplyStatus::kTooBig, "txn.too_big");
    SOMETIMES(status == ReplyStatus::kConditionFailed, "txn.else_branch");
    if (status != ReplyStatus::kOk) head_.status = ReplyStatus::kConditionFailed;
    head_.revision = effect_.result.revision = revision;
    AppendResult(effect_.result, reply_);
    // The results of a batch tend to have one size.
    if (next_ == 1 && batch_.txns.size() > 1)
      reply_.reserve(std::min(reply_.size() * (batch_.txns.size() + 1), kMaxReservedBytes));
    reply_bytes_ += effect_.reply_bytes;
    if (effect_.batch.max_reply_bytes != 0) max_reply_bytes_ = effect_.batch.max_reply_bytes;
  }
  // If the last revision is known beforehand, the results need not move.
  void ExpectRevision(Revision revision) {
    reply_ = HeadOf({ReplyStatus::kOk, revision});
    head_bytes_ = reply_.size();
  }
  std::string Reply() && { return std::move(reply_.replace(0, head_bytes_, HeadOf(head_))); }

 private:
  static constexpr std::size_t kMaxReservedBytes = std::size_t{256} << 10;

  static std::string HeadOf(const ReplyHead& head) {
    return ReplyWriter(head.status, head.revision).FinishWithResults({});
  }

  const TxnBatch& batch_;
  absl::InlinedVector<bool, 8> is_too_big_;
  bool writes_ = false;
  std::size_t key_count_ = 0;
  std::size_t next_ = 0;
  std::uint64_t reply_bytes_ = 0;
  std::uint64_t max_reply_bytes_ = 0;
  TxnEffect effect_;
  ReplyHead head_;
  std::string reply_;
  std::size_t head_bytes_ = 0;  // at its start
};

// A stored value, and a page of a range, can always be read on its own, whatever the limits of transactions are.
TxnContext QueryLimitsOf(const Txn& txn, TxnContext context) {
  const TxnOp* const only =
      txn.compares.empty() && txn.then.size() == 1 ? txn.then.data() : nullptr;
  if (std::get_if<GetOp>(only) == nullptr && std::get_if<RangeOp>(only) == nullptr) return context;
  context.reply_space = context.sizes.max_batch_bytes =
      2 * kMostValueBytes + RangeOp::kOmittedValueDivisor * context.max_range_bytes;
  context.sizes.max_batch_operations = context.max_range_rows + 1;
  return context;
}

absl::Status SetHistoryEffect(const absl::StatusOr<history::Evaluation>& evaluated,
                              TxnEffect& effect) {
  if (!evaluated.ok()) return evaluated.status();
  effect.Reset(evaluated->is_too_big      ? ReplyStatus::kTooBig
               : evaluated->is_over_quota ? ReplyStatus::kOverQuota
                                          : ReplyStatus::kOk);
  effect.read_bytes = evaluated->read_bytes;
  if (effect.result.status != ReplyStatus::kOk) return absl::OkStatus();
  effect.reply_bytes = evaluated->reply_bytes;
  effect.result.results.emplace_back().value = Encode(evaluated->result);
  return absl::OkStatus();
}

ReplyStatus CheckLeases(const TxnWrites& writes, const SizeLimits& sizes,
                        history::Recorder& recorder) {
  for (const auto& [key, write] : writes) {
    if (write.lease == 0) continue;
    if (recorder.state() == nullptr) return ReplyStatus::kNoHistory;
    const history::Status status = history::CheckLease(recorder.table(), write.lease, key, sizes);
    if (status == history::Status::kLeaseNotFound) return ReplyStatus::kLeaseNotFound;
    if (status != history::Status::kOk) return ReplyStatus::kLeaseFull;
  }
  return ReplyStatus::kOk;
}

absl::StatusOr<bool> FitsQuota(const TxnEffect& effect, RowOverlay& rows, const KvMeta& meta) {
  if (!meta.quota.quota.is_limited()) return true;
  const Size before = meta.size + rows.growth() + Size{0, effect.open.withheld_bytes()};
  Size after = before;
  for (const auto& [key, write] : effect.writes) {
    const absl::StatusOr<RowOverlay::Slot*> slot = rows.Find(key, ReadNeed::kSummary);
    if (!slot.ok()) return slot.status();
    after -= (*slot)->SizeUnder(key) + Size{0, effect.open.WithheldBytesOf(key)};
    if (write.value_or_placeholder()) after += SizeOfRow(key, write.size());
  }
  return meta.quota.quota.Allows(before, after);
}

// A history or a feed records the whole value after each transaction.
StoredAs HowStored(const RowOverlay& rows) {
  return rows.is_tracking() ? StoredAs::kValue : StoredAs::kValueOrPlaceholder;
}

// Replaces the placeholders, and closes all values.
void ReleaseOpenRows(OpenRows& open, RowOverlay& rows) {
  if (open.empty()) return;
  open.Release([&rows](std::string_view key, std::string_view value) {
    const absl::StatusOr<RowOverlay::Slot*> slot = rows.Find(key);
    INVARIANT(slot.ok());  // it is changed, and so in memory
    RowView row = (*slot)->header();
    row.value = value;
    rows.Store(key, **slot, row);
  });
  open.Clear();
}

// Returns whether a row changed.
absl::StatusOr<bool> StoreWrites(const TxnWrites& writes, const Version& version,
                                 history::Recorder& recorder, const Submitter* submitter) {
  RowOverlay& rows = recorder.rows();
  bool has_changed = false;
  for (const auto& [key, write] : writes) {
    const absl::StatusOr<RowOverlay::Slot*> slot = rows.Find(key, ReadNeed::kSummary);
    if (!slot.ok()) return slot.status();
    const std::optional<std::string_view> value =
        HowStored(rows) == StoredAs::kValue ? write.value() : write.value_or_placeholder();
    if (!value && submitter != nullptr) rows.deletes().plain_keys.push_back(key);
    if (!value && submitter == nullptr) rows.deletes().Add(key);
    if (!value && !(*slot)->present()) continue;
    has_changed = true;
    if (!value) {
      rows.Delete(key, **slot);
    } else if (write.lease != 0) {
      SOMETIMES(true, "txn.put_with_lease");
      recorder.PutWithLease(key, **slot, {.version = version, .value = *value}, write.lease);
    } else if (submitter != nullptr) {
      const RowView last = (*slot)->header();
      const std::string rank =
          EncodeSubmittedRank(*submitter, version, write.is_only_expiry ? &last : nullptr);
      rows.Store(key, **slot,
                 {.version = version,
                  .expiry_ms = write.expiry_ms,
                  .flags = kRowLate,
                  .value = *value,
                  .late_rank = rank});
    } else {
      rows.Put(key, **slot, version, *value, write.expiry_ms);
    }
  }
  return has_changed;
}

absl::Status ApplyNext(BatchRun& run, const TxnContext& context, history::Recorder& recorder,
                       RangeKeys& keys, const Submitter* submitter) {
  TxnEffect& effect = run.effect();
  // A hash write keeps fields that its node may not have seen, so that node's fallback writes must not outrank it.
  if (submitter != nullptr && (!IsPlain(run.next()) || Summarize(run.next()).hash_writes > 0))
    submitter = nullptr;
  RowOverlay& rows = recorder.rows();
  if (const auto* const request = run.TakeHistoryRequest()) {
    ReleaseOpenRows(effect.open, rows);
    return SetHistoryEffect(history::ApplyRequest(*request, context, recorder, keys), effect);
  }
  KvMeta& meta = recorder.meta();
  OverlaySource source(rows, meta, keys);
  if (absl::Status evaluated = run.EvaluateNext(context, source); !evaluated.ok()) return evaluated;
  const ReplyStatus of_leases = CheckLeases(effect.writes, context.sizes, recorder);
  if (of_leases != ReplyStatus::kOk) effect.Reset(of_leases);
  const absl::StatusOr<bool> fits = FitsQuota(effect, rows, meta);
  if (!fits.ok()) return fits.status();
  SOMETIMES(!*fits, "txn.over_quota");
  if (!*fits) effect.Reset(ReplyStatus::kOverQuota);
  const absl::StatusOr<bool> has_changed =
      StoreWrites(effect.writes, context.version, recorder, submitter);
  if (!has_changed.ok()) return has_changed.status();
  // A delete leaves an expired row as it is, so that row must not keep a placeholder.
  const bool stores_expired_row = std::ranges::any_of(effect.writes, [&rows](const auto& write) {
    return IsOver(write.second.expiry_ms, rows.date_ms());
  });
  effect.Commit(HowStored(rows), context.sizes);
  if (stores_expired_row) ReleaseOpenRows(effect.open, rows);
  if (effect.deletes_range) rows.deletes().AddRange();
  if (*has_changed) meta.revision = Next(meta.revision);
  recorder.Commit();
  return absl::OkStatus();
}

absl::Status AnswerNext(BatchRun& run, const TxnContext& context, const RowOverlay& rows,
                        const KvMeta& meta, QuerySource& source) {
  if (const auto* const request = run.TakeHistoryRequest())
    return SetHistoryEffect(history::AnswerRequest(*request, context, rows, meta), run.effect());
  source.ForgetKeys();
  return run.EvaluateNext(QueryLimitsOf(run.next(), context), source);
}

}  // namespace

absl::StatusOr<std::string> ApplyBatch(const TxnBatch& batch, TxnContext context,
                                       history::Recorder& recorder, RangeKeys& keys,
                                       KeyClaims& claims, const Submitter* submitter) {
  RowOverlay& rows = recorder.rows();
  const KvMeta& meta = recorder.meta();
  BatchRun run(batch, rows, context.sizes);
  rows.Reserve(run.key_count());
  while (run.has_next()) {
    if (absl::Status applied = ApplyNext(run, context, recorder, keys, submitter); !applied.ok())
      return applied;
    const TxnEffect& effect = run.effect();
    if (effect.claim != nullptr) claims.Apply(*effect.claim, context.clock.now_ms, *context.limits);
    // Otherwise a run of transactions could fill memory with the rows that they only looked up.
    if (effect.read_bytes > context.sizes.max_batch_bytes) rows.ForgetUnchanged();
    context.reply_space -= effect.reply_bytes;
    if (effect.batch.starts_version) ++context.version.origin;
    run.AddResult(meta.revision);
  }
  ReleaseOpenRows(run.effect().open, rows);
  return std::move(run).Reply();
}

absl::StatusOr<std::string> AnswerBatch(const TxnBatch& batch, const TxnContext& context,
                                        const RowOverlay& rows, const KvMeta& meta,
                                        TombstoneRuns* runs) {
  BatchRun run(batch, rows, context.sizes);
  if (run.writes()) return ReplyWriter(ReplyStatus::kMalformed, meta.revision).Finish();
  run.ExpectRevision(meta.revision);
  QuerySource source(rows, meta, runs, context);
  for (std::size_t spent = 0; run.has_next() && spent < QueryBudget(context.max_range_bytes);) {
    if (absl::Status evaluated = AnswerNext(run, context, rows, meta, source); !evaluated.ok())
      return evaluated;
    spent += std::max(run.effect().read_bytes, run.effect().reply_bytes);
    run.AddResult(meta.revision);
  }
  return std::move(run).Reply();
}

absl::StatusOr<TxnResult> AnswerTxn(const Txn& txn, const TxnContext& context,
                                    const RowOverlay& rows, const KvMeta& meta,
                                    TombstoneRuns* runs) {
  const TxnBatch batch{context.clock, {txn}};
  BatchRun run(batch, rows, context.sizes);
  REQUIRE(!run.writes());
  QuerySource source(rows, meta, runs, context);
  if (absl::Status evaluated = AnswerNext(run, context, rows, meta, source); !evaluated.ok())
    return evaluated;
  run.effect().result.revision = meta.revision;
  return std::move(run.effect().result);
}

absl::StatusOr<BlindBatch> PrepareBatch(const TxnBatch& batch, TxnContext context, RowOverlay& rows,
                                        const PreparedRows& prepared, const KvMeta& meta) {
  BlindBatch blind;
  BatchRun run(batch, rows, context.sizes);
  run.ExpectRevision(meta.revision);
  rows.Reserve(run.key_count());
  blind.writes.reserve(run.key_count());  // so that they stay in place
  KeyIndex<EventualWrite*> written(context.version.ord);
  written.Reserve(run.key_count());
  UnmergedSource source(rows, prepared, written);
  std::size_t copied_bytes = 0;
  while (run.has_next()) {
    if (absl::Status evaluated = run.EvaluateNext(context, source); !evaluated.ok())
      return evaluated;
    std::size_t bytes = copied_bytes;
    for (const auto& [key, write] : run.effect().writes)
      bytes += (write.given ? 0 : write.size()) - run.effect().open.WithheldBytesOf(key);
    if (bytes > context.sizes.max_batch_bytes) {
      run.effect().Reset(ReplyStatus::kTooBig);
    } else {
      copied_bytes = bytes;
    }
    for (auto& [key, write] : run.effect().writes) {
      EventualWrite& own = *written.FindOrAdd(key, [&blind] {
        return &blind.writes.emplace_back(
            EventualWrite{.key = {}, .value = {}, .replaced = {}, .is_refresh = true});
      });
      own.key = key;
      own.expiry_ms = write.expiry_ms;
      own.is_refresh &= write.is_only_expiry;
      own.value = write.computed ? blind.values.emplace_back(*std::move(write.computed))
                                 : write.value_or_placeholder();
    }
    run.effect().Commit(StoredAs::kValueOrPlaceholder, context.sizes);
    SOMETIMES(run.effect().open.withheld_bytes() > 0, "era.hash_written");
    context.reply_space -= run.effect().reply_bytes;
    if (run.effect().read_bytes > context.sizes.max_batch_bytes) rows.ForgetUnchanged();
    run.AddResult(meta.revision);
  }
  run.effect().open.Release([&](std::string_view key, std::string_view value) {
    written.Find(key)->value = blind.values.emplace_back(value);
  });
  blind.reply = std::move(run).Reply();
  return blind;
}

}  // namespace quorate
