// sim/client/key_operations.h — an operation of the history as a transaction, and its result as a reply.
//
// Model: a client sends each call (sim/history/call.h) as the transaction that KV.GET, KV.PUT or the native API would build.
#pragma once
#include <string>

#include "engine/kv/txn.h"
#include "sim/history/history.h"

namespace quorate::sim {

// Encoded. `returns_values`: a failed compare returns the value that it found, and not only its version.
// Requires: it is a read or a write whose form is not kEncoded.
std::string TxnOf(const Call& call, bool returns_values);

// The operation that the history records for it. One that sets an expiry time may delete its key instead, depending on
// a node's clock, so it is recorded as its transaction.
Call RecordedCallOf(const Call& call, const std::string& txn);

// Requires: `call` is from `RecordedCallOf`, and `result` that of its transaction.
KvReply ReplyOf(const Call& call, const TxnResult& result);

// The counter of such operations that have succeeded; its ending is the key in `workload.ops`.
std::string CounterOf(const Call& call);

// Whether `result` has the parts that `ReplyOf` reads.
bool FitsCall(const Call& call, const TxnResult& result);

}  // namespace quorate::sim
