// sim/programs/host/process_port.h — a loopback port for one service, which stays its own through restarts.
//
// Model: the port is below the range that the kernel hands out by default. Parallel runs keep apart by listening
//   on a second port, at a fixed distance from it.
#pragma once
#include <cstdint>

#include "absl/status/statusor.h"
#include "net/transport/tcp.h"

namespace quorate::sim {

class ProcessPort {
 public:
  // The same `seed` gives the same port, if that is free. Unavailable: none is.
  static absl::StatusOr<ProcessPort> Reserve(std::uint64_t seed);

  std::uint16_t number() const { return number_; }
  // Finds out without connecting, which the service would notice.
  bool has_listener() const;

 private:
  std::uint16_t number_ = 0;
  Fd reservation_;
};

}  // namespace quorate::sim
