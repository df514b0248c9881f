// net/resp/collection_commands.h — Redis's commands on one hash or set (engine/rows/collection.h).
//
// Model: reads, and the writes that only set or remove fields, are translations (data_commands.h). A write whose reply promises
//   more, such as HINCRBY, is a computation (computation.h), and so needs a strong namespace.
//   A function that serves a command of each type, such as HLEN and SCARD, tells them apart by the name.
#pragma once
#include "net/resp/computation.h"

namespace quorate {

// "hash" or "set", as COMMAND DOCS groups it. nullptr: it is another command.
const char* CollectionGroupOf(const CommandInfo& info);
// Of a GetOp. nullopt: the value has another type, and `out` has the error.
std::optional<Collection> ExpectCollection(CollectionType type, const OpResult& get,
                                           ValueWriter& out);
// As SMEMBERS does.
void WriteMembers(const Collection& set, ValueWriter& out);
// For GetFieldsOp, and for ChangeFieldsOp unless it sets fields of a hash.
std::string EncodeFieldNames(Words names);
// Of a GetFieldsOp with one name.
std::optional<std::string_view> OnlyFieldOf(const OpResult& get);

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
OpsFormatter TranslateHashSet(Words words, TxnDraft& draft);
// SADD, SREM and HDEL.
OpsFormatter TranslateAddOrRemove(Words words, TxnDraft& draft);

void ComputeHashSetNx(Computation& call, Words words);
void ComputeHashIncrement(Computation& call, Words words);
void ComputeHashIncrementByFloat(Computation& call, Words words);

}  // namespace quorate
