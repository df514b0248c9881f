// engine/kv/command_view.h — the encoded forms of commands and queries, read in place.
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
#include "engine/kv/command.h"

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
  kTransactions = 9,
};
enum class QueryTag : std::uint8_t {  // stored: do not renumber
  kGet = 1,
  kRange = 2,
  kTransactions = 9,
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

// The batch of an encoded Transactions command or query, not validated; nullopt for any other.
inline std::optional<std::string_view> TxnBatchOf(std::string_view bytes) {
  if (!bytes.starts_with(static_cast<char>(CommandTag::kTransactions))) return std::nullopt;
  return bytes.substr(1);
}

void EncodeVersion(const Version& version, Encoder& encoder);
Version DecodeVersion(Decoder& decoder);  // fails the decoder if a part does not fit its type

// What a reply is without its rows: all that is left of one that its session has no room for.
struct ReplyHead {
  ReplyStatus status = ReplyStatus::kOk;
  Revision revision;
};
std::string EncodeReplyHead(const ReplyHead& head);
bool DecodeReplyHead(std::string_view reply, ReplyHead& head);  // of any reply; reads no further

// `KvReply::results` of an encoded reply; empty if it has none.
std::string_view ResultsOf(std::string_view reply);

// Builds an encoded reply in one pass: {status, revision, (1, row)..., 0 or (2, continuation) or (3, results)}.
class ReplyWriter {
 public:
  ReplyWriter(ReplyStatus status, Revision revision, std::size_t rows_bytes = 0) {
    bytes_.reserve(rows_bytes + 16);
    Encoder encoder(bytes_);
    encoder.U8(static_cast<std::uint8_t>(status));
    encoder.Varint(revision.value());
  }
  void Row(std::string_view key, const Version& version, std::optional<std::string_view> value,
           std::uint64_t expiry_ms = 0);
  std::string Finish() &&;
  std::string FinishWith(std::string_view continuation) &&;
  std::string FinishWithResults(std::string_view results) &&;

 private:
  std::string bytes_;
};

}  // namespace quorate
