// tests/engine/host_testing.h — numbered pieces of work, for tests of their order.
#pragma once
#include <cstdint>
#include <vector>

#include "engine/host/work_queue.h"

namespace quorate::host {

using Numbers = std::vector<std::uint64_t>;

inline Work Numbered(std::uint64_t number) {
  return RunQuery{.id = PortRequest(number), .group = {}, .after_applied = {}, .items = {{}}};
}

inline Numbers PopReady(WorkQueue& queue) {
  Numbers numbers;
  while (queue.next() != nullptr) numbers.push_back(std::get<RunQuery>(queue.Pop()).id.value());
  return numbers;
}

}  // namespace quorate::host
