#include "sim/history/connection_request.h"

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"

namespace quorate::sim {
namespace {

template <class Op>
const Op* OnlyOperation(const Txn& txn) {
  const bool is_single = txn.compares.empty() && txn.otherwise.empty() && txn.then.size() == 1;
  return is_single ? std::get_if<Op>(&txn.then.front()) : nullptr;
}

}  // namespace

Txn DecodedTxn(std::string_view bytes) {
  Txn txn;
  const bool is_txn = DecodeTxn(bytes, txn);
  REQUIRE(is_txn);
  return txn;
}

std::string EncodedTxn(const Txn& txn) {
  std::string bytes;
  for (const TxnCompare& compare : txn.compares) AppendCompare(compare, bytes);
  for (const TxnOp& op : txn.then) AppendOperation(op, bytes);
  if (!txn.otherwise.empty()) AppendElse(bytes);
  for (const TxnOp& op : txn.otherwise) AppendOperation(op, bytes);
  return bytes;
}

Transactions BatchOfOne(std::string_view txn) {
  Transactions transactions;
  AppendClock({}, transactions.batch);
  AppendTxn(txn, transactions.batch);
  return transactions;
}

std::optional<Query> AsQuery(const Txn& txn) {
  if (const auto* const get = OnlyOperation<GetOp>(txn)) return Get{std::string(get->key)};
  if (const auto* const range = OnlyOperation<RangeOp>(txn))
    return Range{std::string(range->from), std::string(range->to), range->limit};
  return std::nullopt;
}

std::optional<Command> AsCommand(const Txn& txn) {
  const auto* const put = OnlyOperation<PutOp>(txn);
  if (put != nullptr && put->ttl.kind == Ttl::Kind::kNone)
    return Put{std::string(put->key), std::string(put->value)};
  if (const auto* const op = OnlyOperation<DeleteOp>(txn)) return Delete{std::string(op->key)};
  if (const auto* const op = OnlyOperation<IncrementOp>(txn))
    return Increment{std::string(op->key), op->by};
  return std::nullopt;
}

const char* NameOf(ConnectionRequest::Kind kind) {
  switch (kind) {
    case ConnectionRequest::Kind::kExecute:
      return "execute";
    case ConnectionRequest::Kind::kExecuteWatched:
      return "execute_watched";
    case ConnectionRequest::Kind::kWatch:
      return "watch";
    case ConnectionRequest::Kind::kUnwatch:
      return "unwatch";
    case ConnectionRequest::Kind::kWait:
      return "wait";
    case ConnectionRequest::Kind::kRead:
      return "read";
    case ConnectionRequest::Kind::kWrite:
      return "write";
    case ConnectionRequest::Kind::kProcedure:
      return "procedure";
    case ConnectionRequest::Kind::kProcedureWatched:
      return "procedure_watched";
  }
  UNREACHABLE("closed list");
}

std::string Render(const ConnectionRequest& request) {
  std::string text = NameOf(request.kind);
  if (!request.txn.empty()) absl::StrAppend(&text, " ", Render(DecodedTxn(request.txn)));
  if (request.count != 0) absl::StrAppend(&text, " count=", request.count);
  if (request.reads_stale) text += " stale";
  if (request.at_least) text += " at_least";
  if (request.required_mode) absl::StrAppend(&text, " in ", NameOf(*request.required_mode));
  return text;
}

}  // namespace quorate::sim
