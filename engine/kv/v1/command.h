// engine/kv/v1/command.h — the commands of release 0.1.0, as stored logs and sessions still hold them.
//
// Model: no node writes them any more, and they are never translated into transactions: their replies are stored in sessions,
//   and count towards the digest that replicas compare. docs/reference/formats.md has their layouts. Each reply has the
//   namespace's revision, and the rows that the command wrote, or found instead.
// Invariants: a refused command touches no row and leaves the revision.
// Stored: do not change what a command does, or what it replies. Errors: a status from the state store.
#pragma once
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "engine/kv/txn.h"
#include "engine/rows/overlay.h"

namespace quorate::v1 {

// Applies the command to `rows`, with this version for its writes, and returns the encoded reply. The revision rises if a row
// has changed. nullopt: the bytes are no such command.
absl::StatusOr<std::optional<std::string>> Apply(std::string_view command, const Version& version,
                                                 const KvLimits& limits, RowOverlay& rows,
                                                 KvMeta& meta);

bool OnlyDeletes(std::string_view command);

// The result of a retried transaction, from the reply that its session has stored for the first attempt. That may have been a
// command. nullopt: the reply does not tell, because the session has kept only its head. A version that it does not tell is {}.
std::optional<TxnResult> ResultOfStoredReply(const Txn& txn, std::string_view bytes);

}  // namespace quorate::v1
