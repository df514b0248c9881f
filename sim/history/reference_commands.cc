// What each command of a strong namespace does to the rows of the reference model.
#include <algorithm>
#include <charconv>
#include <limits>

#include "engine/base/check.h"
#include "sim/history/evidence.h"
#include "sim/history/late_model.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

std::optional<std::int64_t> Sum(std::int64_t a, std::int64_t b) {
  constexpr std::int64_t kMost = std::numeric_limits<std::int64_t>::max();
  constexpr std::int64_t kLeast = std::numeric_limits<std::int64_t>::min();
  if (b > 0 && a > kMost - b) return std::nullopt;
  if (b < 0 && a < kLeast - b) return std::nullopt;
  return a + b;
}

bool ExceedsLimits(const KeyTxn& txn, const SizeLimits& limits) {
  std::size_t total = 0;
  for (const KeyCompare& compare : txn.compares) {
    if (compare.key.size() > limits.max_key_bytes) return true;
    total += compare.key.size() + (compare.value ? compare.value->size() : 0);
  }
  for (const KeyWrite& write : txn.writes) {
    const std::size_t bytes = write.value ? write.value->size() : 0;
    if (write.key.size() > limits.max_key_bytes || bytes > limits.max_value_bytes) return true;
    total += write.key.size() + bytes;
  }
  if (txn.has_one_key()) return false;
  return total > limits.max_batch_bytes ||
         std::max(txn.compares.size(), txn.writes.size()) > limits.max_batch_operations;
}

// nullopt: it is no history request, or exceeds the limits.
std::optional<ReplyStatus> RefusalOfLeases(const ModelTxn& txn, const HistoryState& state,
                                           const SizeLimits& sizes) {
  for (const auto& [key, lease] : txn.leases) {
    if (!state.is_on()) return ReplyStatus::kNoHistory;
    const history::Status status = LeaseRefusal(state, lease, key, sizes);
    if (status == history::Status::kLeaseNotFound) return ReplyStatus::kLeaseNotFound;
    if (status == history::Status::kLeaseFull) return ReplyStatus::kLeaseFull;
  }
  return std::nullopt;
}

std::optional<history::Steps> StepsWithin(const Txn& txn, const SizeLimits& sizes) {
  std::optional<history::Steps> steps = HistoryStepsOf(txn);
  return steps && ShapeOf(txn).Fits(sizes) ? steps : std::nullopt;
}

ModelTxn AsModelTxn(const ModelRequest& done) {
  if (done.is_too_big) return {.result = {.status = ReplyStatus::kTooBig}};
  ModelTxn txn{.result = {}, .bytes_returned = done.bytes_returned};
  txn.result.results.emplace_back().value = Encode(done.result);
  return txn;
}

}  // namespace

KvReply ReferenceModel::Refuse(ReplyStatus status) const {
  KvReply reply;
  reply.status = status;
  reply.revision = revision_;
  return reply;
}

KvReply ReferenceModel::Found(ReplyStatus status, const std::string& key) const {
  KvReply reply = Refuse(status);
  const RowVersion& row = Current(key);
  reply.rows.push_back({key, row.version, row.value, row.expiry_ms});
  return reply;
}

KvReply ReferenceModel::Execute(Index index, const KeyTxn& txn) {
  using Form = KeyTxn::Form;
  if (txn.form == Form::kEncoded) return ExecuteTransactions(index, txn.encoded);
  if (ExceedsLimits(txn, sizes_)) return Refuse(ReplyStatus::kTooBig);
  KvReply refused = Refuse(ReplyStatus::kConditionFailed);
  std::size_t shown = 0;
  for (const auto& [key, value, version] : txn.compares) {
    const RowVersion& row = Current(key);
    if (version ? row.version == version : row.value == value) continue;
    if (row.value) shown += row.value->size();
    const bool fits = txn.has_one_key() || shown <= limits_.max_range_bytes;
    refused.rows.push_back({key, row.version, fits ? row.value : std::nullopt, row.expiry_ms});
  }
  if (!refused.rows.empty()) return refused;
  if (txn.is_put() || txn.form == Form::kBatch) return ExecuteWrites(index, txn.writes);
  KeyWrite write = txn.writes.front();
  if (txn.form == Form::kIncrement) return ExecuteIncrement(index, write.key, txn.by);
  if (txn.form == Form::kDelete)
    late_->OnWrite(write.key, {mode_.era, index.value(), first_origin_}, true);
  if (!Current(write.key).value) return Found(ReplyStatus::kNotFound, write.key);
  if (txn.form == Form::kSetExpiry) write.value = Current(write.key).value;
  return ExecuteWrites(index, {write});
}

KvReply ReferenceModel::ExecuteIncrement(Index index, const std::string& key, std::int64_t by) {
  const RowVersion& row = Current(key);
  const auto number = NumberIn(row.value.value_or("0"));
  const auto sum = number ? Sum(*number, by) : std::nullopt;
  if (!sum) return Found(ReplyStatus::kNotANumber, key);
  const KeyWrite write{key, std::to_string(*sum), row.expiry_ms};
  if (write.value->size() > sizes_.max_value_bytes) return Refuse(ReplyStatus::kTooBig);
  KvReply reply = ExecuteWrites(index, {write});
  if (reply.status != ReplyStatus::kOk) return reply;
  reply.rows.front().value = write.value;
  reply.rows.front().expiry_ms = write.expiry_ms;
  return reply;
}

KvReply ReferenceModel::ExecuteWrites(Index index, const std::vector<KeyWrite>& writes) {
  std::map<std::string, std::optional<std::uint64_t>> sizes;
  for (const KeyWrite& write : writes) {
    sizes[write.key] = std::nullopt;
    if (write.value) sizes[write.key] = write.value->size();
  }
  if (!size_.Admits(sizes)) return Refuse(ReplyStatus::kOverQuota);

  bool changed = false;
  KvReply reply = Refuse(ReplyStatus::kOk);
  for (const KeyWrite& write : writes) {
    late_->OnWrite(write.key, {mode_.era, index.value(), first_origin_}, !write.value);
    const bool was_there = Current(write.key).value.has_value();
    if (write.value || was_there) {
      Write(index, write.key, write.value, write.value ? write.expiry_ms : 0);
      changed = true;
    }
    reply.rows.push_back({write.key, Version{}, std::nullopt});
    if (write.value) reply.rows.back().version = {mode_.era, index.value(), first_origin_};
  }
  if (changed) revision_ = Next(revision_);
  reply.revision = revision_;
  return reply;
}

ModelRows ReferenceModel::RowsFor(const Txn& txn, Index at) const {
  ModelRows rows;
  const auto add = [&](const Rows::value_type& stored) {
    if (const RowVersion* const row = VersionAt(stored.second, at))
      rows[stored.first] = {*row->value, row->version, row->expiry_ms};
  };
  const TxnShape shape = ShapeOf(txn);
  if (shape.has_unnamed_keys) std::for_each(rows_.begin(), rows_.end(), add);
  for (const std::string& key : shape.keys) {
    if (const auto stored = rows_.find(key); stored != rows_.end()) add(*stored);
  }
  return rows;
}

bool ReferenceModel::StoreWrites(Index index, const Txn& txn, const ModelTxn& done) {
  std::map<std::string, std::optional<std::uint64_t>> sizes;
  for (const auto& [key, row] : done.writes) {
    sizes[key] = std::nullopt;
    if (row) sizes[key] = row->value.size();
  }
  if (!size_.Admits(sizes)) return false;
  if (done.deletes_range) late_->OnRangeDeleted({mode_.era, index.value(), first_origin_});
  const bool is_plain = submitter_ && IsPlainTxn(txn);
  const auto puts = [&txn](const std::string& key) {
    return std::ranges::any_of(txn.then, [&](const TxnOp& op) {
      const auto* const put = std::get_if<PutOp>(&op);
      return put != nullptr && put->key == key;
    });
  };
  bool has_changed = false;
  for (const auto& [key, row] : done.writes) {
    late_->OnWrite(key, {mode_.era, index.value(), origin_}, !row,
                   is_plain ? submitter_ : std::nullopt,
                   is_plain && row && !puts(key) ? Current(key).version : Version());
    if (!row && !Current(key).value) continue;
    Write(index, key, row ? std::optional(row->value) : std::nullopt, row ? row->expiry_ms : 0);
    has_changed = true;
  }
  if (has_changed) revision_ = Next(revision_);
  return true;
}

KvReply ReferenceModel::ExecuteTransactions(Index index, std::string_view encoded) {
  TxnBatch batch;
  if (!DecodeTxnBatch(encoded, batch)) return Refuse(ReplyStatus::kMalformed);
  TxnRules rules{batch.clock, Version{mode_.era, index.value(), first_origin_}, sizes_,
                 limits_.max_range_rows, limits_.max_range_bytes};
  std::vector<TxnResult> results;
  std::uint64_t max_bytes_returned = 0;
  for (const Txn& txn : batch.txns) {
    if (max_bytes_returned != 0 && rules.bytes_returned >= max_bytes_returned) break;
    rules.stored_keys = size_.rows();
    const std::optional<history::Steps> steps = StepsWithin(txn, sizes_);
    ModelTxn done = steps ? ExecuteRequest(index, *steps, rules)
                          : RunReferenceTxn(txn, RowsFor(txn, index), rules);
    if (const auto refusal = RefusalOfLeases(done, history_.now(), sizes_))
      done = {.result = {.status = *refusal}};
    if (!StoreWrites(index, txn, done)) done = {.result = {.status = ReplyStatus::kOverQuota}};
    for (const auto& [key, lease] : done.leases) history_.StageLease(key, lease);
    if (done.batch.starts_version) origin_ = ++rules.version.origin;
    if (done.batch.max_reply_bytes != 0) max_bytes_returned = done.batch.max_reply_bytes;
    history_.RecordStaged(history::Signed(revision_));
    rules.bytes_returned += done.bytes_returned;
    done.result.revision = revision_;
    results.push_back(std::move(done.result));
  }
  origin_ = first_origin_;
  return ReplyToBatch(results);
}

KvReply ReferenceModel::AnswerTransactions(std::string_view encoded, Index at) const {
  KvReply malformed;
  malformed.status = ReplyStatus::kMalformed;
  malformed.revision = RevisionAt(at);
  TxnBatch batch;
  const auto writes = [](const Txn& txn) { return ShapeOf(txn).writes; };
  if (!DecodeTxnBatch(encoded, batch) || std::any_of(batch.txns.begin(), batch.txns.end(), writes))
    return malformed;
  TxnRules rules{batch.clock, Version{}, limits_.txn_sizes(), limits_.max_range_rows,
                 limits_.max_range_bytes};
  rules.stored_keys = std::prev(stored_keys_.upper_bound(at))->second;
  rules.is_query = true;
  std::vector<TxnResult> results;
  std::size_t bytes = 0;
  for (const Txn& txn : batch.txns) {
    if (bytes >= BytesOfAQuery(limits_)) break;
    const std::optional<history::Steps> steps = StepsWithin(txn, rules.sizes);
    ModelTxn done = steps ? AsModelTxn(history_.Answer(*steps, rules, at))
                          : RunReferenceTxn(txn, RowsFor(txn, at), rules);
    bytes += std::max(done.bytes_looked_up, done.bytes_returned);
    done.result.revision = RevisionAt(at);
    results.push_back(std::move(done.result));
  }
  return ReplyToBatch(results);
}

// ---- namespaces with a history -------------------------------------------------------------------------

ModelTxn ReferenceModel::ExecuteRequest(Index index, const history::Steps& steps,
                                        const TxnRules& rules) {
  if (std::holds_alternative<history::Configure>(steps.front()) && late_->now().is_open())
    return AsModelTxn({{history::Status::kLateWrites}});
  const ModelRequest done = history_.Run(steps, rules, history::Signed(revision_));
  if (std::holds_alternative<history::Configure>(steps.front())) AdoptRowsIntoHistory(index);
  std::map<std::string, std::optional<std::uint64_t>> sizes;
  for (const auto& [key, row] : done.writes) {
    sizes[key] = std::nullopt;
    if (row) sizes[key] = row->value.size();
  }
  if (!size_.Admits(sizes)) return {.result = {.status = ReplyStatus::kOverQuota}};
  for (const auto& [key, row] : done.writes)
    Write(index, key, row ? std::optional(row->value) : std::nullopt, 0);
  history_.Record(done.writes);
  if (history_.now().is_configured)
    revision_ = Revision(static_cast<std::uint64_t>(history_.now().revision));
  return AsModelTxn(done);
}

// A key is absent only once it is removed, so the time stops short of the first one that is left.
void ReferenceModel::ExpireWithEvents(std::uint64_t upto_ms, Index index) {
  const std::size_t most = std::max<std::size_t>(limits_.max_expired_rows, 1);
  const std::uint64_t before_ms = dates_.back().date_ms;
  auto expired = size_.FirstOver(std::max(upto_ms, before_ms), most + 1);
  if (expired.size() > most) {
    upto_ms = expired.back().first - 1;
    expired.pop_back();
  }
  bool has_events = false;
  for (const auto& [expiry_ms, key] : expired) {
    has_events |= Current(key).value.has_value();
    Write(index, key, std::nullopt, 0);
  }
  if (has_events) revision_ = Next(revision_);
  dates_.push_back({index, std::max(upto_ms, before_ms)});
}

void ReferenceModel::RestartHistoryAfter(std::int64_t last) {
  if (!history_.now().is_configured) return;
  history_.RestartAfter(last);
  revision_ = Revision(static_cast<std::uint64_t>(history_.now().revision));
}

void ReferenceModel::AdoptRowsIntoHistory(Index index, const std::set<std::string>& written) {
  ModelRows rows;
  for (const ReplyRow& row : RowsBetween(index, std::nullopt, std::nullopt))
    rows[row.key] = {row.value.value_or(""), row.version, row.expiry_ms};
  history_.Adopt(rows, written);
}

}  // namespace quorate::sim
