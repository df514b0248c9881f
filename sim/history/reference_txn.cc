#include "sim/history/reference_txn.h"

#include <algorithm>
#include <compare>
#include <cstdlib>
#include <span>
#include <type_traits>

#include "sim/history/evidence.h"
#include "sim/history/reference_fields.h"

namespace quorate::sim {
namespace {

// Multiples of a transaction's byte limit, from txn_evaluator.h.
constexpr std::size_t kLookupBudget = 8;
constexpr std::size_t kReplyBudget = 2;
constexpr std::int64_t kMaxInteger = std::numeric_limits<std::int64_t>::max();
constexpr std::int64_t kMinInteger = std::numeric_limits<std::int64_t>::min();

struct ShapeBuilder {
  TxnShape shape;
  std::size_t gets = 0;
  std::size_t last_writer_wins = 0;
  std::size_t without_rows = 0;

  template <class Field>
  void operator()(const char* /*name*/, const Field& field, [[maybe_unused]] FieldRole role) {
    if constexpr (std::is_same_v<Field, std::string_view>) {
      SizeLimits& sizes = shape.sizes;
      sizes.max_batch_bytes += field.size();
      if (role == FieldRole::kValue)
        sizes.max_value_bytes = std::max(sizes.max_value_bytes, field.size());
      if (role != FieldRole::kKey) return;
      sizes.max_key_bytes = std::max(sizes.max_key_bytes, field.size());
      shape.keys.emplace_back(field);
    } else if constexpr (std::is_same_v<Field, history::Steps>) {
      std::string bytes;
      FieldEncoder encoder{Encoder(bytes)};
      history::WriteSteps(field, encoder);
      shape.sizes.max_batch_bytes += bytes.size();
    } else if constexpr (std::is_same_v<Field, Ttl>) {
      shape.has_relative_ttl |= field.kind == Ttl::Kind::kRelative;
      shape.sets_expiry |= field.kind != Ttl::Kind::kNone && field.kind != Ttl::Kind::kKeep;
    } else if constexpr (std::is_same_v<Field, TxnCompare::Test>) {
      shape.has_unnamed_keys |= field == TxnCompare::Test::kKeyCount;
    }
  }

  template <class Op>
  void Add(const Op& op) {
    if constexpr (std::is_same_v<Op, VersionOp> || std::is_same_v<Op, BatchOp>) {
      ++without_rows;
      shape.suits_procedure = false;
      return;
    }
    const std::size_t keys_before = shape.keys.size();
    Op::Fields(op, *this);
    shape.has_unnamed_keys |= shape.keys.size() == keys_before && !std::is_same_v<Op, ClaimOp>;
    shape.suits_procedure &=
        !std::is_same_v<Op, CountOp> && !std::is_same_v<Op, LeasedPutOp> && !requires {
      op.steps;
    };
    gets += std::is_same_v<Op, GetOp> || std::is_same_v<Op, GetFieldsOp> ? 1 : 0;
    if constexpr (std::is_same_v<Op, PutOp> || std::is_same_v<Op, DeleteOp>) {
      last_writer_wins += op.needs_string ? 0 : 1;
      shape.is_blind &= !op.needs_string;
    }
    if constexpr (std::is_same_v<Op, ChangeFieldsOp> || std::is_same_v<Op, RenameOp>) {
      ++last_writer_wins;
      shape.rewritten.emplace_back(op.key);
    }
    if constexpr (std::is_same_v<Op, RenameOp>) shape.rewritten.emplace_back(op.to);
    if constexpr (std::is_same_v<Op, ExpireOp>) {
      const bool has_condition = op.if_persistent || op.if_later || op.if_earlier ||
                                 (op.if_expiring && op.ttl.kind != Ttl::Kind::kNone);
      if (!has_condition) shape.refreshed.emplace_back(op.key);
    }
    shape.writes |= Op::kClass != OpClass::kRead;
    shape.is_blind &= Op::kClass == OpClass::kBlindWrite;
    if constexpr (std::is_same_v<Op, PutOp>) shape.puts.emplace_back(op.key, op.value);
    if constexpr (std::is_same_v<Op, DeleteRangeOp>)
      shape.deleted_ranges.emplace_back(op.from, op.to);
  }

  template <class Step>
  void NameKey(const Step& step) {
    std::optional<std::string_view> key;
    if constexpr (requires { step.key; }) key = step.key;
    if constexpr (requires { step.keys; })
      key = step.keys.end.empty() ? std::optional(step.keys.key) : std::nullopt;
    if constexpr (std::is_same_v<Step, history::Read>) key = step.revision > 0 ? std::nullopt : key;
    if (key && shape.history_keys) shape.history_keys->emplace_back(*key);
    if (!key && !std::is_same_v<Step, history::If>) shape.history_keys.reset();
  }

  void AddStep(const history::Step& step) {
    if (!std::exchange(shape.is_history, true)) shape.history_keys.emplace();
    std::visit([this](const auto& one) { NameKey(one); }, step);
    if (const auto* const write = std::get_if<history::Write>(&step)) {
      shape.keys.emplace_back(write->key);
      SizeLimits& sizes = shape.sizes;
      sizes.max_key_bytes = std::max(sizes.max_key_bytes, write->key.size());
      if (write->value.size() > sizes.max_value_bytes + history::kExtraValueBytes)
        sizes.max_value_bytes = write->value.size() - history::kExtraValueBytes;
    } else if (const auto* const erase = std::get_if<history::Erase>(&step)) {
      const std::string from(erase->keys.key);
      const std::string to(erase->keys.end.empty() ? from + '\0' : erase->keys.end);
      shape.deleted_ranges.emplace_back(from, erase->keys.end == history::kNoUpperBound ? "" : to);
    } else if (const auto* const configure = std::get_if<history::Configure>(&step)) {
      shape.extra_revisions =
          1 + static_cast<std::size_t>(std::max<std::int64_t>(configure->skip_past, 0));
    } else if (std::holds_alternative<history::Grant>(step)) {
      shape.extra_revisions = 1;
    }
  }
};

std::span<const TxnOp> BranchOf(const Txn& txn, ReplyStatus status) {
  if (status == ReplyStatus::kOk) return txn.then;
  return txn.otherwise;
}

bool SumOverflows(std::int64_t a, std::int64_t b) {
  return b > 0 ? a > kMaxInteger - b : a < kMinInteger - b;
}

bool Satisfies(std::strong_ordering order, TxnCompare::Relation relation) {
  using enum Relation;
  if (std::is_eq(order)) return relation == kEqual;
  return relation == kNotEqual || relation == (std::is_lt(order) ? kLess : kGreater);
}

// Changes its copy of the rows as it runs. A row that it has written has version {}.
class ReferenceRun {
 public:
  ReferenceRun(ModelRows rows, const TxnRules& rules) : rows_(std::move(rows)), rules_(rules) {}

  ModelTxn Run(const Txn& txn) && {
    for (const TxnCompare& compare : txn.compares) {
      if (IsTrue(compare)) continue;
      done_.result.status = ReplyStatus::kConditionFailed;
      break;
    }
    for (const TxnOp& op : BranchOf(txn, done_.result.status)) {
      OpResult result{.status = OpStatus::kSkipped};
      if (skipped_ == 0) {
        result = std::visit([&](const auto& one) { return DoIfTypeFits(one); }, op);
      } else {
        --skipped_;
      }
      done_.result.results.push_back(std::move(result));
    }
    const bool is_lone_read = txn.compares.empty() && txn.then.size() == 1 &&
                              (std::holds_alternative<GetOp>(txn.then[0]) ||
                               std::holds_alternative<RangeOp>(txn.then[0]));
    if (rules_.is_query && is_lone_read) return std::move(done_);
    const SizeLimits& sizes = rules_.sizes;
    if (longest_value_ > sizes.max_value_bytes || visits_ > sizes.max_batch_operations ||
        done_.bytes_looked_up > kLookupBudget * sizes.max_batch_bytes ||
        rules_.bytes_returned + done_.bytes_returned > kReplyBudget * sizes.max_batch_bytes)
      return {.result = {.status = ReplyStatus::kTooBig}, .bytes_looked_up = done_.bytes_looked_up};
    return std::move(done_);
  }

 private:
  template <class Op>
  OpResult DoIfTypeFits(const Op& op) {
    if constexpr (requires { op.needs_string; }) {
      const std::string key = sim::ShapeOf(Txn{{}, {op}, {}}).keys.at(0);
      if (op.needs_string && rows_.contains(key) && ModelCollection::Of(rows_.at(key).value)) {
        if constexpr (requires { op.skip; }) skipped_ = op.skip;
        return WrongType(*LookUp(key));
      }
    }
    return Do(op);
  }
  static OpResult WrongType(const ModelRow& row) {
    return {.status = OpStatus::kWrongType, .version = row.version, .expiry_ms = row.expiry_ms};
  }

  OpResult Do(const GetOp& op) {
    const ModelRow* const row = LookUp(op.key);
    if (row == nullptr) return {.status = OpStatus::kNotFound};
    OpResult result{
        .number = std::ssize(row->value), .version = row->version, .expiry_ms = row->expiry_ms};
    if (op.with_value) {
      result.value = row->value;
      done_.bytes_returned += row->value.size();
    }
    return result;
  }

  OpResult Do(const RangeOp& op) {
    OpResult result;
    std::size_t page_bytes = 0;
    for (const std::string& key : KeysBetween(op.from, op.to)) {
      const std::size_t count = result.rows.size();
      if (count > 0 && (count == op.limit || count >= rules_.max_range_rows ||
                        page_bytes >= rules_.max_range_bytes)) {
        result.value = key;
        done_.bytes_returned += key.size();
        break;
      }
      ++visits_;
      const ModelRow& row = *LookUp(key);
      const std::string value = op.keys_only ? "" : row.value;
      page_bytes += key.size() + std::max(value.size(), row.value.size() / 8);
      done_.bytes_returned += key.size() + value.size();
      result.rows.push_back({key, row.version, value, row.expiry_ms});
    }
    return result;
  }

  OpResult Do(const CountOp& /*op*/) const {
    return {.number = static_cast<std::int64_t>(rules_.stored_keys)};
  }

  OpResult Do(const GuardOp& op) {
    if (IsTrue(op.compare)) return {};
    skipped_ = op.skip;
    return {.status = OpStatus::kConditionFailed};
  }

  OpResult Do(const PutOp& op) {
    StoreWithTtl(op.key, std::string(op.value), op.ttl, LookUp(op.key));
    done_.given_values.emplace(op.key);
    return {};
  }

  OpResult Do(const DeleteOp& op) {
    const bool is_present = LookUp(op.key) != nullptr;
    Remove(op.key);
    return {.status = is_present ? OpStatus::kOk : OpStatus::kNotFound};
  }

  OpResult Do(const DeleteRangeOp& op) {
    const std::vector<std::string> keys = KeysBetween(op.from, op.to);
    visits_ += keys.size();
    done_.deletes_range = true;
    for (const std::string& key : keys) Do(DeleteOp{key});
    return {.number = std::ssize(keys)};
  }

  OpResult Do(const IncrementOp& op) {
    const ModelRow* const row = LookUp(op.key);
    const std::optional<std::int64_t> number = NumberIn(row == nullptr ? "0" : row->value);
    if (!number) return {.status = OpStatus::kNotANumber};
    if (SumOverflows(*number, op.by)) return {.status = OpStatus::kOverflow};
    Update(op.key, std::to_string(*number + op.by), row);
    return {.number = *number + op.by};
  }

  OpResult Do(const AppendOp& op) {
    const ModelRow* const row = LookUp(op.key);
    const std::string value = (row == nullptr ? "" : row->value) + std::string(op.suffix);
    Update(op.key, value, row);
    return {.number = std::ssize(value)};
  }

  OpResult Do(const ExpireOp& op) {
    const ModelRow* const row = LookUp(op.key);
    if (row == nullptr) return {.status = OpStatus::kNotFound};
    const auto is_before = [](std::uint64_t a, std::uint64_t b) {
      return a != 0 && (b == 0 || a < b);
    };
    const std::uint64_t has = row->expiry_ms;
    const std::uint64_t gets = ExpiryFor(op.ttl, row);
    const bool is_allowed = (!op.if_persistent || has == 0) && (!op.if_expiring || has != 0) &&
                            (!op.if_later || is_before(has, gets)) &&
                            (!op.if_earlier || is_before(gets, has));
    if (!is_allowed) return {.status = OpStatus::kConditionFailed};
    StoreWithTtl(op.key, row->value, op.ttl, row);
    return {};
  }

  template <OpClass kKind>
  static OpResult Do(const HistoryOp<kKind>& /*op*/) {
    return {.status = OpStatus::kSkipped};
  }

  static OpResult Do(const ClaimOp& /*op*/) { return {}; }

  OpResult Do(const VersionOp& /*op*/) const { return {.version = rules_.version}; }

  OpResult Do(const BatchOp& op) {
    done_.batch = op;
    return {};
  }

  OpResult Do(const LeasedPutOp& op) {
    Do(PutOp{op.key, op.value});
    if (op.lease != 0) done_.leases[std::string(op.key)] = op.lease;
    return {};
  }

  OpResult Do(const GetFieldsOp& op) {
    const ModelRow* const row = RowOfFields(op.key, op.is_set);
    if (row == nullptr) return {.status = OpStatus::kNotFound};
    std::optional<ModelCollection> collection = ModelCollection::Of(row->value);
    if (!collection || collection->is_set != op.is_set) return WrongType(*row);
    OpResult result{.number = std::ssize(collection->fields),
                    .version = row->version,
                    .expiry_ms = row->expiry_ms};
    for (const std::string& name : SplitStrings(op.names)) {
      const std::string* const value = collection->Find(name);
      result.value = result.value.value_or("") +
                     (value == nullptr ? std::string(1, '\0') : '\1' + JoinStrings({*value}));
    }
    done_.bytes_returned += result.value.value_or("").size();
    return result;
  }

  OpResult Do(const ChangeFieldsOp& op) {
    const ModelRow* const row = RowOfFields(op.key, op.is_set);
    std::optional<ModelCollection> collection =
        row == nullptr ? ModelCollection{op.is_set} : ModelCollection::Of(row->value);
    if (!collection || collection->is_set != op.is_set) return WrongType(*row);
    auto& fields = collection->fields;
    const std::int64_t before = std::ssize(fields);
    const std::vector<std::string> strings = SplitStrings(op.fields);
    const std::size_t step = op.is_set || op.removes ? 1 : 2;
    for (std::size_t i = 0; i + step <= strings.size(); i += step) {
      const auto field = std::ranges::find(fields, strings[i], [](auto& one) { return one.first; });
      if (op.removes) {
        if (field != fields.end()) fields.erase(field);
        continue;
      }
      auto& stored = field == fields.end() ? fields.emplace_back(strings[i], "") : *field;
      if (!op.is_set) stored.second = strings[i + 1];
    }
    const std::int64_t change = std::abs(std::ssize(fields) - before);
    if (change > 0 && fields.empty()) {
      Remove(op.key);
    } else if (change > 0 || (step == 2 && strings.size() >= 2)) {
      Update(op.key, collection->Encoded(), row);
    }
    return {.number = change};
  }

  OpResult Do(const RenameOp& op) {
    const ModelRow* const row = LookUp(op.key);
    if (row == nullptr) return {.status = OpStatus::kNotFound};
    if (op.key == op.to) return {};
    LookUp(op.to);
    Store(op.to, row->value, row->expiry_ms);
    done_.given_values.emplace(op.to);
    Remove(op.key);
    return {};
  }

  // A collection counts towards the limit only once.
  const ModelRow* RowOfFields(std::string_view key, bool is_set) {
    const auto row = rows_.find(key);
    if (row == rows_.end()) return nullptr;
    const std::optional<ModelCollection> collection = ModelCollection::Of(row->second.value);
    const bool is_free =
        collection && collection->is_set == is_set && !found_collections_.emplace(key).second;
    return is_free ? &row->second : LookUp(key);
  }

  bool IsTrue(const TxnCompare& compare) {
    if (compare.test == TxnCompare::Test::kKeyCount) {
      const std::vector<std::string> keys = KeysBetween(compare.key, compare.value);
      visits_ += keys.size();
      for (const std::string& key : keys) LookUp(key);
      return keys.size() == compare.number;
    }
    const ModelRow* const row = LookUp(compare.key);
    if (compare.test == TxnCompare::Test::kUnchanged) {
      const ModelRow stored = row == nullptr ? ModelRow{} : *row;
      return !IsWritten(compare.key) && stored.version == compare.version &&
             stored.expiry_ms == compare.number;
    }
    if (compare.test == TxnCompare::Test::kAbsent) return row == nullptr;
    if (compare.test == TxnCompare::Test::kPresent) return row != nullptr;
    if (compare.test == TxnCompare::Test::kValue)
      return row != nullptr && Satisfies(row->value.compare(compare.value) <=> 0, compare.relation);
    Version version;
    if (row != nullptr) version = IsWritten(compare.key) ? rules_.version : row->version;
    return Satisfies(version <=> compare.version, compare.relation);
  }

  std::uint64_t ExpiryFor(const Ttl& ttl, const ModelRow* row) const {
    if (ttl.kind == Ttl::Kind::kNone) return 0;
    if (ttl.kind == Ttl::Kind::kKeep) return row == nullptr ? 0 : row->expiry_ms;
    if (ttl.kind == Ttl::Kind::kClusterTime)
      return ttl.ms < 1 ? 1 : static_cast<std::uint64_t>(ttl.ms);
    const std::int64_t start = ttl.kind == Ttl::Kind::kUnixTime
                                   ? rules_.clock.offset_ms
                                   : static_cast<std::int64_t>(rules_.clock.now_ms);
    if (SumOverflows(start, ttl.ms)) return ttl.ms > 0 ? kMaxInteger : 1;
    return start + ttl.ms < 1 ? 1 : static_cast<std::uint64_t>(start + ttl.ms);
  }

  void StoreWithTtl(std::string_view key, std::string value, const Ttl& ttl, const ModelRow* row) {
    const std::uint64_t expiry_ms = ExpiryFor(ttl, row);
    if (ttl.kind != Ttl::Kind::kKeep && expiry_ms != 0 && expiry_ms <= rules_.clock.now_ms)
      return Remove(key);
    Store(key, std::move(value), expiry_ms);
  }
  void Update(std::string_view key, std::string value, const ModelRow* row) {
    longest_value_ = std::max(longest_value_, value.size());
    done_.given_values.emplace(key);
    Store(key, std::move(value), row == nullptr ? 0 : row->expiry_ms);
  }
  void Store(std::string_view key, std::string value, std::uint64_t expiry_ms) {
    done_.leases.erase(std::string(key));
    done_.writes[std::string(key)] = ModelRow{value, rules_.version, expiry_ms};
    rows_[std::string(key)] = {std::move(value), Version{}, expiry_ms};
  }
  void Remove(std::string_view key) {
    done_.leases.erase(std::string(key));
    done_.writes[std::string(key)] = std::nullopt;
    rows_.erase(std::string(key));
  }

  bool IsWritten(std::string_view key) const { return done_.writes.contains(std::string(key)); }
  const ModelRow* LookUp(std::string_view key) {
    const auto row = rows_.find(key);
    if (row == rows_.end()) return nullptr;
    if (!IsWritten(key)) done_.bytes_looked_up += row->second.value.size();
    return &row->second;
  }
  std::vector<std::string> KeysBetween(std::string_view from, std::string_view to) const {
    std::vector<std::string> keys;
    for (const auto& [key, row] : rows_) {
      if (key >= from && (to.empty() || key < to)) keys.push_back(key);
    }
    return keys;
  }

  ModelRows rows_;
  const TxnRules& rules_;
  ModelTxn done_;
  std::uint64_t skipped_ = 0;  // operations still to skip
  std::size_t longest_value_ = 0;
  std::size_t visits_ = 0;
  std::set<std::string> found_collections_;
};

}  // namespace

bool TxnShape::Fits(const SizeLimits& limits) const {
  return sizes.max_key_bytes <= limits.max_key_bytes &&
         sizes.max_value_bytes <= limits.max_value_bytes &&
         sizes.max_batch_operations <= limits.max_batch_operations &&
         sizes.max_batch_bytes <= limits.max_batch_bytes;
}

std::optional<history::Steps> HistoryStepsOf(const Txn& txn) {
  const history::Steps* const steps = HistoryRequestOf(txn);
  if (steps == nullptr || !history::IsRequest(*steps)) return std::nullopt;
  return *steps;
}

TxnShape ShapeOf(const Txn& txn) {
  ShapeBuilder builder;
  const auto add = [&builder](const auto& op) { builder.Add(op); };
  for (const TxnCompare& compare : txn.compares) TxnCompare::Fields(compare, builder);
  for (const TxnOp& op : txn.then) std::visit(add, op);
  for (const TxnOp& op : txn.otherwise) std::visit(add, op);
  if (const std::optional<history::Steps> steps = HistoryStepsOf(txn)) {
    for (const history::Step& step : *steps) builder.AddStep(step);
  }
  TxnShape& shape = builder.shape;
  shape.operations = txn.compares.size() + txn.then.size() + txn.otherwise.size();
  shape.sizes.max_batch_operations = shape.operations;
  shape.is_blind &= shape.operations == txn.then.size();
  const std::size_t others =
      txn.then.size() - std::min(txn.then.size(), shape.refreshed.size() + builder.without_rows);
  shape.is_mergeable = shape.writes && shape.operations == txn.then.size() &&
                       (others == builder.gets || others == builder.last_writer_wins);
  return std::move(shape);
}

ModelTxn RunReferenceTxn(const Txn& txn, ModelRows rows, const TxnRules& rules) {
  if (!ShapeOf(txn).Fits(rules.sizes)) return {.result = {.status = ReplyStatus::kTooBig}};
  return ReferenceRun(std::move(rows), rules).Run(txn);
}

KvReply ReplyToBatch(const std::vector<TxnResult>& results) {
  KvReply reply;
  reply.revision = results.back().revision;
  for (const TxnResult& result : results) {
    if (result.status != ReplyStatus::kOk) reply.status = ReplyStatus::kConditionFailed;
    AppendResult(result, reply.results);
  }
  return reply;
}

Txn ExecutedPartOf(const Txn& txn, const TxnResult& result) {
  const std::span<const TxnOp> ops = BranchOf(txn, result.status);
  const auto is_empty_range = [](const auto& op) {
    if constexpr (requires { op.from; }) {
      return !op.to.empty() && op.from >= op.to;
    } else {
      return false;
    }
  };
  Txn executed;
  for (std::size_t i = 0; i < std::min(ops.size(), result.results.size()); ++i) {
    if (result.results[i].status != OpStatus::kSkipped && !std::visit(is_empty_range, ops[i]))
      executed.then.push_back(ops[i]);
  }
  return executed;
}

std::vector<ReplyRow> RowsSeenBy(const Txn& txn, const TxnResult& result) {
  const std::span<const TxnOp> ops = BranchOf(txn, result.status);
  std::vector<ReplyRow> rows;
  for (std::size_t i = 0; i < std::min(ops.size(), result.results.size()); ++i) {
    const OpResult& one = result.results[i];
    const auto* const get = std::get_if<GetOp>(&ops[i]);
    if (get != nullptr && one.status != OpStatus::kSkipped)
      rows.push_back({std::string(get->key), one.version, one.value, one.expiry_ms});
    const auto* const fields = std::get_if<GetFieldsOp>(&ops[i]);
    if (fields != nullptr && one.status != OpStatus::kSkipped)
      rows.push_back({std::string(fields->key), one.version, std::nullopt, one.expiry_ms});
    rows.insert(rows.end(), one.rows.begin(), one.rows.end());
  }
  return rows;
}

std::optional<std::uint64_t> CountSeenBy(const Txn& txn, const TxnResult& result) {
  const std::span<const TxnOp> ops = BranchOf(txn, result.status);
  for (std::size_t i = 0; i < std::min(ops.size(), result.results.size()); ++i) {
    if (std::holds_alternative<CountOp>(ops[i]) && result.results[i].status == OpStatus::kOk)
      return static_cast<std::uint64_t>(result.results[i].number);
  }
  return std::nullopt;
}

}  // namespace quorate::sim
