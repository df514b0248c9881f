#include "engine/kv/txn_evaluator.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

bool Relates(TxnCompare::Relation relation, const auto& stored, const auto& given) {
  switch (relation) {
    case TxnCompare::Relation::kEqual:
      return stored == given;
    case TxnCompare::Relation::kNotEqual:
      return stored != given;
    case TxnCompare::Relation::kLess:
      return stored < given;
    case TxnCompare::Relation::kGreater:
      return stored > given;
  }
  UNREACHABLE("a relation was checked when it was decoded");
}

// After a failure of the source or an exceeded limit, lookups find nothing and the run ends.
class TxnEvaluator {
 public:
  TxnEvaluator(const TxnContext& context, TxnSource& source, TxnEffect& effect)
      : context_(context), source_(source), effect_(effect) {}

  absl::Status Run(const Txn& txn) {
    effect_.Reset(ReplyStatus::kOk);
    effect_.read_bytes = 0;
    const bool holds = std::all_of(txn.compares.begin(), txn.compares.end(),
                                   [this](const TxnCompare& compare) { return Holds(compare); });
    effect_.result.status = holds ? ReplyStatus::kOk : ReplyStatus::kConditionFailed;
    const auto ops =
        holds ? std::span<const TxnOp>(txn.then) : std::span<const TxnOp>(txn.otherwise);
    effect_.result.results.reserve(ops.size());
    for (const TxnOp& op : ops) {
      if (has_failed()) break;
      OpResult& result = effect_.result.results.emplace_back();
      if (to_skip_ > 0) {
        --to_skip_;
        result.status = OpStatus::kSkipped;
        continue;
      }
      std::visit([&](const auto& one) { Run(one, result); }, op);
    }
    if (is_too_big_) effect_.Reset(ReplyStatus::kTooBig);
    return failure_;
  }

 private:
  [[gnu::flatten]] void Run(const GetOp& op, OpResult& result) {
    const TxnRow row = Find(op.key);
    if (!row.value) {
      result.status = OpStatus::kNotFound;
      return;
    }
    result.number = static_cast<std::int64_t>(row.value->size());
    result.version = row.version;
    result.expiry_ms = row.expiry_ms;
    if (!op.with_value) return;
    CountReturned(row.value->size());
    result.value.emplace(std::move(effect_.spare_value)).assign(*row.value);
  }

  void Run(const RangeOp& op, OpResult& result) {
    const std::uint64_t max_rows = std::max<std::uint64_t>(context_.max_range_rows, 1);
    const std::uint64_t limit = op.limit == 0 ? max_rows : std::min(op.limit, max_rows);
    std::size_t bytes = 0;
    std::uint64_t absent = 0;
    const auto is_full = [&] {
      return result.rows.size() == limit || (bytes > 0 && bytes >= context_.max_range_bytes);
    };
    const auto add = [&](std::string_view key, const TxnRow& row) {
      if (!row.value) return;
      bytes += key.size() + row.value->size();
      result.rows.push_back({Returned(key), row.version, Returned(*row.value), row.expiry_ms});
    };
    if (!effect_.writes.empty()) {
      auto key = FirstKey(op.from, op.to);
      for (; key && !is_full(); key = NextKey(*key, op.to)) add(*key, Visit(*key));
      if (key) result.value = Returned(*key);
      return;
    }
    failure_ =
        source_.ForEach(op.from, op.to, limit + 1, [&](std::string_view key, const TxnRow& row) {
          if (!row.value && !row.ends_page && ++absent <= max_rows) return true;
          if (!row.value || is_full()) {
            result.value = Returned(key);
            return false;
          }
          CountVisit();
          CountRead(row.value->size());
          add(key, row);
          return !is_too_big_;
        });
  }

  void Run(const CountOp& /*op*/, OpResult& result) {
    result.number = static_cast<std::int64_t>(source_.StoredKeys());
  }

  void Run(const GuardOp& op, OpResult& result) {
    if (Holds(op.compare)) return;
    result.status = OpStatus::kConditionFailed;
    to_skip_ = op.skip;
  }

  void Run(const PutOp& op, OpResult& /*result*/) {
    const std::uint64_t expiry_ms = ExpiryOf(op.ttl, Measure(op.key).expiry_ms);
    if (IsDue(op.ttl, expiry_ms)) return Erase(op.key);
    effect_.writes[op.key] = {.given = op.value, .expiry_ms = expiry_ms};
  }

  void Run(const DeleteOp& op, OpResult& result) {
    if (!Measure(op.key).value_bytes) result.status = OpStatus::kNotFound;
    Erase(op.key);
  }

  void Run(const DeleteRangeOp& op, OpResult& result) {
    effect_.deletes_range = true;
    for (auto key = FirstKey(op.from, op.to); key; key = NextKey(*key, op.to)) {
      Visit(*key);
      Erase(*key);
      ++result.number;
    }
  }

  void Run(const IncrementOp& op, OpResult& result) {
    const TxnRow row = Find(op.key);
    const std::optional<std::int64_t> number = ParseInteger(row.value.value_or("0"));
    std::int64_t sum = 0;
    if (!number || __builtin_add_overflow(*number, op.by, &sum)) {
      result.status = number ? OpStatus::kOverflow : OpStatus::kNotANumber;
      return;
    }
    result.number = sum;
    std::string value = absl::StrCat(sum);
    is_too_big_ |= value.size() > context_.sizes.max_value_bytes;
    effect_.writes[op.key] = {.computed = std::move(value), .expiry_ms = row.expiry_ms};
  }

  void Run(const AppendOp& op, OpResult& result) {
    TxnWrite& write = Rewrite(op.key, Find(op.key));
    write.is_only_expiry = false;
    std::string& value = *write.computed;
    value.append(op.suffix);
    is_too_big_ |= value.size() > context_.sizes.max_value_bytes;
    result.number = static_cast<std::int64_t>(value.size());
  }

  void Run(const ExpireOp& op, OpResult& result) {
    const TxnRow row = Find(op.key);
    if (!row.value) {
      result.status = OpStatus::kNotFound;
      return;
    }
    const std::uint64_t expiry_ms = ExpiryOf(op.ttl, row.expiry_ms);
    constexpr std::uint64_t kLatest = std::numeric_limits<std::uint64_t>::max();
    const std::uint64_t before = row.expiry_ms == 0 ? kLatest : row.expiry_ms;
    const std::uint64_t after = expiry_ms == 0 ? kLatest : expiry_ms;
    if ((op.if_persistent && before != kLatest) || (op.if_expiring && before == kLatest) ||
        (op.if_later && after <= before) || (op.if_earlier && after >= before)) {
      result.status = OpStatus::kConditionFailed;
      return;
    }
    if (IsDue(op.ttl, expiry_ms)) return Erase(op.key);
    Rewrite(op.key, row).expiry_ms = expiry_ms;
  }

  template <OpClass kKind>
  void Run(const HistoryOp<kKind>& /*op*/, OpResult& result) {
    result.status = OpStatus::kSkipped;
  }

  void Run(const ClaimOp& op, OpResult& /*result*/) { effect_.claim = &op; }

  void Run(const VersionOp& /*op*/, OpResult& result) const { result.version = context_.version; }

  void Run(const BatchOp& op, OpResult& /*result*/) { effect_.batch = op; }

  void Run(const LeasedPutOp& op, OpResult& result) {
    Run(PutOp{op.key, op.value}, result);
    effect_.writes[op.key].lease = op.lease;
  }

  std::uint64_t CountKeys(std::string_view from, std::string_view to) {
    std::uint64_t count = 0;
    for (auto key = FirstKey(from, to); key; key = NextKey(*key, to), ++count) Visit(*key);
    return count;
  }

  bool Holds(const TxnCompare& compare) {
    const TxnRow row = compare.test == TxnCompare::Test::kKeyCount ? TxnRow{} : Find(compare.key);
    switch (compare.test) {
      case TxnCompare::Test::kAbsent:
        return !row.value;
      case TxnCompare::Test::kPresent:
        return row.value.has_value();
      case TxnCompare::Test::kVersion: {
        const bool is_own = row.value && effect_.writes.contains(compare.key);
        return Relates(compare.relation, is_own ? context_.version : row.version, compare.version);
      }
      case TxnCompare::Test::kValue:
        return row.value && Relates(compare.relation, *row.value, compare.value);
      case TxnCompare::Test::kUnchanged:
        return !effect_.writes.contains(compare.key) && row.version == compare.version &&
               row.expiry_ms == compare.number;
      case TxnCompare::Test::kKeyCount:
        return CountKeys(compare.key, compare.value) == compare.number;
    }
    UNREACHABLE("a test was checked when it was decoded");
  }

  std::uint64_t ExpiryOf(const Ttl& ttl, std::uint64_t current_ms) const {
    if (ttl.has_time()) return context_.clock.Resolve(ttl);
    return ttl.kind == Ttl::Kind::kKeep ? current_ms : 0;
  }
  bool IsDue(const Ttl& ttl, std::uint64_t expiry_ms) const {
    return ttl.has_time() && IsOver(expiry_ms, context_.clock.now_ms);
  }

  // The row as the transaction sees it now.
  TxnRow Find(std::string_view key) {
    const auto written = effect_.writes.find(key);
    if (written != effect_.writes.end())
      return {.value = written->second.value(), .expiry_ms = written->second.expiry_ms};
    if (has_failed()) return {};
    const absl::StatusOr<TxnRow> row = source_.Find(key);
    if (!row.ok()) failure_ = row.status();
    if (!row.ok() || !row->value) return {};
    CountRead(row->value->size());
    return *row;
  }

  // It counts towards the limits as `Find` does.
  TxnRowSize Measure(std::string_view key) {
    if (has_failed() || effect_.writes.contains(key)) return TxnRowSize::Of(Find(key));
    const absl::StatusOr<TxnRowSize> row = source_.Measure(key);
    if (!row.ok()) failure_ = row.status();
    if (!row.ok() || !row->value_bytes) return {};
    CountRead(*row->value_bytes);
    return *row;
  }

  void CountRead(std::size_t bytes) {
    effect_.read_bytes += bytes;
    is_too_big_ |= effect_.read_bytes > kTxnReadFactor * context_.sizes.max_batch_bytes;
  }

  void CountVisit() { is_too_big_ |= ++visited_ > context_.sizes.max_batch_operations; }

  TxnRow Visit(std::string_view key) {
    CountVisit();
    return Find(key);
  }

  std::optional<std::string_view> FirstKey(std::string_view from, std::string_view to) {
    if (!to.empty() && from >= to) return std::nullopt;
    const std::optional<std::string_view> stored = FirstUnwrittenKey(from, to);
    if (has_failed()) return std::nullopt;
    for (auto own = effect_.writes.lower_bound(from); own != effect_.writes.end(); ++own) {
      if (stored ? own->first > *stored : !to.empty() && own->first >= to) break;
      if (own->second.value()) return own->first;
    }
    return stored;
  }
  std::optional<std::string_view> NextKey(std::string_view key, std::string_view to) {
    return FirstKey(std::string(key) + '\0', to);
  }
  std::optional<std::string_view> FirstUnwrittenKey(std::string_view from, std::string_view to) {
    for (std::string next(from); !has_failed();) {
      const absl::StatusOr<std::optional<std::string_view>> key = source_.FirstKey(next, to);
      failure_ = key.status();
      if (!key.ok() || !*key) break;
      if (!effect_.writes.contains(**key)) return *key;
      next = std::string(**key) + '\0';
    }
    return std::nullopt;
  }

  // A write of the row as it is, whose value can be changed in place: repeated updates copy it only once.
  TxnWrite& Rewrite(std::string_view key, const TxnRow& row) {
    const auto written = effect_.writes.find(key);
    if (written != effect_.writes.end() && written->second.computed) return written->second;
    TxnWrite write{.computed = std::string(row.value.value_or("")),
                   .expiry_ms = row.expiry_ms,
                   .is_only_expiry = written == effect_.writes.end()};
    return effect_.writes[key] = std::move(write);
  }
  void Erase(std::string_view key) { effect_.writes[key] = {}; }

  void CountReturned(std::size_t bytes) {
    effect_.reply_bytes += bytes;
    is_too_big_ |= effect_.reply_bytes > context_.reply_space;
  }
  std::string Returned(std::string_view bytes) {
    CountReturned(bytes.size());
    return std::string(bytes);
  }
  bool has_failed() const { return is_too_big_ || !failure_.ok(); }

  const TxnContext& context_;
  TxnSource& source_;
  TxnEffect& effect_;
  absl::Status failure_;
  bool is_too_big_ = false;
  std::size_t visited_ = 0;
  std::uint64_t to_skip_ = 0;
};

}  // namespace

TxnWrite& TxnWrites::operator[](std::string_view key) {
  if (spare_.empty() || !empty()) return map::operator[](key);
  spare_.key() = key;
  return insert(end(), std::move(spare_))->second;
}

void TxnWrites::clear() {
  if (empty()) return;
  spare_ = extract(begin());
  spare_.mapped() = {};
  map::clear();
}

absl::Status TxnSource::ForEach(std::string_view from, std::string_view to, std::size_t /*rows*/,
                                Visitor visit) {
  for (std::string next(from); to.empty() || next < to;) {
    const absl::StatusOr<std::optional<std::string_view>> key = FirstKey(next, to);
    if (!key.ok() || !*key) return key.status();
    const absl::StatusOr<TxnRow> row = Find(**key);
    if (!row.ok() || !visit(**key, *row)) return row.status();
    next = std::string(**key) + '\0';
  }
  return absl::OkStatus();
}

absl::Status Evaluate(const Txn& txn, const TxnContext& context, TxnSource& source,
                      TxnEffect& effect) {
  return TxnEvaluator(context, source, effect).Run(txn);
}

}  // namespace quorate
