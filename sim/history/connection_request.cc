#include "sim/history/connection_request.h"

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"

namespace quorate::sim {

Txn DecodedTxn(std::string_view bytes) {
  Txn txn;
  const bool is_txn = DecodeTxn(bytes, txn);
  REQUIRE(is_txn);
  return txn;
}

std::string EncodedTxn(const TxnOps& ops) {
  return EncodeTxn({.compares = {}, .then = ops, .otherwise = {}});
}

std::string BatchOfOne(std::string_view txn) {
  TxnBatchWriter batch({});
  batch.Add(DecodedTxn(txn));
  return std::move(batch).Finish().substr(1);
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
  if (request.is_stepwise) text += " stepwise";
  if (request.at_least) text += " at_least";
  if (request.required_mode) absl::StrAppend(&text, " in ", NameOf(*request.required_mode));
  return text;
}

}  // namespace quorate::sim
