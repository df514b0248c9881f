// node/io/io_thread.h — a thread that runs socket pumps, and the two queues between it and the event loop.
//
// Model: each side hands over once per iteration, for all its connections, and wakes the other only if the queue was empty.
// Limits: a pump is in the queue to the loop at most once. Threads: the methods are the event loop's.
#pragma once
#include <cstddef>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "node/io/socket_pump.h"

namespace quorate {

using SocketPumps = std::vector<std::shared_ptr<SocketPump>>;

class IoThread {
 public:
  // `poller` is the thread's own. `loop_wake_fd`: the eventfd that wakes the event loop.
  IoThread(Poller poller, int loop_wake_fd);
  // Carries out the orders that were posted.
  ~IoThread();
  IoThread(const IoThread&) = delete;
  IoThread& operator=(const IoThread&) = delete;

  TransitBytes& input() { return shared_.input; }
  TransitBytes& output() { return shared_.output; }

  // It does nothing until it is posted.
  std::shared_ptr<SocketPump> NewPump(Stream stream, std::size_t read_bytes,
                                      StreamFilterFactory make_filter);
  // These have new orders. Empties the list.
  void Post(SocketPumps& pumps);
  // Appends those that have new reports.
  void TakeReported(SocketPumps& pumps);

 private:
  void Run();
  void Enqueue(SocketPumps& from, SocketPumps& queue, int wake_fd);

  SocketPump::Thread shared_;
  const int loop_wake_fd_;
  std::mutex mutex_;
  SocketPumps ordered_;
  SocketPumps reported_;
  bool is_stopping_ = false;
  std::jthread thread_;  // last, so that it ends first
};

}  // namespace quorate
