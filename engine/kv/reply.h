// engine/kv/reply.h — the state machine's encoded reply to a log entry or a query.
//
// Model: the reply to a batch of transactions has their results, and that to a command of release 0.1.0 has rows. A retry
//   gets the first reply, or only its head if the session had no space for it (KvLimits::session_window_bytes).
// Stored in sessions: do not change the layout. Errors: decoding refuses bytes that the encoders would not have written.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "engine/base/bytes.h"
#include "engine/base/strong.h"
#include "engine/rows/row_version.h"

namespace quorate {

enum class ReplyStatus : std::uint8_t {  // stored: do not renumber
  kOk = 1,
  kNotFound = 2,  // Get, Delete, SetExpiry of an absent key
  kConditionFailed =
      3,            // compare-and-set, put-if-absent, batch: `rows` shows what was found instead
  kNotANumber = 4,  // Increment of a value that is none, or an overflow
  kTooBig = 5,      // a limit of KvLimits; nothing was changed
  kMalformed = 6,   // not a command; nothing was changed, and the session was not used
  kSessionUnknown =
      7,  // evicted, never opened, or behind the window: refused, not applied by this entry
  kWrongEpoch = 8,  // of a strong era that is over: not applied, and never will be
  kOverQuota = 9,   // the namespace may not grow so far; nothing was changed
  // Only of a transaction with a LeasedPutOp, which then has changed nothing:
  kNoHistory = 10,
  kLeaseNotFound = 11,
  kLeaseFull = 12,
};

struct ReplyRow {
  std::string key;
  Version version;                   // {} = absent
  std::optional<std::string> value;  // nullopt = absent, or (after a write) not repeated
  std::uint64_t expiry_ms = 0;       // of a row that was read or found; after a write not repeated
  friend bool operator==(const ReplyRow&, const ReplyRow&) = default;
};

struct KvReply {
  ReplyStatus status = ReplyStatus::kOk;
  Revision revision;                        // at which it was evaluated; of a write: after it
  std::vector<ReplyRow> rows;               // the rows written, read, or found instead
  std::optional<std::string> continuation;  // Range: the key to go on from
  std::string results = {};                 // of Transactions, instead of rows; encoded as in txn.h
  friend bool operator==(const KvReply&, const KvReply&) = default;
};

std::string EncodeReply(const KvReply& reply);
absl::StatusOr<KvReply> DecodeReply(std::string_view bytes);
const char* NameOf(ReplyStatus status);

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
