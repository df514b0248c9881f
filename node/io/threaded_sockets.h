// node/io/threaded_sockets.h — the event loop's side of the client sockets that one I/O thread serves.
//
// Model: a socket keeps a copy of its mailbox's reports (socket_pump.h), and derives its readiness from that.
// Limits: it calls 512 waiters in one iteration, as the poller does. Threads: the event loop's.
#pragma once
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "node/io/client_socket.h"
#include "node/io/io_thread.h"

namespace quorate {

class ThreadedSockets {
 public:
  ThreadedSockets(Poller thread_poller, int loop_wake_fd)
      : loop_wake_fd_(loop_wake_fd), thread_(std::move(thread_poller), loop_wake_fd) {}
  // Requires: its sockets are closed.
  ~ThreadedSockets() { thread_.Post(ordered_); }
  ThreadedSockets(const ThreadedSockets&) = delete;
  ThreadedSockets& operator=(const ThreadedSockets&) = delete;

  std::unique_ptr<ClientSocket> Open(Stream stream, std::size_t read_bytes, Waiter& waiter,
                                     StreamFilterFactory make_filter);
  std::size_t size() const { return open_.size(); }

  // Calls the waiters of the sockets that have news or are ready.
  void Dispatch();
  // Passes the orders of this iteration to the thread, and arranges the next `Dispatch` if a socket is still ready.
  void EndTurn();

 private:
  class Socket;
  // nullptr: it is closed.
  Socket* Find(const std::shared_ptr<SocketPump>& pump) const;
  // Waits while the thread has too much to send.
  void LimitOutput();

  const int loop_wake_fd_;
  IoThread thread_;
  absl::flat_hash_map<const SocketPump*, Socket*> open_;
  SocketPumps ordered_;  // in this iteration
  SocketPumps changed_;  // may have become ready, or stayed so, in this iteration
  SocketPumps due_;      // for `Dispatch`, the oldest first
  std::size_t iteration_ = 0;
  std::string read_;  // what `Read` has returned last
};

}  // namespace quorate
