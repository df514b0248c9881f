// sim/programs/preload/outsiders.h — connections to servers outside the simulation, whose replies take real time.
//
// Model: a server is inside if it is the simulator, or if a process of the run with this library listens on its address.
#pragma once
#include <poll.h>

#include <span>

#include "sim/programs/preload/clock_page.h"

namespace quorate::preload {

// These return bits for ClockPage::outsiders: those among the descriptors, and all that this process has open.
std::uint64_t OutsidersAmong(std::span<const pollfd> fds);
std::uint64_t OpenOutsiders();

// While it exists, the simulator knows that the thread waits for these connections.
class OutsiderWait {
 public:
  explicit OutsiderWait(std::uint64_t outsiders);
  ~OutsiderWait();
  OutsiderWait(const OutsiderWait&) = delete;
  OutsiderWait& operator=(const OutsiderWait&) = delete;

  // Requires: it is for one connection at most.
  void NoteTraffic() const;

 private:
  sim::ClockTimer* timer_ = nullptr;
};

}  // namespace quorate::preload
