// net/grpc/http2_session.h — the frames of one HTTP/2 connection, which libnghttp2 parses and writes.
//
// Model: it knows nothing of the node, so it can run on any thread. It holds each response until the client's windows and the
//   socket take it.
// Limits: streams, header bytes, and the library's limits on resets, CONTINUATION frames and unanswered pings. A client that
//   exceeds one gets a stream error or a GOAWAY.
// Threads: one.
#pragma once
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "engine/base/block_pool.h"
#include "net/grpc/http2_ports.h"

namespace quorate::rpc {

class Http2Session : public Http2Responses {
 public:
  // `pool` and `requests` must outlive the result. `requests` is not used before `Receive`.
  static std::unique_ptr<Http2Session> Make(const Http2Limits& limits, BlockPool& pool,
                                            Http2Requests& requests);

  // It pauses if `Http2Requests::is_full`. To continue, call it with no bytes.
  virtual void Receive(std::string_view bytes) = 0;
  virtual bool is_paused() const = 0;
  // As in `Protocol`.
  virtual bool Produce(std::string& out, std::size_t max_bytes) = 0;
  virtual bool wants_input() const = 0;
  virtual bool is_over() const = 0;
  // The memory of the responses that are not sent yet, and of input that is not parsed yet.
  virtual std::size_t waiting_bytes() const = 0;
};

}  // namespace quorate::rpc
