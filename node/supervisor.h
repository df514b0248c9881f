// node/supervisor.h — what the node tells systemd, if it was started by it: ready, alive, ending.
//
// Model: `Type=notify`, and WATCHDOG=1 twice in each of its spans: a loop that stands still is restarted.
// Errors: none; without systemd nothing is said. Threads: one.
#pragma once
#include <future>
#include <thread>

#include "engine/base/time.h"

namespace quorate {

class Supervisor {
 public:
  Supervisor();
  ~Supervisor() { StopKeepAlive(); }
  Supervisor(const Supervisor&) = delete;
  Supervisor& operator=(const Supervisor&) = delete;
  // The data is loaded, and clients can come.
  void Ready(MonoTime now);
  // The node starts again in this process. Like a first start, that may take any time, but systemd's watchdog is active
  // now; so a thread sends the messages until `Ready`. Requires: the calling thread blocks the signals that the node handles.
  void Restarting();
  void Ending();
  MonoTime NextTimer() const { return next_; }
  void OnTimer(MonoTime now);

 private:
  void StopKeepAlive();

  Duration span_;  // 0: nobody watches
  MonoTime next_ = kNever;
  std::promise<void> restarted_;
  std::thread keep_alive_;
};

}  // namespace quorate
