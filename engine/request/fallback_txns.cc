#include "engine/request/fallback_txns.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "engine/kv/txn_evaluator.h"

namespace quorate {
namespace {

std::vector<TxnResult> StoredResultsIn(const Payload& reply) {
  std::vector<TxnResult> results;
  const bool are_results = DecodeTxnResults(ResultsOf(reply.bytes()), results);
  INVARIANT(are_results);
  return results;
}

Payload FallbackReplyOf(const std::vector<TxnResult>& results) {
  std::string encoded;
  ReplyStatus status = ReplyStatus::kOk;
  for (const TxnResult& result : results) {
    AppendResult(result, encoded);
    if (result.status != ReplyStatus::kOk) status = ReplyStatus::kConditionFailed;
  }
  return Payload(
      ReplyWriter(status, results.back().revision, encoded.size()).FinishWithResults(encoded));
}

// Corrects the state machine's result of a GetOp or GetFieldsOp. false: it is too big.
bool ShowInFallback(const FallbackView& view, const TxnOp& get, OpResult& result) {
  const auto* const of_value = std::get_if<GetOp>(&get);
  const std::optional<EventualWrite> own =
      view.overlay.Find(of_value != nullptr ? of_value->key : std::get<GetFieldsOp>(get).key);
  if (own ? !own->value || IsOver(own->expiry_ms, view.overlay_ms)
          : IsOver(result.expiry_ms, view.stored_ms)) {
    result = {OpStatus::kNotFound};
    return true;
  }
  if (!own) return true;
  TxnContext context = ContextOf({}, {}, view.limits.txn_sizes(), view.limits);
  // The caller limits whole values.
  if (of_value != nullptr) context.reply_space = context.sizes.max_batch_bytes = kMostValueBytes;
  std::optional<OpResult> shown =
      EvaluateGet(get, {own->value, own->replaced, own->expiry_ms}, context);
  if (!shown) return false;
  result = *std::move(shown);
  return true;
}

// Each key of the batch, and whether its value is needed.
std::map<std::string_view, bool> KeysOfFallbackBatch(const TxnBatch& batch) {
  std::map<std::string_view, bool> keys;
  for (const Txn& txn : batch.txns) {
    const TxnSummary summary = Summarize(txn);
    for (const std::string_view key : summary.keys) keys[key] |= summary.refreshes > 0;
  }
  return keys;
}

// The keys of a batch of writes, as its next transaction sees them.
class FallbackBatchRows final : public TxnSource {
 public:
  struct Row {
    OpResult shown;
    bool is_new = false;
    bool is_written = false;
    Version refreshes =
        {};  // the version of the stored value, while only its expiry time has changed
  };

  // `stored`: the results of the batch's query.
  FallbackBatchRows(const FallbackView& view, const TxnBatch& batch, std::vector<OpResult> stored) {
    auto result = stored.begin();
    for (const auto& [key, needs_value] : KeysOfFallbackBatch(batch)) {
      Row& row = rows_[key] = {*std::make_move_iterator(result++)};
      ShowInFallback(view, GetOp{key, needs_value}, row.shown);
      const std::optional<EventualWrite> own = view.overlay.Find(key);
      row.is_new = !own && row.shown.status != OpStatus::kOk;
      row.refreshes = own ? own->value_version : row.shown.version;
    }
  }

  absl::StatusOr<TxnRow> Find(std::string_view key) override {
    const OpResult& shown = rows_.at(key).shown;
    if (shown.status != OpStatus::kOk) return TxnRow{};
    return TxnRow{shown.value ? std::string_view(*shown.value) : "", shown.version,
                  shown.expiry_ms};
  }
  absl::StatusOr<std::optional<std::string_view>> FirstKey(std::string_view /*from*/,
                                                           std::string_view /*to*/) override {
    UNREACHABLE("plain transactions have no ranges");
  }
  std::uint64_t StoredKeys() const override { UNREACHABLE("plain transactions count nothing"); }

  void Write(std::string_view key, const TxnWrite& write, const Version& base) {
    Row& row = rows_.at(key);
    const std::optional<std::string_view> value = write.value_or_placeholder();
    row.shown = {value ? OpStatus::kOk : OpStatus::kNotFound, 0, base, write.expiry_ms,
                 std::optional<std::string>(value)};
    row.is_written = true;
    if (!value) row.is_new = false;
    if (!write.is_only_expiry) row.refreshes = {};
  }
  void ReplacePlaceholders(OpenRows& open) {
    open.Release([this](std::string_view key, std::string_view value) {
      rows_.at(key).shown.value = value;
    });
  }
  const std::map<std::string_view, Row>& rows() const { return rows_; }

 private:
  std::map<std::string_view, Row> rows_;
};

}  // namespace

TxnBatch FallbackBatchOf(const Payload& payload) {
  TxnBatch batch;
  if (!DecodeTxnBatch(TxnBatchOf(payload.bytes()).value_or(""), batch) ||
      !std::ranges::all_of(batch.txns, IsPlain))
    batch.txns.clear();
  return batch;
}

Payload FallbackWriteQuery(const TxnBatch& batch) {
  Txn gets;
  for (const auto& [key, needs_value] : KeysOfFallbackBatch(batch))
    gets.then.emplace_back(GetOp{key, needs_value});
  TxnBatchWriter query(batch.clock);
  query.Add(gets);
  return Payload(std::move(query).Finish());
}

// The limits are those of `AnswerBatch`.
Payload ReadInFallback(const FallbackView& view, const TxnBatch& batch, const Payload& stored) {
  const KvLimits& limits = view.limits;
  std::vector<TxnResult> results = StoredResultsIn(stored);
  if (results.empty()) return stored;
  std::size_t next = 0;
  for (std::size_t spent = 0; next < results.size() && spent < QueryBudget(limits.max_range_bytes);
       ++next) {
    std::vector<OpResult>& rows = results[next].results;
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < rows.size(); ++i) {
      const bool fits = ShowInFallback(view, batch.txns[next].then[i], rows[i]);
      if (const std::optional<std::string>& value = rows[i].value) bytes += value->size();
      if (fits && (rows.size() == 1 || bytes <= kTxnReplyFactor * limits.max_txn_bytes)) continue;
      results[next].status = ReplyStatus::kTooBig;
      rows.clear();
    }
    spent += bytes;
  }
  results.resize(next);
  return FallbackReplyOf(results);
}

std::optional<FallbackEffect> WriteInFallback(const FallbackView& view, const TxnBatch& batch,
                                              const Payload& stored, const Version& base) {
  std::vector<TxnResult> query = StoredResultsIn(stored);
  if (query.empty() || query.front().status != ReplyStatus::kOk) return std::nullopt;
  FallbackBatchRows rows(view, batch, std::move(query.front().results));
  TxnContext context = ContextOf(batch.clock, base, view.limits.txn_sizes(), view.limits);
  std::vector<TxnResult> results;
  TxnEffect effect;
  for (const Txn& txn : batch.txns) {
    if (Summarize(txn).Exceeds(context.sizes) || !Evaluate(txn, context, rows, effect).ok() ||
        effect.result.status != ReplyStatus::kOk)
      return std::nullopt;
    for (const auto& [key, write] : effect.writes) rows.Write(key, write, base);
    effect.Commit(StoredAs::kValueOrPlaceholder, context.sizes);
    context.reply_space -= effect.reply_bytes;
    results.emplace_back(effect.result).revision = query.front().revision;
  }
  SOMETIMES(effect.open.withheld_bytes() > 0, "fallback.hash_written");
  rows.ReplacePlaceholders(effect.open);
  FallbackEffect done{{}, FallbackReplyOf(results)};
  EventualWrites writes;
  std::size_t value_bytes = 0;
  for (const auto& [key, row] : rows.rows()) {
    if (!row.is_written) continue;
    const std::optional<EventualWrite> own = view.overlay.Find(key);
    writes.push_back({key, row.shown.value, row.shown.expiry_ms, own ? own->replaced : base,
                      row.refreshes != Version{}, row.refreshes});
    value_bytes += writes.back().value.value_or("").size();
    if (row.is_new) done.new_keys.push_back(key);
  }
  if (value_bytes > context.sizes.max_batch_bytes) return std::nullopt;
  done.writes = Payload(EncodeWrites(writes));
  return done;
}

}  // namespace quorate
