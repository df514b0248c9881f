// net/resp/set_commands.h — Redis's commands on several sets, and its random picks of members and fields.
//
// Model: all are computations (computation.h), even those that only read: their work and their replies can be far larger than
//   one value, so they must not run on the event loop.
#pragma once
#include "net/resp/computation.h"

namespace quorate {

// SINTER, SUNION and SDIFF.
void ComputeSetAlgebra(Computation& call, Words words);
// The same with STORE.
void ComputeStoredSetAlgebra(Computation& call, Words words);
void ComputeIntersectionSize(Computation& call, Words words);
void ComputeMoveMember(Computation& call, Words words);

void ComputePopMembers(Computation& call, Words words);
// SRANDMEMBER and HRANDFIELD.
void ComputeRandomFields(Computation& call, Words words);

}  // namespace quorate
