// node/monitor/log_throttle.h — limits a log event to one line a second.
#pragma once
#include <cstdint>
#include <optional>
#include <utility>

#include "engine/base/time.h"

namespace quorate {

class LogThrottle {
 public:
  // How many events were suppressed since the last line; nullopt: this one is suppressed too.
  std::optional<std::uint64_t> Admit(MonoTime now) {
    if (now < next_) {
      ++suppressed_;
      return std::nullopt;
    }
    next_ = now + Seconds(1);
    return std::exchange(suppressed_, 0);
  }

 private:
  MonoTime next_;
  std::uint64_t suppressed_ = 0;
};

}  // namespace quorate
