#include "sim/programs/host/process_port.h"

#include <utility>

namespace quorate::sim {
namespace {

constexpr std::uint64_t kFirstServicePort = 20'000;
constexpr std::uint64_t kServicePorts = 6'000;

}  // namespace

absl::StatusOr<ProcessPort> ProcessPort::Reserve(std::uint64_t seed) {
  for (std::uint64_t i = 0; i < kServicePorts; ++i) {
    ProcessPort port;
    port.number_ = static_cast<std::uint16_t>(kFirstServicePort + (seed + i) % kServicePorts);
    absl::StatusOr<Fd> reservation =
        Listen({"127.0.0.1", static_cast<std::uint16_t>(port.number_ + kServicePorts)});
    if (!reservation.ok() || !IsPortFree(port.number_, TimeWait::kCounts)) continue;
    port.reservation_ = *std::move(reservation);
    return port;
  }
  return absl::UnavailableError("no port is free for a service");
}

bool ProcessPort::has_listener() const { return !IsPortFree(number_, TimeWait::kIgnored); }

}  // namespace quorate::sim
