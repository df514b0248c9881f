// engine/history/request.h — requests to a strong namespace that keeps a history: revisions, compaction and leases.
//
// Model: a request is one step. An `If` step is followed by its compares and the steps of both branches, so a request is
//   a flat list. It travels as the only operation of a transaction (kv/txn.h), and is batched, ordered and retried like one.
//   A request that changes keys raises the revision by one. A request that fails changes nothing.
// Ownership: steps are views of the bytes that they were decoded from, or that the caller holds.
// Units: milliseconds. Stored: do not change the layouts, or reorder `Step`.
// Errors: `false` for bytes that the encoders would not have written.
#pragma once
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "engine/rows/field_codec.h"

namespace quorate::history {

// A value may be this much longer than max_value_bytes: Kubernetes adds its own fields to objects of 1 MiB.
inline constexpr std::size_t kExtraValueBytes = std::size_t{512} << 10;
// The ranges of a request that writes may hold this many times max_txn_operations keys.
inline constexpr std::size_t kRangeKeysFactor = 16;
inline constexpr std::string_view kNoUpperBound{"\0", 1};

// `key` alone if `end` is empty. Otherwise the keys from `key` up to `end`, which is excluded or kNoUpperBound.
struct KeyRange {
  std::string_view key;
  std::string_view end = {};

  bool Contains(std::string_view other) const {
    return end.empty() ? other == key : other >= key && (end == kNoUpperBound || other < end);
  }
  bool is_empty() const { return !end.empty() && end != kNoUpperBound && end <= key; }
};

// kWrites counts the writes since the key was created.
enum class Attribute : std::uint8_t { kKey, kWrites, kCreated, kModified, kValue, kLease };
enum class Order : std::uint8_t { kNone, kAscending, kDescending };
constexpr Attribute LastOf(Attribute /*any*/) { return Attribute::kLease; }
constexpr Order LastOf(Order /*any*/) { return Order::kDescending; }

// Runs one of its branches. Compares see the state before the whole request, also in a nested `If`; other steps see the
// writes before them. `flag`: whether all compares held. The counts include nested steps.
struct If {
  static constexpr const char* kName = "if";
  std::uint64_t compares = 0;
  std::uint64_t then_steps = 0;
  std::uint64_t else_steps = 0;

  static void Fields(auto& self, auto&& field) {
    field("compares", self.compares);
    field("then", self.then_steps);
    field("else", self.else_steps);
  }
};

// Holds if it holds for every key in the range. Without such a key, numbers count as 0 and a compare of the value fails.
struct Compare {
  static constexpr const char* kName = "compare";
  KeyRange keys;
  Attribute attribute = Attribute::kWrites;
  Relation relation = Relation::kEqual;
  std::int64_t number = 0;
  std::string_view value = {};

  static void Fields(auto& self, auto&& field) {
    field("key", self.keys.key);
    field("end", self.keys.end);
    field("attribute", self.attribute);
    field("relation", self.relation);
    field("number", self.number);
    field("value", self.value);
  }
};

// `rows`: the matching keys. `flag`: the limit left some out. `number`: all keys in the range, whatever the limit and the
// filters. Ties are in key order. Without an order and without filters, only the first limit + 1 keys are sorted.
struct Read {
  static constexpr const char* kName = "read";
  KeyRange keys;
  std::int64_t revision = 0;  // 0 or less: the current one
  std::int64_t limit = 0;     // 0 or less: none
  Attribute sort_by = Attribute::kKey;
  Order order = Order::kNone;
  bool keys_only = false;
  bool count_only = false;
  // Inclusive; 0: no filter.
  std::int64_t min_modified = 0;
  std::int64_t max_modified = 0;
  std::int64_t min_created = 0;
  std::int64_t max_created = 0;
  bool is_continued = false;  // see `StepResult::rest`

  static void Fields(auto& self, auto&& field) {
    field("key", self.keys.key);
    field("end", self.keys.end);
    field("revision", self.revision);
    field("limit", self.limit);
    field("sort_by", self.sort_by);
    field("order", self.order);
    field("keys_only", self.keys_only);
    field("count_only", self.count_only);
    field("min_modified", self.min_modified);
    field("max_modified", self.max_modified);
    field("min_created", self.min_created);
    field("max_created", self.max_created);
    field("is_continued", self.is_continued);
  }
};

// `rows`: the previous row, if it was requested and there was one.
struct Write {
  static constexpr const char* kName = "write";
  std::string_view key;
  std::string_view value = {};
  std::int64_t lease = 0;
  bool returns_previous = false;
  // These two need an existing key.
  bool keeps_value = false;
  bool keeps_lease = false;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key);
    field("value", self.value);
    field("lease", self.lease);
    field("returns_previous", self.returns_previous);
    field("keeps_value", self.keeps_value);
    field("keeps_lease", self.keeps_lease);
  }
};

// `number`: how many keys it deleted. `rows`: these, if they were requested.
struct Erase {
  static constexpr const char* kName = "erase";
  KeyRange keys;
  bool returns_previous = false;

  static void Fields(auto& self, auto&& field) {
    field("key", self.keys.key);
    field("end", self.keys.end);
    field("returns_previous", self.returns_previous);
  }
};

// Stores a row of a backup as it was, without a revision or an event. It is left out if its lease has expired.
struct Import {
  static constexpr const char* kName = "import";
  std::string_view key;
  std::string_view value = {};
  std::int64_t unix_expiry_ms = 0;
  std::int64_t created = 0;
  std::int64_t modified = 0;
  std::int64_t writes = 0;
  std::int64_t lease = 0;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key);
    field("value", self.value);
    field("unix_expiry_ms", self.unix_expiry_ms);
    field("created", self.created);
    field("modified", self.modified);
    field("writes", self.writes);
    field("lease", self.lease);
  }
};

// ---- The following steps cannot be part of an `If`.

// Turns the history on, and sets its retention (state.h). -1 leaves a limit as it is.
struct Configure {
  static constexpr const char* kName = "configure";
  std::int64_t max_revisions = -1;
  std::int64_t max_bytes = -1;
  std::int64_t skip_past = 0;  // if positive: restarts the history above this revision

  static void Fields(auto& self, auto&& field) {
    field("max_revisions", self.max_revisions);
    field("max_bytes", self.max_bytes);
    field("skip_past", self.skip_past);
  }
};

// Reads and new watches below this revision fail from now on. `Trim` frees the space.
struct Compact {
  static constexpr const char* kName = "compact";
  std::int64_t revision = 0;

  static void Fields(auto& self, auto&& field) { field("revision", self.revision); }
};

// Drops the oldest spans, at most `max_changes` of them, if they are compacted or the retention holds without them. If that
// removes no change, it compacts as far as the retention demands, and removes compacted changes from the oldest span. The
// changes from before the first span go first, and only in the second way. `number`: how many changes it removed.
struct Trim {
  static constexpr const char* kName = "trim";
  std::uint64_t max_changes = 0;

  static void Fields(auto& self, auto&& field) { field("max_changes", self.max_changes); }
};

// `number`: the lease's ID, which is chosen if `lease` is 0.
struct Grant {
  static constexpr const char* kName = "grant";
  std::int64_t lease = 0;
  std::uint64_t ttl_ms = 0;

  static void Fields(auto& self, auto&& field) {
    field("lease", self.lease);
    field("ttl_ms", self.ttl_ms);
  }
};

// Restarts the lease's time to live, and returns it as `ttl_ms`.
struct Renew {
  static constexpr const char* kName = "renew";
  std::int64_t lease = 0;

  static void Fields(auto& self, auto&& field) { field("lease", self.lease); }
};

// Deletes the lease, and its keys in one revision.
struct Revoke {
  static constexpr const char* kName = "revoke";
  std::int64_t lease = 0;

  static void Fields(auto& self, auto&& field) { field("lease", self.lease); }
};

// This much time has passed since the grant or renewal with that serial number. If that is the whole time to live, the
// lease is revoked. It does nothing after a later renewal, so any node may send it, however late it arrives. The
// serial number 0 sets the age of a lease that was imported.
struct Age {
  static constexpr const char* kName = "age";
  std::int64_t lease = 0;
  std::uint64_t serial = 0;
  std::uint64_t elapsed_ms = 0;

  static void Fields(auto& self, auto&& field) {
    field("lease", self.lease);
    field("serial", self.serial);
    field("elapsed_ms", self.elapsed_ms);
  }
};

// `ttl_ms`: as granted. `number`: the cluster time of the last renewal. `rows`: its keys, if they were requested.
struct InspectLease {
  static constexpr const char* kName = "inspect_lease";
  std::int64_t lease = 0;
  bool with_keys = false;

  static void Fields(auto& self, auto&& field) {
    field("lease", self.lease);
    field("with_keys", self.with_keys);
  }
};

// `leases`: their IDs, in ascending order as unsigned numbers.
struct ListLeases {
  static constexpr const char* kName = "list_leases";

  static void Fields(auto& /*self*/, auto&& /*field*/) {}
};

// The changes after the current revision are stored in spans (table.h). It does nothing if they already are.
struct StartSpans {
  static constexpr const char* kName = "start_spans";
  std::uint64_t min_changes = 0;  // of a span of less than 1 MiB
  // A larger row is stored apart from the change that replaces it, so that watches and counts need not read it.
  std::uint64_t max_inline_bytes = 512;

  static void Fields(auto& self, auto&& field) {
    field("min_changes", self.min_changes);
    field("max_inline_bytes", self.max_inline_bytes);
  }
};

using Step = std::variant<If, Compare, Read, Write, Erase, Import, Configure, Compact, Trim, Grant,
                          Renew, Revoke, Age, InspectLease, ListLeases, StartSpans>;
using Steps = std::vector<Step>;

// Whether the steps form one request. Any others are refused as kMalformed.
bool IsRequest(std::span<const Step> steps);
bool Writes(std::span<const Step> steps);
// Whether it stores no new keys, values or leases.
bool OnlyFrees(std::span<const Step> steps);

// `writer`: a FieldWriter.
void WriteSteps(std::span<const Step> steps, auto& writer) {
  for (const Step& step : steps) {
    writer.out.U8(static_cast<std::uint8_t>(step.index()));
    std::visit([&writer](const auto& one) { one.Fields(one, writer); }, step);
  }
}
std::size_t EncodedSize(std::span<const Step> steps);
bool Decode(std::string_view request, Steps& steps);
std::string Render(std::span<const Step> steps);

// ---- results -------------------------------------------------------------------------------------------

enum class Status : std::uint8_t {
  kOk,
  kMalformed,
  kNoHistory,  // it was not turned on, or the namespace is eventual
  kCompacted,
  kFutureRevision,
  kKeyNotFound,
  kLeaseNotFound,
  kLeaseExists,
  kLeaseFull,  // it has max_batch_operations keys, or four times max_batch_bytes
  kTooManyLeases,
  kLateWrites,  // a history cannot be turned on while late writes may arrive
};
constexpr Status LastOf(Status /*any*/) { return Status::kLateWrites; }
const char* NameOf(Status status);

struct KeyValue {
  std::string key;
  std::string value = {};
  std::int64_t created = 0;  // revisions
  std::int64_t modified = 0;
  std::int64_t writes = 0;
  std::int64_t lease = 0;
  Version version = {};
  std::uint64_t expiry_ms = 0;

  std::size_t bytes() const { return sizeof(KeyValue) + key.size() + value.size(); }
  friend bool operator==(const KeyValue&, const KeyValue&) = default;
};

struct StepResult {
  std::int64_t revision = 0;  // the namespace's, after this step
  std::int64_t number = 0;
  bool flag = false;
  std::uint64_t ttl_ms = 0;
  std::vector<KeyValue> rows = {};
  std::vector<std::int64_t> leases = {};
  // A long `Read` in a query pauses. This encoded `Read` continues it at the same revision (paged_read.h).
  std::string rest = {};
  friend bool operator==(const StepResult&, const StepResult&) = default;
};

// It is the value of the transaction's only result. Size limits and the quota are reported by the transaction's status.
struct Result {
  Status status = Status::kOk;
  std::vector<StepResult> steps = {};  // of kOk: of those that ran, in order, without compares
  friend bool operator==(const Result&, const Result&) = default;
};

std::string Encode(const Result& result);
bool Decode(std::string_view bytes, Result& result);
// Whether a step of the encoded result has a `rest`. Takes constant time.
bool IsPaused(std::string_view bytes);
std::string Render(const Result& result);

}  // namespace quorate::history
