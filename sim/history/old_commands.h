// sim/history/old_commands.h — calls as the commands of release 0.1.0, which stored logs can hold.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/bytes.h"
#include "sim/history/call.h"

namespace quorate::sim {

// One of the form kEncoded is a batch of transactions.
std::string EncodeKeyTxn(const KeyTxn& txn);
// nullopt: it is malformed.
std::optional<KeyTxn> DecodeKeyTxn(std::string_view bytes);

// Identifies a write by its content. It equals the digest of the same command in a log.
inline Digest ContentDigest(const KeyTxn& txn) { return DigestOf(EncodeKeyTxn(txn)); }

}  // namespace quorate::sim
