// sim/programs/host/process_access.h — lets a program that has dropped root keep its clock and its directory.
//
// Model: if the simulator runs as root, each supervisor listens on an abstract Unix socket. The clock library connects to it
//   when its process has become another user (sim/programs/preload/access.h). A process that descends from the supervisor gets the
//   descriptors of the pages, and its user gets access to QUORATE_DIR. Any other process gets nothing.
// Errors: none; the program then fails as it would without access.
#pragma once
#include "net/transport/tcp.h"

namespace quorate::sim {

// Both run in the supervisor, and use its environment.

// Adds the socket's name to the environment. Not open: this process is not root.
Fd ListenForAccessRequests();
// Does not block.
void ServeAccessRequest(const Fd& listener);

}  // namespace quorate::sim
