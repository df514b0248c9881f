// engine/kv/v1/translate.h — transactions as commands of release 0.1.0, and those commands' replies as results.
//
// Model: a cluster with older members logs these commands. A session may hold the reply to one for a long time, and a
//   retry of its write, which is a transaction now, must get it.
#pragma once
#include <optional>

#include "engine/kv/txn.h"
#include "engine/kv/v1/command.h"

namespace quorate {

// A put that reads nothing; nullptr for any other operation.
const PutOp* AsPlainPut(const TxnOp& op);

// The command that does the same, if there is one.
std::optional<Command> CommandFor(const Txn& txn, const TxnClock& clock);

// Which requests may have produced a reply.
enum class ReplySource : std::uint8_t {
  kCommand,  // CommandFor(txn)
  kAny,  // also a batch of the one transaction, or whatever else the client sent under its request ID
};

// nullopt: the reply does not tell the results, because the session has kept only its head.
// A version that it does not tell is {}.
std::optional<TxnResult> ResultFromReply(const Txn& txn, const KvReply& reply, ReplySource source);

// Of the rows that a command has written.
Version VersionWrittenBy(const KvReply& reply);

}  // namespace quorate
