// node/io/client_sockets.h — gives each connection of the client ports to an I/O thread, or serves it on the event loop.
//
// Model: a new connection goes to the thread that has the fewest. Requests run on the loop in either case.
// Threads: the event loop's. Source: docs/internals/adr/0027-io-threads.md.
#pragma once
#include <cstddef>
#include <memory>
#include <vector>

#include "absl/status/statusor.h"
#include "net/transport/stream_filter.h"
#include "node/io/client_socket.h"

namespace quorate {

class ThreadedSockets;

class ClientSockets {
 public:
  static constexpr std::size_t kDescriptorsPerThread = 4;  // of its poller

  // One for each I/O thread.
  static absl::StatusOr<std::vector<Poller>> MakePollers(std::size_t threads);

  // `loop` must outlive the object, and the object its sockets.
  ClientSockets(Poller& loop, std::vector<Poller> thread_pollers);
  ~ClientSockets();
  ClientSockets(const ClientSockets&) = delete;
  ClientSockets& operator=(const ClientSockets&) = delete;

  // `read_bytes`: about the most that one `Read` returns, up to `kMaxReadBytes`. A filter requires threads.
  std::unique_ptr<ClientSocket> Open(Stream stream, std::size_t read_bytes, Waiter& waiter,
                                     StreamFilterFactory make_filter = nullptr);
  bool has_threads() const { return !threads_.empty(); }
  // Once in each iteration, after the loop's poller has dispatched.
  void Dispatch();
  // After sockets were used, and before the loop waits.
  void EndTurn();

 private:
  Poller& loop_;
  std::vector<char> room_;  // that sockets on the loop read into
  std::vector<std::unique_ptr<ThreadedSockets>> threads_;
};

}  // namespace quorate
