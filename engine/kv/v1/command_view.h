// engine/kv/v1/command_view.h — the encoded forms of commands and queries, read in place.
//
// Model: the state machine decides every entry on every node, so it reads commands without copying them:
//   a view points into the bytes it was decoded from. `DecodeCommand` is this view, copied out.
// Units: bytes. Errors: `false` for anything that `EncodeCommand` / `EncodeQuery` would not have written.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "engine/kv/txn.h"
#include "engine/kv/v1/command.h"

namespace quorate {

enum class CommandTag : std::uint8_t {  // stored: do not renumber
  kPut = 1,
  kPutIfAbsent = 2,
  kDelete = 3,
  kCasValue = 4,
  kCasVersion = 5,
  kIncrement = 6,
  kBatch = 7,
  kSetExpiry = 8,
  kTransactions = kTxnBatchTag,
};
enum class QueryTag : std::uint8_t {  // stored: do not renumber
  kGet = 1,
  kRange = 2,
  kTransactions = kTxnBatchTag,
};
enum class ConditionTag : std::uint8_t {  // stored: do not renumber
  kAbsent = 0,
  kVersion = 1,
  kValue = 2,
};

struct ConditionView {
  std::string_view key;
  ConditionTag tag = ConditionTag::kAbsent;
  Version version;         // kVersion
  std::string_view value;  // kValue
};
struct WriteView {
  std::string_view key;
  std::optional<std::string_view> value;
  std::uint64_t expiry_ms = 0;
};

// Fields that a tag does not name stand at their defaults. Of kTransactions, `value` is the batch, not validated.
struct CommandView {
  CommandTag tag = CommandTag::kPut;
  std::string_view key;
  std::string_view value;
  std::optional<std::string_view> expected_value;    // kCasValue
  Version expected_version;                          // kCasVersion
  std::int64_t by = 0;                               // kIncrement
  std::uint64_t expiry_ms = 0;                       // of the row that is written
  absl::InlinedVector<ConditionView, 2> conditions;  // kBatch
  absl::InlinedVector<WriteView, 2> writes;          // kBatch

  void Reset() {
    key = {};
    value = {};
    expected_value.reset();
    expected_version = {};
    by = 0;
    expiry_ms = 0;
    conditions.clear();
    writes.clear();
  }
};
bool DecodeCommandView(std::string_view bytes, CommandView& view);

struct QueryView {
  QueryTag tag = QueryTag::kGet;
  std::string_view from;    // kGet: the key; kTransactions: the batch, not validated
  std::string_view to;      // kRange
  std::uint64_t limit = 0;  // kRange
};
bool DecodeQueryView(std::string_view bytes, QueryView& view);

}  // namespace quorate
