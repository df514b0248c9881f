// engine/full_disk.h — what a node still writes when its disk is full.
//
// Model: writes that free space, and the small entries that leadership, membership, sessions and mode switches depend on.
// Errors: bytes that cannot be decoded are not allowed.
#pragma once
#include <string_view>

#include "engine/eventual/entry.h"
#include "engine/kv/txn.h"
#include "engine/raft/types.h"

namespace quorate {

// Whether the transaction, or the encoded command, deletes keys and writes nothing else.
bool OnlyDeletes(const Txn& txn);
bool CommandOnlyDeletes(std::string_view command);

bool IsAllowedOnFullDisk(GroupId group, const Entry& entry);
bool IsAllowedOnFullDisk(const OriginEntry& entry);

}  // namespace quorate
