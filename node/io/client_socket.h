// node/io/client_socket.h — a client's connection as the event loop sees it, whichever thread does its system calls and TLS.
//
// Model: it behaves like a `Stream` (net/transport/tcp.h) that is registered with a level-triggered poller. Its waiter is
//   called once in each iteration in which something that it wants is ready. It may also be called with nothing ready,
//   when `queued` or `unread_bytes` has changed.
// Threads: the event loop's.
#pragma once
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "net/transport/tcp.h"
#include "node/poller.h"

namespace quorate {

class ClientSocket {
 public:
  // What a new socket wants.
  static constexpr Readiness kFirstWants{.to_read = true, .to_end = true};
  static constexpr std::size_t kMaxReadBytes = std::size_t{128} << 10;

  virtual ~ClientSocket() = default;

  // Only to ask the kernel about the connection. Requires: it is open.
  virtual const Fd& fd() const = 0;
  virtual bool is_open() const = 0;
  virtual void Want(Readiness wants) = 0;

  // Empty: nothing has arrived; nullopt: nothing more will. Valid until any socket is read.
  virtual std::optional<std::string_view> Read() = 0;
  // Whether what was read last came with a TLS close_notify.
  virtual bool has_ended() const = 0;
  // Taken from the kernel, but not returned by `Read` yet.
  virtual std::size_t unread_bytes() const = 0;
  // Requires: something was read.
  virtual std::string PeerCommonName() const = 0;

  // What is to be sent is appended here.
  virtual std::string& out() = 0;
  // false: the connection is broken.
  virtual bool Flush() = 0;
  // The bytes that wait for room. While it is 0, more may be flushed.
  virtual std::size_t queued() const = 0;
  virtual bool is_blocked() const = 0;
  // Those of the queued bytes that only wait for the I/O thread. They are limited for all clients together, and are not this client's fault.
  virtual std::size_t transit_bytes() const = 0;
  // Ends the output, with TLS by an alert. Once `queued` is 0 again, the kernel has everything. Requires: it is 0 now.
  virtual void SendCloseNotify() = 0;
  // After `SendCloseNotify`: the client reads the end of the stream, and can still send.
  virtual void EndSending() = 0;
  // What the kernel does not take at once is lost. The waiter is not called again.
  virtual void Close() = 0;
};

}  // namespace quorate
