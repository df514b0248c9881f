// net/grpc/protocol.h — what runs on one connection of the gRPC port: bytes in, bytes out, and no socket.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

namespace quorate::rpc {

class Protocol {
 public:
  // The connection, as its protocol sees it.
  class Owner {
   public:
    virtual ~Owner() = default;
    // `Produce` is to be called in this event-loop iteration, or `held_bytes` has changed.
    virtual void Touch() = 0;
  };

  virtual ~Protocol() = default;
  virtual void Receive(std::string_view bytes) = 0;
  // Appends what is to be sent, and stops once `out` has about `max_bytes`. Returns whether there may be more.
  virtual bool Produce(std::string& out, std::size_t max_bytes) = 0;
  // Accepts no further calls, and ends streams.
  virtual void Shut() = 0;
  // The connection is about to be closed. What is produced next tells the client so, if the protocol can.
  virtual void Abort() {}

  virtual bool wants_input() const = 0;
  // Nothing more will be produced.
  virtual bool is_over() const = 0;
  virtual bool has_calls() const = 0;
  virtual std::size_t held_bytes() const = 0;
};

}  // namespace quorate::rpc
