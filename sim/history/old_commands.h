// sim/history/old_commands.h — converts between calls and the commands of release 0.1.0, which old clusters log.
#pragma once
#include <optional>
#include <string_view>

#include "engine/kv/v1/command.h"
#include "sim/history/call.h"

namespace quorate::sim {

KeyTxn KeyTxnOf(const Command& command);
// Decodes the command of a request or log entry; nullopt if it is malformed.
std::optional<KeyTxn> DecodeKeyTxn(std::string_view bytes);

Command CommandOf(const KeyTxn& txn);
Query QueryOf(const Read& read);
// Identifies a write by its content. It equals the digest of the same command in a log.
inline Digest ContentDigest(const KeyTxn& txn) { return DigestOf(EncodeCommand(CommandOf(txn))); }

}  // namespace quorate::sim
