// engine/eventual/own_entries.h — the entries of the own log that no client has asked for: promises, and a republished branch.
//
// Model: a *promise* is an entry without writes. It tells the peers that this origin's later entries have later timestamps.
// Changes in the core: appends to the own log.
#pragma once
#include <span>

#include "engine/eventual/era_core.h"
#include "engine/eventual/own_writes.h"

namespace quorate {

// No effect if the node may not write now.
void AppendPromise(EraContext& context, EraCore& core, const OwnWrites& writes);
// Makes a first entry if the own log has none. It tells the peers that this node's former origins have ended.
void AnnounceOrigin(EraContext& context, EraCore& core, const OwnWrites& writes);

bool MayRepublish(const EraContext& context, const EraCore& core, const OwnWrites& writes);
// Requires: MayRepublish; the entries are well-formed, and later than the own log's last.
void Republish(EraContext& context, EraCore& core, const OwnWrites& writes,
               std::span<const OriginEntry> entries);

}  // namespace quorate
