// engine/eventual/divergence.h — finds the replicas whose rows differ from those of most members.
//
// Model: replicas that have merged and applied the same entries have the same rows. One that is outvoted stops serving, and
//   asks for a snapshot; its logs stay valid. A replica whose rows were copied from a member (`rows_of`) adds no evidence, so
//   the two are one *witness*. Without a majority of witnesses, this node's rows count as right.
#pragma once
#include <cstdint>

#include "engine/eventual/era_core.h"

namespace quorate {

enum class RowsVerdict : std::uint8_t { kUndecided, kOutvoted, kConfirmed };
// Judges this node's rows after a report that carries a digest.
RowsVerdict JudgeOwnRows(const EraContext& context, const EraCore& core, const EraHave& report);
// Asserts that most members bear the verdict out.
void AssertVerdict(const EraCore& core, RowsVerdict verdict);

// The members that know that they have diverged, and those that differed when they last held the same entries as this node.
NodeSet DivergedMembers(const EraCore& core, NodeId rows_of);
// The same at the end of a switch, without absentees. Requires: the others have drained to one cut.
NodeSet DivergedAtCut(const EraCore& core, NodeId rows_of);

}  // namespace quorate
