// net/resp/data_commands.h — Redis's commands on keys, translated into operations of a transaction.
//
// Model: each function appends its command's operations, and returns the function that formats their results. The same
//   translation serves a command by itself and between MULTI and EXEC. A command with invalid arguments appends nothing,
//   and its formatter writes the error.
#pragma once
#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "engine/api/node_view.h"
#include "engine/api/request.h"
#include "net/resp_codec/value_writer.h"

namespace quorate {

using Words = std::span<const std::string_view>;  // the command's name first

struct TxnDraft {
  TxnClock clock;  // only to validate expiry times
  OwnedTxn txn = {};
  // Whether operations may have `needs_string`. Below cluster version 8 they treat a hash or set as a string.
  bool checks_types = true;

  static TxnDraft For(const NodeView& view) {
    return {.clock = view.clock(), .checks_types = view.cluster_version() >= kClusterVersion8};
  }
  void Add(TxnOp op) { txn.Add(std::move(op)); }
  std::size_t operations() const { return txn->then.size(); }
};

// For a reader of the range that ignores values. Below cluster version 8 it still gets them.
inline RangeOp RangeOfKeys(const NodeView& view, RangeOp range) {
  range.keys_only = view.cluster_version() >= kClusterVersion8;
  if (!range.keys_only) range.pattern = {};
  return range;
}

// `ops`: the results of the command's own operations.
using OpResults = std::span<const OpResult>;
using OpsFormatter = std::function<void(OpResults ops, const service::Result&, ValueWriter&)>;

// What the Redis database numbers of a connection stand for. Database 0 is its `home`, because libraries name it when they were
// given no database; any other number is an ID.
struct Databases {
  GroupId home;
  GroupId selected;
  GroupId selected_as;  // the client's number for it, which is an earlier ID after a restore

  // Whether it exists or not. nullopt: the number is out of range.
  std::optional<GroupId> NamespaceOf(std::int64_t number) const;
};

inline constexpr const char* kBadSyntax = "ERR syntax error";
inline constexpr const char* kNotAnInteger = "ERR value is not an integer or out of range";
inline constexpr const char* kNoSuchKey = "ERR no such key";
inline constexpr const char* kWrongType =
    "WRONGTYPE Operation against a key holding the wrong kind of value";
struct ParsedTtl {
  Ttl ttl = {};
  std::string error = {};
};
// EX, PX, EXAT or PXAT at `words[at]`, with its value. nullopt: it is none of them, or the last word.
std::optional<ParsedTtl> ParseTtlOption(Words words, std::size_t at, const TxnClock& clock);
// Writes the error.
OpsFormatter Failing(std::string error);
OpsFormatter WrongArity(Words words);
// Empty for an absent key.
inline std::string_view ValueOf(const OpResult& get) {
  return get.value ? *get.value : std::string_view();
}
// These two return whether they have written the error: if the first operation is kWrongType, or has got a hash or set.
bool RefuseWrongType(OpResults ops, ValueWriter& out);
bool RefuseCollection(const OpResult& get, ValueWriter& out);
// Of the first operation.
void FormatNumber(OpResults ops, const service::Result& result, ValueWriter& out);
// By the last operation.
void FormatOkOrNull(OpResults ops, const service::Result& result, ValueWriter& out);

OpsFormatter TranslateGet(Words words, TxnDraft& draft);
OpsFormatter TranslateSet(Words words, TxnDraft& draft);
OpsFormatter TranslateSetEx(Words words, TxnDraft& draft);
OpsFormatter TranslateGetSet(Words words, TxnDraft& draft);
OpsFormatter TranslateGetDel(Words words, TxnDraft& draft);
OpsFormatter TranslateGetEx(Words words, TxnDraft& draft);
OpsFormatter TranslateAppend(Words words, TxnDraft& draft);
OpsFormatter TranslateStrlen(Words words, TxnDraft& draft);
OpsFormatter TranslateIncrement(Words words, TxnDraft& draft);
OpsFormatter TranslateMget(Words words, TxnDraft& draft);
OpsFormatter TranslateMset(Words words, TxnDraft& draft);
// SETNX and MSETNX.
OpsFormatter TranslateSetNx(Words words, TxnDraft& draft);
OpsFormatter TranslateDelete(Words words, TxnDraft& draft);
OpsFormatter TranslateRename(Words words, TxnDraft& draft);
OpsFormatter TranslateExists(Words words, TxnDraft& draft);
OpsFormatter TranslateType(Words words, TxnDraft& draft);
OpsFormatter TranslateTtl(Words words, TxnDraft& draft);
OpsFormatter TranslateExpire(Words words, TxnDraft& draft);
OpsFormatter TranslatePersist(Words words, TxnDraft& draft);
// These have no operations, but may be queued in a transaction.
OpsFormatter TranslateEcho(Words words, TxnDraft& draft);
OpsFormatter TranslateOk(Words words, TxnDraft& draft);

}  // namespace quorate
