// storage/recovery/alone.h — what is left of a cluster whose majority is gone for good, as a cluster of its own.
//
// Model: copies the stores of one node, which does not run, to two empty ones of another cluster, in which it is the only
//   member of every namespace. So nobody of the old cluster will ever speak with it, be it that the others come back after
//   all: that is the reason for a copy. From then on it decides alone, by the ordinary protocol: strong namespaces go on, and
//   can be switched to eventual.
// What it costs: writes that were acknowledged by others and never came to this node are lost, and what it holds counts as
//   committed, be it that it never was. That is why nobody does this but by an operator's order, and why each namespace's log
//   says where it was done: by an entry that leaves one voter.
//   A history is restarted far above its last revision, because the lost writes may have used the next ones.
// Invariants: the old stores stay as they are. A copy that was not finished is refused by whoever opens it.
//   Row counts and digests are verified in the old state store, and again in the copy.
// Errors: InvalidArgument for an identity that is no successor; DataLoss for damaged stores; FailedPrecondition for stores of
//   another node, or of one that waited for a state in place of entries that it lacks, and where something stands already.
#pragma once
#include "absl/status/status.h"
#include "engine/record.h"
#include "storage/kv.h"

namespace quorate {

struct NodeStores {
  Kv& log;
  Kv& map;
};

// The same node and incarnation, so that it goes on under its old name; another cluster.
absl::Status GoOnAlone(NodeStores from, const Identity& was, NodeStores to, const Identity& is);

}  // namespace quorate
