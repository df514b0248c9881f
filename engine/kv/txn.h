// engine/kv/txn.h — the general transaction: compares, then one of two lists of operations.
//
// Model: if every compare holds, `then` runs, otherwise `otherwise`. Each operation sees the writes of the operations
//   before it, and yields one result. All writes take effect together, or none does.
//   An operation with `needs_string` is kWrongType, and does nothing, if its key holds a hash or set (rows/collection.h).
//   A *batch* is a list of independent transactions in one command. They run in order, and each has its own status.
// Ownership: transactions are views. They point into the bytes that they were decoded from, or that the caller holds
//   (owned_txn.h).
// Adding an operation: append a struct to `TxnOp`, and a `Run` overload to txn_evaluator.cc. Encoding, rendering and
//   size limits follow from its `Fields`.
// Units: milliseconds. Stored: do not change the layouts, or reorder `TxnOp`.
// Errors: `false` for bytes that the encoders would not have written.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "engine/base/payload.h"
#include "engine/history/request.h"
#include "engine/kv/reply.h"
#include "engine/options.h"
#include "engine/rows/collection.h"
#include "engine/rows/field_codec.h"

namespace quorate {

enum class OpClass : std::uint8_t {
  kRead,
  kBlindWrite,  // allowed in eventual namespaces too
  kUpdate,      // what it writes depends on the current state
};

// An absent key has version {}, and fails every test of its value.
struct TxnCompare {
  enum class Test : std::uint8_t {
    kAbsent,
    kPresent,
    kVersion,
    kValue,
    // These ignore the relation:
    kUnchanged,  // the row has this version, and `number` is its expiry time
    kKeyCount,   // `number` keys are present in the range from `key` to `value` (see RangeOp)
  };
  using Relation = quorate::Relation;
  std::string_view key;
  Test test = Test::kAbsent;
  Relation relation = Relation::kEqual;  // of the stored version or value to the given one
  Version version = {};
  std::string_view value = {};
  std::uint64_t number = 0;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key, self.test == Test::kKeyCount ? FieldRole::kOther : FieldRole::kKey);
    field("test", self.test, FieldRole::kOther);
    field("relation", self.relation, FieldRole::kOther);
    field("version", self.version, FieldRole::kOther);
    field("value", self.value, FieldRole::kOther);
    if (self.test >= Test::kUnchanged) field("number", self.number, FieldRole::kOther);
  }
};

constexpr TxnCompare::Test LastOf(TxnCompare::Test /*any*/) { return TxnCompare::Test::kKeyCount; }

// kOk: version, expiry, the length as `number`, and the value if it was requested. Otherwise kNotFound.
struct GetOp {
  static constexpr const char* kName = "get";
  static constexpr OpClass kClass = OpClass::kRead;
  std::string_view key;
  bool with_value = true;
  bool needs_string = false;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key, FieldRole::kKey);
    field("with_value", self.with_value, FieldRole::kOther);
  }
};

// The rows with from <= key < to (`to` empty: no upper bound), at most `limit` (0: any number) and within
// KvLimits::max_range_rows and max_range_bytes. If more may follow, `value` is the key to continue from. In an eventual
// era a page also ends after max_range_rows deleted or expired rows, so it may be empty.
// With `keys_only` the values are empty, and each counts towards the page with an eighth of its size: it may have to be read.
// Such a query may then leave out keys that do not match `pattern` (glob.h), which saves reading their rows. That depends on the
// node's cache, so the caller must still filter, and an operation in the log ignores the pattern.
struct RangeOp {
  static constexpr const char* kName = "range";
  static constexpr OpClass kClass = OpClass::kRead;
  static constexpr std::size_t kOmittedValueDivisor = 8;
  std::string_view from;
  std::string_view to;
  std::uint64_t limit = 0;
  bool keys_only = false;
  std::string_view pattern = {};  // empty: none. Requires `keys_only`.

  static void Fields(auto& self, auto&& field) {
    field("from", self.from, FieldRole::kOther);
    field("to", self.to, FieldRole::kOther);
    field("limit", self.limit, FieldRole::kOther);
    if (self.keys_only) field("pattern", self.pattern, FieldRole::kOther);
  }
};

// `number`: the keys stored before this transaction, as the quota counts them (quota.h).
struct CountOp {
  static constexpr const char* kName = "count";
  static constexpr OpClass kClass = OpClass::kRead;

  static void Fields(auto& /*self*/, auto&& /*field*/) {}
};

// kOk if the compare holds at this point. After any other status, the next `skip` operations are kSkipped.
struct GuardOp {
  static constexpr const char* kName = "guard";
  static constexpr OpClass kClass = OpClass::kRead;
  TxnCompare compare;
  std::uint64_t skip = 1;
  bool needs_string = false;

  static void Fields(auto& self, auto&& field) {
    TxnCompare::Fields(self.compare, field);
    field("skip", self.skip, FieldRole::kOther);
  }
};

// Always kOk. An expiry time that is not after the batch's time deletes the key.
struct PutOp {
  static constexpr const char* kName = "put";
  static constexpr OpClass kClass = OpClass::kBlindWrite;
  std::string_view key;
  std::string_view value;
  Ttl ttl = {};
  bool needs_string = false;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key, FieldRole::kKey);
    field("value", self.value, FieldRole::kValue);
    field("ttl", self.ttl, FieldRole::kOther);
  }
};

// kOk if the key was present, otherwise kNotFound.
struct DeleteOp {
  static constexpr const char* kName = "delete";
  static constexpr OpClass kClass = OpClass::kBlindWrite;
  std::string_view key;
  bool needs_string = false;

  static void Fields(auto& self, auto&& field) { field("key", self.key, FieldRole::kKey); }
};

// Bounds as in RangeOp. `number`: how many keys it deleted.
struct DeleteRangeOp {
  static constexpr const char* kName = "delete_range";
  static constexpr OpClass kClass = OpClass::kUpdate;
  std::string_view from;
  std::string_view to;

  static void Fields(auto& self, auto&& field) {
    field("from", self.from, FieldRole::kOther);
    field("to", self.to, FieldRole::kOther);
  }
};
// It deletes no key. Like any range delete, it keeps earlier late writes from creating one (late/applier.h).
inline constexpr DeleteRangeOp kRaiseFloorOp{"0", "0"};

// The value is a decimal 64-bit integer, and an absent key counts as 0. The expiry time stays.
// kOk: the sum as `number`. kNotANumber and kOverflow write nothing.
struct IncrementOp {
  static constexpr const char* kName = "increment";
  static constexpr OpClass kClass = OpClass::kUpdate;
  std::string_view key;
  std::int64_t by = 0;
  bool needs_string = false;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key, FieldRole::kKey);
    field("by", self.by, FieldRole::kOther);
  }
};

// An absent key counts as empty; the expiry time stays. `number`: the new length.
struct AppendOp {
  static constexpr const char* kName = "append";
  static constexpr OpClass kClass = OpClass::kUpdate;
  std::string_view key;
  std::string_view suffix;
  bool needs_string = false;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key, FieldRole::kKey);
    field("suffix", self.suffix, FieldRole::kValue);
  }
};

// Rewrites the row with another expiry time, as PutOp would. kNotFound; kConditionFailed unless every condition that is
// set holds. No expiry time counts as later than any.
// A *refresh* is one without a condition, or that only removes an expiry time. Eventual namespaces take these too.
struct ExpireOp {
  static constexpr const char* kName = "expire";
  static constexpr OpClass kClass = OpClass::kUpdate;
  std::string_view key;
  Ttl ttl = {};
  bool if_persistent = false;
  bool if_expiring = false;
  bool if_later = false;
  bool if_earlier = false;
  bool needs_string = false;

  bool is_refresh() const {
    return !if_persistent && !if_later && !if_earlier &&
           (!if_expiring || ttl.kind == Ttl::Kind::kNone);
  }
  static void Fields(auto& self, auto&& field) {
    field("key", self.key, FieldRole::kKey);
    field("ttl", self.ttl, FieldRole::kOther);
    field("if_persistent", self.if_persistent, FieldRole::kOther);
    field("if_expiring", self.if_expiring, FieldRole::kOther);
    field("if_later", self.if_later, FieldRole::kOther);
    field("if_earlier", self.if_earlier, FieldRole::kOther);
  }
};

// A request of history/request.h. `value`: its encoded result. It is kSkipped unless it is the whole transaction.
template <OpClass kKind>
struct HistoryOp {
  static constexpr const char* kName = kKind == OpClass::kRead ? "history_read" : "history_write";
  static constexpr OpClass kClass = kKind;
  std::vector<history::Step> steps;

  static void Fields(auto& self, auto&& field) { field("request", self.steps, FieldRole::kOther); }
};
using HistoryReadOp = HistoryOp<OpClass::kRead>;
using HistoryWriteOp = HistoryOp<OpClass::kUpdate>;

// Always kOk, and touches no row. In the log, it claims keys for a node or releases its claim (claims.h).
struct ClaimOp {
  static constexpr const char* kName = "claim";
  static constexpr OpClass kClass = OpClass::kRead;
  std::uint64_t node = 0;
  std::uint64_t round = 0;     // of that node's procedures; for traces
  std::uint64_t hold_ms = 0;   // 0: a release
  std::string_view keys = {};  // their checksums, four bytes each; empty: all keys

  static void Fields(auto& self, auto&& field) {
    field("node", self.node, FieldRole::kOther);
    field("round", self.round, FieldRole::kOther);
    field("hold_ms", self.hold_ms, FieldRole::kOther);
    field("keys", self.keys, FieldRole::kOther);
  }
};

// Always kOk. `version` is that of the rows which the transaction writes.
struct VersionOp {
  static constexpr const char* kName = "version";
  static constexpr OpClass kClass = OpClass::kRead;

  static void Fields(auto& /*self*/, auto&& /*field*/) {}
};

// Always kOk, and touches no row. It concerns the later transactions of a batch that writes.
struct BatchOp {
  static constexpr const char* kName = "batch";
  static constexpr OpClass kClass = OpClass::kRead;
  // In a strong era their writes get the next version, which has the next `origin`.
  bool starts_version = false;
  // Unless it is 0: once the batch has returned this many bytes, the remaining ones do not run and have no results.
  std::uint64_t max_reply_bytes = 0;

  static void Fields(auto& self, auto&& field) {
    field("starts_version", self.starts_version, FieldRole::kOther);
    field("max_reply_bytes", self.max_reply_bytes, FieldRole::kOther);
  }
};

// A put that attaches the key to a lease, which any later write of the key undoes. Always kOk, but the transaction is
// refused unless the namespace has a history and the lease can take the key.
struct LeasedPutOp {
  static constexpr const char* kName = "leased_put";
  static constexpr OpClass kClass = OpClass::kUpdate;
  std::string_view key;
  std::string_view value;
  std::int64_t lease = 0;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key, FieldRole::kKey);
    field("value", self.value, FieldRole::kValue);
    field("lease", self.lease, FieldRole::kOther);
  }
};

// Of a hash or set. kOk: version, expiry, and the number of its fields as `number`. Unless `names` is empty, `value` has a flag for
// each name, and after a set flag the field's value as a string. Otherwise kNotFound, or kWrongType with version and expiry.
struct GetFieldsOp {
  static constexpr const char* kName = "get_fields";
  static constexpr OpClass kClass = OpClass::kRead;
  std::string_view key;
  bool is_set = false;
  std::string_view names = {};  // `FieldList::OfNames`

  CollectionType type() const { return is_set ? CollectionType::kSet : CollectionType::kHash; }
  static void Fields(auto& self, auto&& field) {
    field("key", self.key, FieldRole::kKey);
    field("is_set", self.is_set, FieldRole::kOther);
    field("names", self.names, FieldRole::kOther);
  }
};

// Sets or removes fields, in order. An absent key counts as having none, and the key is deleted with its last field. The expiry
// time stays. kOk: by how many fields it has grown or shrunk, as `number`. If by none, it writes only if it sets fields of a hash.
struct ChangeFieldsOp {
  static constexpr const char* kName = "change_fields";
  static constexpr OpClass kClass = OpClass::kUpdate;
  std::string_view key;
  bool is_set = false;
  bool removes = false;
  std::string_view fields = {};  // a `FieldList`; of names if it removes

  CollectionType type() const { return is_set ? CollectionType::kSet : CollectionType::kHash; }
  FieldList list() const {
    return removes ? FieldList::OfNames(fields) : FieldList(type(), fields);
  }
  static void Fields(auto& self, auto&& field) {
    field("key", self.key, FieldRole::kKey);
    field("is_set", self.is_set, FieldRole::kOther);
    field("removes", self.removes, FieldRole::kOther);
    field("fields", self.fields, FieldRole::kOther);
  }
};

// Puts the key's value and expiry time under `to`, and deletes the key, unless both are the same. kOk or kNotFound.
struct RenameOp {
  static constexpr const char* kName = "rename";
  static constexpr OpClass kClass = OpClass::kUpdate;
  std::string_view key;
  std::string_view to;

  static void Fields(auto& self, auto&& field) {
    field("key", self.key, FieldRole::kKey);
    field("to", self.to, FieldRole::kKey);
  }
};

// `needs_string`, `keys_only`, and the operations from GetFieldsOp on, may enter a log only from cluster version 8.
using TxnOp = std::variant<GetOp, RangeOp, CountOp, GuardOp, PutOp, DeleteOp, DeleteRangeOp,
                           IncrementOp, AppendOp, ExpireOp, HistoryReadOp, HistoryWriteOp, ClaimOp,
                           VersionOp, BatchOp, LeasedPutOp, GetFieldsOp, ChangeFieldsOp, RenameOp>;
using TxnOps = absl::InlinedVector<TxnOp, 1>;

struct Txn {
  std::vector<TxnCompare> compares;
  TxnOps then;
  std::vector<TxnOp> otherwise;
};

// The operation that carries the request.
TxnOp HistoryOpOf(std::span<const history::Step> steps);
inline TxnOp HistoryOpOf(const history::Step& step) { return HistoryOpOf({&step, 1}); }
// The request of a transaction that consists of one; nullptr for any other transaction.
const std::vector<history::Step>* HistoryRequestOf(const Txn& txn);

// Its compares, its operations, and if there are any the else mark and those of `otherwise`.
std::string EncodeTxn(const Txn& txn);
std::size_t EncodedSize(const Txn& txn);
bool DecodeTxn(std::string_view bytes, Txn& txn);

// What limits, scheduling and routing need to know. It covers the compares and both branches.
struct TxnSummary {
  absl::InlinedVector<std::string_view, 2> keys;  // with repetitions
  std::size_t operations = 0;                     // compares too
  std::size_t bytes = 0;                          // of all strings
  std::size_t longest_key = 0;
  std::size_t longest_value = 0;
  std::size_t values_returned = 0;  // by GetOps and GetFieldsOps
  // ChangeFieldsOps and RenameOps. Only a namespace with last-writer-wins hashes takes them without a quorum.
  std::size_t hash_writes = 0;
  std::size_t refreshes = 0;  // and hash writes: an origin entry repeats a stored value for both
  bool writes = false;
  bool is_blind = true;  // nothing but blind writes
  // An eventual namespace takes it as a write: it has only refreshes, and either blind writes and hash writes, or gets.
  bool is_mergeable = false;
  bool only_gets = false;  // a batch that writes may contain it in an eventual namespace too
  bool has_range = false;  // or a count: it depends on keys that it does not name
  bool sets_expiry = false;
  bool has_new_operation = false;  // of cluster version 8
  bool needs_string = false;       // for some operation
  bool is_history = false;         // it has a HistoryOp
  // It is one whose result or effect concerns more than its keys: leases, or the history itself.
  bool is_namespace_wide = false;

  bool needs_version8() const { return has_new_operation || needs_string; }
  bool Exceeds(const SizeLimits& limits) const {
    return operations > limits.max_batch_operations || bytes > limits.max_batch_bytes ||
           longest_key > limits.max_key_bytes || longest_value > limits.max_value_bytes;
  }
};
TxnSummary Summarize(const Txn& txn);
// Whether no lock can be built from it: it gets keys, or else puts and deletes keys whatever they hold, and makes hash writes.
// Either kind may also refresh keys.
bool IsPlain(const Txn& txn);

struct TxnBatch {
  TxnClock clock;
  absl::InlinedVector<Txn, 1> txns;  // at least one
};

// The first byte of a command or query. Stored logs also have the commands of kv/v1/, with lower tags.
inline constexpr std::uint8_t kTxnBatchTag = 9;

// Builds such a command or query: the tag, the clock, then each encoded transaction.
class TxnBatchWriter {
 public:
  static constexpr std::size_t kMaxLengthBytes = 5;  // in front of each transaction

  // `bytes`: the expected size of the transactions.
  explicit TxnBatchWriter(const TxnClock& clock, std::size_t bytes = 0);
  void Add(const Txn& txn) { Add(txn, EncodedSize(txn)); }
  // If `txns` is more than 1, each of so many operations becomes a transaction of its own.
  void Add(const Txn& txn, std::size_t encoded_size, std::size_t txns = 1);
  void Add(const TxnOp& op) { Add(Txn{.compares = {}, .then = {op}, .otherwise = {}}); }
  std::size_t size() const { return bytes_.size() - kEnvelopeBytes; }
  std::string Finish() && { return std::move(bytes_.erase(0, kEnvelopeBytes)); }
  // With space in front for its envelope (envelope.h), so that it becomes a log entry without a copy.
  Payload FinishPayload() && { return Payload::AfterSpace(std::move(bytes_), kEnvelopeBytes); }

 private:
  static constexpr std::size_t kEnvelopeBytes = 48;

  std::string bytes_;
};

// What follows the tag, not validated; nullopt if it has another tag.
inline std::optional<std::string_view> TxnBatchOf(std::string_view bytes) {
  if (!bytes.starts_with(static_cast<char>(kTxnBatchTag))) return std::nullopt;
  return bytes.substr(1);
}
bool DecodeTxnBatch(std::string_view bytes, TxnBatch& batch);
// Whether such a batch has a request that writes to a history and names a range. Faster than decoding it.
bool HasHistoryRange(std::string_view batch);
std::string Render(const Txn& txn);

// ---- results -------------------------------------------------------------------------------------------

enum class OpStatus : std::uint8_t {
  kOk,
  kNotFound,
  kConditionFailed,
  kNotANumber,
  kOverflow,
  kSkipped,
  kWrongType,
};
constexpr OpStatus LastOf(OpStatus /*any*/) { return OpStatus::kWrongType; }

// A row that the transaction itself has written has version {}.
struct OpResult {
  OpStatus status = OpStatus::kOk;
  std::int64_t number = 0;
  Version version = {};
  std::uint64_t expiry_ms = 0;
  std::optional<std::string> value = {};
  std::vector<ReplyRow> rows = {};
  friend bool operator==(const OpResult&, const OpResult&) = default;
};

// kOk: `then` ran. kConditionFailed: `otherwise` ran. Any other: nothing changed, and there are no results.
struct TxnResult {
  ReplyStatus status = ReplyStatus::kOk;
  Revision revision = {};  // after it; one more than before if it changed a row
  std::vector<OpResult> results = {};
  friend bool operator==(const TxnResult&, const TxnResult&) = default;
};

// `KvReply::results` is one TxnResult for each transaction of the batch; it may stop early (txn_batch.h, BatchOp).
// The reply's own status is kOk if all of theirs
// are, and otherwise kConditionFailed.
void AppendResult(const TxnResult& result, std::string& results);
bool DecodeTxnResults(std::string_view bytes, std::vector<TxnResult>& results);
std::string Render(const TxnResult& result);

// Takes the results of a batch apart. Requires: this node's state machine, or a peer's, has encoded them.
class ResultReader {
 public:
  explicit ResultReader(std::string_view results) : rest_(results) {}

  bool at_end() const { return rest_.empty(); }
  // Decodes the next result into an empty one. While the following ones are kOk like it and have its revision, it appends their
  // operations too. Returns how many transactions that covers: from 1 to `max_txns`. Requires: it is not at the end.
  std::size_t Next(std::size_t max_txns, TxnResult& result);

 private:
  std::string_view rest_;
};

// A decimal signed 64-bit number in its canonical form: "7", but not "007" or "-0".
std::optional<std::int64_t> ParseInteger(std::string_view text);

}  // namespace quorate
