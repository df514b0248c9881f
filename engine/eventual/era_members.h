// engine/eventual/era_members.h — which members of an era hold which entries, also while the members change.
//
// Model: members change one voter at a time (engine/replica/membership_driver.h), so the majorities of two successive
//   configurations share a member. Each node reports the *epoch* of the configuration that it has moved to. A node counts no
//   peer with a later epoch towards a majority, and the next change waits until the members hold what any of them held in
//   this one. Only voters write: a member that is leaving stops writing, and stays until the others have its entries.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>

#include "engine/eventual/era_core.h"
#include "engine/eventual/own_writes.h"

namespace quorate {

// Whether this node may report the context's epoch. Its peers then rely on its vector for the origins that no longer write.
bool MayReportEpoch(const EraContext& context, const EraCore& core, const OwnWrites& writes);

// What these nodes hold together; nullopt: one of them has not reported this epoch.
std::optional<VersionVector> HeldTogether(const EraCore& core, const NodeSet& nodes,
                                          std::uint64_t members_epoch);
// How much of this log every member holds durably.
OriginSeq HeldEverywhere(const EraCore& core, WriterId origin);
// What the best majority holds; nullopt: there is none. This node is part of it, because it would send the snapshot. A peer
// that lags behind the Raft log is not: it may lack what was released before.
std::optional<VersionVector> HeldByOneMajority(const EraContext& context, const EraCore& core);
// The writers that may still make entries, starting with one for each voter; {}: it is not known. All other logs are *closed*.
WriterList CurrentWriters(const EraContext& context, const EraCore& core);
// Whether the closed logs are final. All members then hold the same of them, and have reported the current epoch, so none
// accepts entries from a former member.
bool AreClosedLogsFinal(const EraContext& context, const EraCore& core, const WriterList& writers);
// Those of the nodes that lack some of the entries.
NodeSet NodesLacking(const EraCore& core, const NodeSet& nodes, const VersionVector& entries);
// The peers that lack more than `max_entries` of this node's entries, hold that many more, or have not applied this Raft entry.
NodeSet PeersBehind(const EraCore& core, std::uint64_t max_entries, Index applied);
// The members, this node included, that are known to hold an entry with a timestamp after `time`.
NodeSet HoldersAfter(const EraCore& core, WallTime time);
// How many peers have reported that they durably hold all of `seen`, and the state with which the era began.
std::size_t CountPeersHolding(const EraCore& core, const VersionVector& seen);
// Of the entries here that no majority of these voters is known to hold. Requires: there are voters.
std::uint64_t BytesWithoutMajority(const EraCore& core, const NodeSet& voters);

}  // namespace quorate
