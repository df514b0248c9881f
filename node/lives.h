// node/lives.h — the latest life of each member that this node was linked with, kept over its own restarts.
//
// Model: a disk that was wiped or put back is found out by whoever knows a life that it has forgotten (net/peer/link.h).
//   No reply waits for DATA/lives, and one that is damaged says nothing.
// Stored: a line a member, `node incarnation boot boot-before`. Lines `heard node boot writes` follow.
// Errors: none. Threads: one.
#pragma once
#include <string>

#include "net/peer/link.h"
#include "node/background_worker.h"

namespace quorate {

Lives ReadLives(const std::string& data);
// The file is updated later, by `worker`.
void StoreLives(BackgroundWorker& worker, const std::string& data, const Lives& lives);

}  // namespace quorate
