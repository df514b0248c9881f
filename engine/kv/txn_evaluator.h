// engine/kv/txn_evaluator.h — what each operation of a transaction does. This is the only implementation.
//
// Model: evaluates one transaction over a read-only source of rows, and returns its results and its writes. The caller
//   applies the writes: to the state of a strong namespace, to an origin's log, or as a conditional batch. It then commits
//   the effect, which keeps values open for the next transactions on that source (open_rows.h).
// Limits: besides those of `TxnSummary::Exceeds`, a transaction is kTooBig if it
//   * makes a value longer than max_value_bytes;
//   * visits more than max_batch_operations keys in ranges;
//   * looks up more than kTxnReadFactor times max_batch_bytes of stored values. Each compare, each operation on a key and
//     each key visited in a range is one lookup, which is free if the transaction has written that key. A lookup by
//     GetFieldsOp or ChangeFieldsOp is also free if an earlier one of those has found a collection of its type there;
//   * returns more bytes of values and range keys than `reply_space`.
// Errors: a status from the source.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "engine/kv/open_rows.h"
#include "engine/kv/txn.h"

namespace quorate {

struct TxnRow {
  std::optional<std::string_view> value = {};  // nullopt: absent
  Version version = {};
  std::uint64_t expiry_ms = 0;
  bool ends_page = false;  // of an absent key in `ForEach`: the next page starts with it
};

// What a put or a delete needs to know of the row that it replaces.
struct TxnRowSize {
  std::optional<std::size_t> value_bytes = {};  // nullopt: absent
  std::uint64_t expiry_ms = 0;

  static TxnRowSize Of(const TxnRow& row) {
    return {row.value ? std::optional(row.value->size()) : std::nullopt, row.expiry_ms};
  }
};

class TxnSource {
 public:
  virtual ~TxnSource() = default;
  // The value is valid until the next call.
  virtual absl::StatusOr<TxnRow> Find(std::string_view key) = 0;
  // As `Find`, for a source that can skip reading the value.
  virtual absl::StatusOr<TxnRowSize> Measure(std::string_view key) {
    const absl::StatusOr<TxnRow> row = Find(key);
    if (!row.ok()) return row.status();
    return TxnRowSize::Of(*row);
  }
  // The first present key with from <= key < to (`to` empty: no upper bound). It stays valid as long as the source.
  virtual absl::StatusOr<std::optional<std::string_view>> FirstKey(std::string_view from,
                                                                   std::string_view to) = 0;
  // Visits the keys of the range in order, until `visit` returns false. A source that limits the cost of a page passes
  // absent keys too. `rows`: how many present ones are probably needed.
  using Visitor = absl::FunctionRef<bool(std::string_view key, const TxnRow& row)>;
  virtual absl::Status ForEach(const RangeOp& range, std::size_t rows, Visitor visit);
  virtual std::uint64_t StoredKeys() const = 0;
};

// The last write of a transaction to one key.
struct TxnWrite {
  std::optional<std::string_view> given = {};  // by the transaction
  std::optional<std::string> computed = {};    // instead
  OpenValue* open = nullptr;                   // likewise
  std::uint64_t expiry_ms = 0;
  bool is_only_expiry = false;  // the value is still the source's
  std::int64_t lease = 0;

  // nullopt: a delete, possibly of an absent key.
  std::optional<std::string_view> value() const {
    return open != nullptr ? open->bytes() : value_or_placeholder();
  }
  // These two do not encode an open value.
  std::optional<std::string_view> value_or_placeholder() const {
    if (open != nullptr) return "";
    return computed ? std::optional<std::string_view>(*computed) : given;
  }
  std::size_t size() const {
    return open != nullptr ? open->size() : value_or_placeholder().value_or("").size();
  }
};

// By key. Most transactions write one key, so `clear` keeps the memory for one.
class TxnWrites : private std::map<std::string_view, TxnWrite> {
 public:
  using map::begin, map::end, map::empty, map::size, map::find, map::contains, map::lower_bound;

  TxnWrite& operator[](std::string_view key);
  void clear();

 private:
  node_type spare_;
};

// What the caller has stored for each write.
enum class StoredAs : std::uint8_t { kValue, kValueOrPlaceholder };

struct TxnEffect {
  TxnResult result;  // without its revision
  TxnWrites writes;
  std::size_t reply_bytes = 0;     // used of `reply_space`
  std::size_t read_bytes = 0;      // of stored values
  const ClaimOp* claim = nullptr;  // the last one that ran
  BatchOp batch;                   // likewise
  bool deletes_range = false;      // even an empty one
  std::string spare_value;         // memory for the next value that a get returns
  OpenRows open;

  // The source has the writes now. They are cleared, and views of their values end.
  void Commit(StoredAs stored, const SizeLimits& sizes);
  // Undoes what was not committed. Keeps the allocated memory.
  void Reset(ReplyStatus status) {
    if (!open.empty()) open.Rollback();
    result.status = status;
    if (!result.results.empty()) {
      if (std::optional<std::string>& value = result.results.front().value)
        spare_value = *std::move(value);
    }
    result.results.clear();
    writes.clear();
    reply_bytes = 0;
    claim = nullptr;
    batch = {};
    deletes_range = false;
  }
};

// Overwrites `effect`, except for its open values. Requires: the transaction's summary does not exceed `context.sizes`.
absl::Status Evaluate(const Txn& txn, const TxnContext& context, TxnSource& source,
                      TxnEffect& effect);
// The result of a GetOp or GetFieldsOp whose key has this row. nullopt: it is too big.
std::optional<OpResult> EvaluateGet(const TxnOp& get, const TxnRow& row, const TxnContext& context);

}  // namespace quorate
