// net/resp/collection_commands.h — Redis's commands on hashes and sets (collection.h).
//
// Model: a read is one get of the whole value, and a formatter (data_commands.h). A write is a computation (computation.h)
//   that puts the changed value with its TTL kept, or deletes the key with its last field.
//   A function that serves a command of each type, such as HLEN and SCARD, tells them apart by the name.
#pragma once
#include "net/resp/computation.h"

namespace quorate {

// "hash" or "set", as COMMAND DOCS groups it. nullptr: it is another command.
const char* CollectionGroupOf(const CommandInfo& info);

// HGET and HSTRLEN.
OpsFormatter TranslateFieldValue(Words words, TxnDraft& draft);
// HEXISTS and SISMEMBER.
OpsFormatter TranslateFieldExists(Words words, TxnDraft& draft);
// HMGET and SMISMEMBER.
OpsFormatter TranslateNamedFields(Words words, TxnDraft& draft);
// HLEN and SCARD.
OpsFormatter TranslateFieldCount(Words words, TxnDraft& draft);
// HGETALL, HKEYS, HVALS and SMEMBERS.
OpsFormatter TranslateAllFields(Words words, TxnDraft& draft);
// HSCAN and SSCAN.
OpsFormatter TranslateFieldScan(Words words, TxnDraft& draft);

// HSET and HMSET.
void ComputeHashSet(Computation& call, Words words);
void ComputeHashSetNx(Computation& call, Words words);
void ComputeHashIncrement(Computation& call, Words words);
void ComputeHashIncrementByFloat(Computation& call, Words words);
void ComputeAddMembers(Computation& call, Words words);
// HDEL and SREM.
void ComputeRemoveFields(Computation& call, Words words);

}  // namespace quorate
