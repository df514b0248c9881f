#include "engine/kv/txn_evaluator.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <span>
#include <type_traits>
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
    is_lone_operation_ = ops.size() == 1;
    for (const TxnOp& op : ops) {
      if (has_failed()) break;
      OpResult& result = effect_.result.results.emplace_back();
      if (to_skip_ > 0) {
        --to_skip_;
        result.status = OpStatus::kSkipped;
        continue;
      }
      std::visit([&](const auto& one) { RunIfTypeFits(one, result); }, op);
    }
    if (is_too_big_) effect_.Reset(ReplyStatus::kTooBig);
    return failure_;
  }

 private:
  // A row as the transaction sees it now. If it is open, `value` may be a placeholder.
  struct Row : TxnRow {
    OpenValue* open = nullptr;
    TxnWrite* write = nullptr;  // of this transaction

    std::size_t size() const { return open != nullptr ? open->size() : value.value_or("").size(); }
    std::string_view bytes() const { return open != nullptr ? open->bytes() : value.value_or(""); }
    bool is_collection() const {
      return (open != nullptr && open->type()) || IsCollection(bytes());
    }
  };

  template <class Op>
  void RunIfTypeFits(const Op& op, OpResult& result) {
    if constexpr (std::is_same_v<Op, GuardOp>) {
      if (op.needs_string && RefusesCollection(op.compare.key, result)) to_skip_ = op.skip;
    } else if constexpr (requires { op.needs_string; }) {
      if (op.needs_string) RefusesCollection(op.key, result);
    }
    if (result.status == OpStatus::kOk) Run(op, result);
  }

  bool RefusesCollection(std::string_view key, OpResult& result) {
    const Row row = Peek(key);
    if (!row.is_collection()) return false;
    CountLookup(row);
    result = {.status = OpStatus::kWrongType, .version = row.version, .expiry_ms = row.expiry_ms};
    return true;
  }

  [[gnu::flatten]] void Run(const GetOp& op, OpResult& result) {
    const Row row = Find(op.key);
    if (!row.value) {
      result.status = OpStatus::kNotFound;
      return;
    }
    result.number = static_cast<std::int64_t>(row.size());
    result.version = row.version;
    result.expiry_ms = row.expiry_ms;
    if (!op.with_value) return;
    CountReturned(row.size());
    result.value.emplace(std::move(effect_.spare_value)).assign(row.bytes());
  }

  void Run(const RangeOp& op, OpResult& result) {
    const std::uint64_t max_rows = std::max<std::uint64_t>(context_.max_range_rows, 1);
    const std::uint64_t limit = op.limit == 0 ? max_rows : std::min(op.limit, max_rows);
    std::size_t bytes = 0;
    std::uint64_t absent = 0;
    const auto is_full = [&] {
      return result.rows.size() == limit || (bytes > 0 && bytes >= context_.max_range_bytes);
    };
    const auto add = [&](std::string_view key, const Row& row) {
      if (!row.value) return;
      bytes +=
          key.size() + (op.keys_only ? row.size() / RangeOp::kOmittedValueDivisor : row.size());
      result.rows.push_back(
          {Returned(key), row.version, Returned(op.keys_only ? "" : row.bytes()), row.expiry_ms});
    };
    if (!effect_.writes.empty()) {
      auto key = FirstKey(op.from, op.to);
      for (; key && !is_full(); key = NextKey(*key, op.to)) add(*key, Visit(*key));
      if (key) result.value = Returned(*key);
      return;
    }
    failure_ = source_.ForEach(op, limit + 1, [&](std::string_view key, const TxnRow& row) {
      if (!row.value && !row.ends_page && ++absent <= max_rows) return true;
      if (!row.value || is_full()) {
        result.value = Returned(key);
        return false;
      }
      CountVisit();
      const Row stored = WithOpenValue(key, row);
      CountLookup(stored);
      add(key, stored);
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
    const Row row = Find(op.key);
    const std::optional<std::int64_t> number = ParseInteger(row.value ? row.bytes() : "0");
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
    const Row row = Find(op.key);
    const bool is_open = row.open != nullptr && !row.open->type();
    OpenValue& value = is_open ? *row.open : effect_.open.Open(op.key, OpenValue(row.bytes()));
    effect_.open.Use(op.key);
    value.Append(op.suffix);
    WriteOpen(op.key, value, row.expiry_ms);
    result.number = static_cast<std::int64_t>(value.size());
  }

  void Run(const ExpireOp& op, OpResult& result) {
    const Row row = Find(op.key);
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
    TxnWrite& write = effect_.writes[op.key];
    if (row.write == nullptr) {
      write.is_only_expiry = true;
      write.open = row.open;
      if (row.open == nullptr) write.computed = row.bytes();
    }
    write.expiry_ms = expiry_ms;
    write.lease = 0;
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

  void Run(const GetFieldsOp& op, OpResult& result) {
    const Row row = Peek(op.key);
    if (!row.value) {
      result.status = OpStatus::kNotFound;
      return;
    }
    result = {.status = OpStatus::kWrongType, .version = row.version, .expiry_ms = row.expiry_ms};
    const FieldList names = FieldList::OfNames(op.names);
    const CollectionField first = *names.begin();
    // One pass over the source's own bytes is faster than opening them.
    if (is_lone_operation_ && row.open == nullptr && first.encoded.size() == op.names.size()) {
      CountLookup(row);
      std::optional<std::string_view> found;
      const std::optional<Collection> parsed = Collection::Parse(row.bytes(), first.name, found);
      if (!parsed || parsed->type() != op.type()) return;
      if (!op.names.empty()) ReturnField(found, result);
      result.number = static_cast<std::int64_t>(parsed->size());
    } else {
      OpenValue* const collection = OpenCollection(op.key, row, op.type());
      if (collection == nullptr) return;
      for (const CollectionField& field : names) {
        if (!has_failed()) ReturnField(collection->Find(field.name), result);
      }
      result.number = static_cast<std::int64_t>(collection->field_count());
    }
    result.status = OpStatus::kOk;
  }

  void ReturnField(std::optional<std::string_view> value, OpResult& result) {
    Encoder out(result.value ? *result.value : result.value.emplace());
    const std::size_t before = result.value->size();
    out.U8(value ? 1 : 0);
    if (value) out.Bytes(*value);
    CountReturned(result.value->size() - before);
  }

  void Run(const ChangeFieldsOp& op, OpResult& result) {
    const Row row = Peek(op.key);
    const FieldList fields = op.list();
    const bool sets = !op.removes && fields.begin() != fields.end();
    if (!row.value && !sets) return;
    OpenValue* const collection = OpenCollection(op.key, row, op.type());
    if (collection == nullptr) {
      result = {.status = OpStatus::kWrongType, .version = row.version, .expiry_ms = row.expiry_ms};
      return;
    }
    for (const CollectionField& field : fields)
      result.number +=
          (op.removes ? collection->Remove(field.name) : collection->Set(field)) ? 1 : 0;
    if (collection->field_count() == 0) return Erase(op.key);
    if (result.number > 0 || (sets && !op.is_set)) WriteOpen(op.key, *collection, row.expiry_ms);
  }

  void Run(const RenameOp& op, OpResult& result) {
    const Row row = Find(op.key);
    if (!row.value) result.status = OpStatus::kNotFound;
    if (!row.value || op.to == op.key) return;
    TxnWrite write{.computed = std::string(row.bytes()), .expiry_ms = row.expiry_ms};
    Measure(op.to);
    effect_.writes[op.to] = std::move(write);
    Erase(op.key);
  }

  // Counts the lookup. An absent key gets an empty collection. nullptr: the value has another type.
  OpenValue* OpenCollection(std::string_view key, const Row& row, CollectionType type) {
    if (row.open != nullptr && row.open->type() == type) {
      if (effect_.open.Use(key)) CountLookup(row);
      return row.open;
    }
    CountLookup(row);
    if (row.open != nullptr && row.open->type()) return nullptr;
    const std::optional<Collection> parsed =
        row.value ? Collection::Parse(row.bytes()) : Collection(type);
    if (!parsed || parsed->type() != type) return nullptr;
    OpenValue& value =
        effect_.open.Open(key, OpenValue(*parsed, context_.version.ord ^ context_.clock.now_ms));
    if (row.write != nullptr) {
      row.write->given.reset();
      row.write->computed.reset();
      row.write->open = &value;
    }
    return &value;
  }

  void WriteOpen(std::string_view key, OpenValue& value, std::uint64_t expiry_ms) {
    is_too_big_ |= value.size() > context_.sizes.max_value_bytes;
    effect_.writes[key] = {.open = &value, .expiry_ms = expiry_ms};
  }

  std::uint64_t CountKeys(std::string_view from, std::string_view to) {
    std::uint64_t count = 0;
    for (auto key = FirstKey(from, to); key; key = NextKey(*key, to), ++count) Visit(*key);
    return count;
  }

  bool Holds(const TxnCompare& compare) {
    const Row row = compare.test == TxnCompare::Test::kKeyCount ? Row{} : Find(compare.key);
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
        return row.value && Relates(compare.relation, row.bytes(), compare.value);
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

  Row WithOpenValue(std::string_view key, const TxnRow& stored) {
    return {stored, stored.value && !effect_.open.empty() ? effect_.open.Find(key) : nullptr};
  }

  // It does not count towards the limits.
  Row Peek(std::string_view key) {
    if (const auto written = effect_.writes.find(key); written != effect_.writes.end()) {
      TxnWrite& write = written->second;
      return {{.value = write.value_or_placeholder(), .expiry_ms = write.expiry_ms},
              write.open,
              &write};
    }
    if (has_failed()) return {};
    const absl::StatusOr<TxnRow> row = source_.Find(key);
    if (!row.ok()) failure_ = row.status();
    return row.ok() && row->value ? WithOpenValue(key, *row) : Row{};
  }

  Row Find(std::string_view key) {
    const Row row = Peek(key);
    CountLookup(row);
    return row;
  }

  // It counts towards the limits as `Find` does.
  TxnRowSize Measure(std::string_view key) {
    if (has_failed() || effect_.writes.contains(key)) return TxnRowSize::Of(Find(key));
    const absl::StatusOr<TxnRowSize> row = source_.Measure(key);
    if (!row.ok()) failure_ = row.status();
    if (!row.ok() || !row->value_bytes) return {};
    CountRead(*row->value_bytes + (effect_.open.empty() ? 0 : effect_.open.WithheldBytesOf(key)));
    return *row;
  }

  void CountLookup(const Row& row) {
    if (row.write == nullptr) CountRead(row.size());
  }

  void CountRead(std::size_t bytes) {
    effect_.read_bytes += bytes;
    is_too_big_ |= effect_.read_bytes > kTxnReadFactor * context_.sizes.max_batch_bytes;
  }

  void CountVisit() { is_too_big_ |= ++visited_ > context_.sizes.max_batch_operations; }

  Row Visit(std::string_view key) {
    CountVisit();
    return Find(key);
  }

  std::optional<std::string_view> FirstKey(std::string_view from, std::string_view to) {
    if (!to.empty() && from >= to) return std::nullopt;
    const std::optional<std::string_view> stored = FirstUnwrittenKey(from, to);
    if (has_failed()) return std::nullopt;
    for (auto own = effect_.writes.lower_bound(from); own != effect_.writes.end(); ++own) {
      if (stored ? own->first > *stored : !to.empty() && own->first >= to) break;
      if (own->second.value_or_placeholder()) return own->first;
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
  bool is_lone_operation_ = false;
  std::size_t visited_ = 0;
  std::uint64_t to_skip_ = 0;
};

class OneRow final : public TxnSource {
 public:
  explicit OneRow(const TxnRow& row) : row_(row) {}

  absl::StatusOr<TxnRow> Find(std::string_view /*key*/) override { return row_; }
  absl::StatusOr<std::optional<std::string_view>> FirstKey(std::string_view /*from*/,
                                                           std::string_view /*to*/) override {
    UNREACHABLE("a get has no range");
  }
  std::uint64_t StoredKeys() const override { UNREACHABLE("a get counts nothing"); }

 private:
  const TxnRow& row_;
};

}  // namespace

void TxnEffect::Commit(StoredAs stored, const SizeLimits& sizes) {
  if (!open.empty()) {
    for (const auto& [key, write] : writes) {
      if (write.open == nullptr) {
        open.Close(key);
      } else if (stored == StoredAs::kValueOrPlaceholder) {
        open.Withhold(key);
      }
    }
    REQUIRE(stored == StoredAs::kValueOrPlaceholder || open.withheld_bytes() == 0);
    open.Commit(sizes.max_batch_bytes);
  }
  writes.clear();
}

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

absl::Status TxnSource::ForEach(const RangeOp& range, std::size_t /*rows*/, Visitor visit) {
  for (std::string next(range.from); range.to.empty() || next < range.to;) {
    const absl::StatusOr<std::optional<std::string_view>> key = FirstKey(next, range.to);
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

std::optional<OpResult> EvaluateGet(const TxnOp& get, const TxnRow& row,
                                    const TxnContext& context) {
  OneRow source(row);
  TxnEffect effect;
  if (!Evaluate({.compares = {}, .then = {get}, .otherwise = {}}, context, source, effect).ok() ||
      effect.result.status != ReplyStatus::kOk)
    return std::nullopt;
  return std::move(effect.result.results.front());
}

}  // namespace quorate
