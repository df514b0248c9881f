// engine/kv/v1/command.h — the commands and queries of release 0.1.0.
//
// Clients' requests are transactions (kv/txn.h). These forms remain for the entries of old logs, and for clusters that
// have older members.
//
// Model: `Command` changes rows and goes through the log; `Query` only reads. Each `Reply` carries the
//   namespace's revision at which it was evaluated, and the version of each row it speaks of: of absent
//   keys (version {}) and of refused compare-and-sets too, so that every reply says what it saw. Replies
//   of kTooBig, kMalformed, kSessionUnknown, kWrongEpoch and kOverQuota speak of no row.
// The reply to a *retry* is that to the first one, byte by byte. Of a large one that its session has no room for
// any more (KvLimits::session_window_bytes) status and revision are left, and no rows.
// A row's version in a strong era is {era, ord = Raft index of the write, origin = 0}; the first era
//   is 0. Writing the value that is there already is a write like any other.
// Revision: u64 a namespace, + 1 for each applied command that changed at least one row; never falls.
// Expiry: milliseconds since 1970 at which the row is over, 0 = never. A write says it anew each time: without one the
//   row stays. When that time has come is not decided here (docs/use/expiry.md); from then on the row is absent.
// Errors: `Status` in the reply; a refused command changes nothing and does not raise the revision.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/statusor.h"
#include "engine/base/bytes.h"
#include "engine/base/strong.h"
#include "engine/kv/reply.h"

namespace quorate {

struct Row {
  Version version;
  std::uint64_t expiry_ms = 0;  // 0 = never
  std::uint32_t flags = 0;
  std::string value;
  friend bool operator==(const Row&, const Row&) = default;
};

// Writes the row. kOk: the row with its new version.
struct Put {
  std::string key;
  std::string value;
  std::uint64_t expiry_ms = 0;
  friend bool operator==(const Put&, const Put&) = default;
};
// kOk: the row with its new version. kConditionFailed: the row found, with its value.
struct PutIfAbsent {
  std::string key;
  std::string value;
  std::uint64_t expiry_ms = 0;
  friend bool operator==(const PutIfAbsent&, const PutIfAbsent&) = default;
};
// kOk: the key was there and is absent now. kNotFound: nothing was changed. Either way the row is {}.
struct Delete {
  std::string key;
  friend bool operator==(const Delete&, const Delete&) = default;
};
// nullopt as expectation: the key must be absent.
// kOk: the row with its new version. kConditionFailed: the row found, with its value; absent: {}.
struct CasValue {
  std::string key;
  std::optional<std::string> expected;
  std::string value;
  std::uint64_t expiry_ms = 0;
  friend bool operator==(const CasValue&, const CasValue&) = default;
};
// As CasValue; {} as expectation: the key must be absent.
struct CasVersion {
  std::string key;
  Version expected;
  std::string value;
  std::uint64_t expiry_ms = 0;
  friend bool operator==(const CasVersion&, const CasVersion&) = default;
};
// The value is a decimal signed 64-bit number as it would be written ("7", not "007"); absent counts as 0. The row's expiry stays.
// kOk: the row with its new version, *value and expiry*. kNotANumber: the row found, with its value.
struct Increment {
  std::string key;
  std::int64_t by = 0;
  friend bool operator==(const Increment&, const Increment&) = default;
};
// The value stays. kOk: the row with its new version. kNotFound: the row {}.
struct SetExpiry {
  std::string key;
  std::uint64_t expiry_ms = 0;
  friend bool operator==(const SetExpiry&, const SetExpiry&) = default;
};

// All conditions hold on the state before: then all writes are made, in order. Else nothing is.
// kOk: a row for each write, in order: its new version, {} for a delete (of an absent key too).
// kConditionFailed: the row found for each condition that does not hold, in order; values are left out
// (version kept) once they add up to max_range_bytes.
// The revision rises by one if any write wrote a row or deleted one that was there at its turn.
struct Condition {
  std::string key;
  std::variant<std::monostate /* absent */, Version, std::string /* value */> must_be;
  friend bool operator==(const Condition&, const Condition&) = default;
};
struct BatchWrite {
  std::string key;
  std::optional<std::string> value;  // nullopt = delete
  std::uint64_t expiry_ms = 0;       // of a delete: 0
  friend bool operator==(const BatchWrite&, const BatchWrite&) = default;
};
struct Batch {
  std::vector<Condition> conditions;
  std::vector<BatchWrite> writes;
  friend bool operator==(const Batch&, const Batch&) = default;
};

// A batch of general transactions, encoded as in txn.h. As a query it must not write.
struct Transactions {
  std::string batch;
  friend bool operator==(const Transactions&, const Transactions&) = default;
};

using Command = std::variant<Put, PutIfAbsent, Delete, CasValue, CasVersion, Increment, Batch,
                             SetExpiry, Transactions>;

// kOk: the row with its value. kNotFound: the row {}.
struct Get {
  std::string key;
  friend bool operator==(const Get&, const Get&) = default;
};
// Rows with from <= key < to (`to` empty = to the end), at most `limit` (0 = the namespace's limit).
// kOk, always; a continuation exactly if a further row of the range is there.
struct Range {
  std::string from;
  std::string to;
  std::uint64_t limit = 0;
  friend bool operator==(const Range&, const Range&) = default;
};
using Query = std::variant<Get, Range, Transactions>;

// Stored (in log entries and session windows): do not change the layouts. Decoding refuses what is cut off,
// has bytes left over, or names an alternative that there is not.
std::string EncodeCommand(const Command& command);
absl::StatusOr<Command> DecodeCommand(std::string_view bytes);
std::string EncodeQuery(const Query& query);
absl::StatusOr<Query> DecodeQuery(std::string_view bytes);

std::string Render(const Command& command);
std::string Render(const Query& query);
std::string Render(const KvReply& reply);

}  // namespace quorate
