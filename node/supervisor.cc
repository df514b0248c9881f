#include "node/supervisor.h"

#include <systemd/sd-daemon.h>

#include <chrono>
#include <cstdint>

namespace quorate {

Supervisor::Supervisor() {
  std::uint64_t us = 0;
  if (sd_watchdog_enabled(0, &us) > 0) span_ = Microseconds(static_cast<std::int64_t>(us));
}

void Supervisor::Ready(MonoTime now) {
  StopKeepAlive();
  sd_notify(0, "READY=1");
  OnTimer(now);
}

void Supervisor::Restarting() {
  if (span_.ns == 0 || keep_alive_.joinable()) return;
  restarted_ = {};
  keep_alive_ = std::thread(
      [restarted = restarted_.get_future(), pause = std::chrono::nanoseconds(span_.ns / 2)] {
        do {
          sd_notify(0, "WATCHDOG=1");
        } while (restarted.wait_for(pause) == std::future_status::timeout);
      });
}

void Supervisor::StopKeepAlive() {
  if (!keep_alive_.joinable()) return;
  restarted_.set_value();
  keep_alive_.join();
}

void Supervisor::Ending() { sd_notify(0, "STOPPING=1"); }

void Supervisor::OnTimer(MonoTime now) {
  if (span_.ns == 0) return;
  sd_notify(0, "WATCHDOG=1");
  next_ = now + span_ / 2;
}

}  // namespace quorate
