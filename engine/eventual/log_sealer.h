// engine/eventual/log_sealer.h — decides when the logs of former boots are sealed, so that they leave the vectors.
//
// Model: a log is *superseded* once its origin has a later one in the era. An origin's latest log is never sealed, so a restart
//   writes nothing in an idle namespace. The leader seals a superseded log by a `Release` (collect.h), as soon as every member holds
//   exactly the same of it. Beyond `max_closed_logs` a majority is enough, and a member that lacks such a log needs a snapshot.
//   The state keeps the log's end (log_ends.h). If more of the log appears, it continues from there, and is sealed again.
// Invariants: the table forgets a writer only while every member is linked, and holds no unsealed log that is as old.
// Source: docs/internals/adr/0020-one-log-per-boot.md.
#pragma once
#include <optional>

#include "engine/eventual/era_core.h"

namespace quorate {

// The logs that a peer lists although its seal has the index of this node's, which includes them. After an unnoticed restore, a
// term can have had two leaders, and an index two entries. This node lists such logs for that peer, and a leader seals them again.
// Requires: `reported` is not resolved, which would drop them.
WriterList SealedOnlyHere(const VersionVector& own, const VersionVector& reported);

// nullopt: there is nothing to seal or to forget now.
std::optional<Release> PlanSeal(const EraContext& context, const EraCore& core);

// Whether this boot must not begin a log, because too many of its node's are unsealed.
bool HasTooManyOwnLogs(const EraOptions& options, const LogSet& logs);

}  // namespace quorate
