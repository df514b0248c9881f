// net/grpc/http2_ports.h — what the two halves of an HTTP/2 connection tell each other: its session and its calls.
//
// Model: a method may take effect at once, or later on another thread (http2_relay.h), but always in order. So a half ignores
//   what it is told about a stream that it no longer has.
//   The calls forget a stream when they end a response of less than `kMaxUnconfirmedBytes`, so that needs no message back.
//   They keep a larger one, and so its share of the response budget, until the session has closed it.
#pragma once
#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "net/grpc/rpc.h"
#include "net/grpc/status.h"

namespace quorate::rpc {

using Http2StreamId = std::int32_t;
using Http2Ping = std::array<std::uint8_t, 8>;

inline constexpr unsigned kHttpOk = 200;

// What a stream holds besides its messages: in the library, in its handler and in the service. The calls count it until they end
// the response, and then the session does.
inline constexpr std::size_t kHttp2StreamBytes = std::size_t{4} << 10;
// A stream takes more work only while less of its response is not known to be sent.
inline constexpr std::size_t kMaxUnconfirmedBytes = std::size_t{64} << 10;

struct Http2Limits {
  explicit Http2Limits(const ProtocolSettings& settings);

  std::uint32_t announced_streams;
  std::size_t affordable_streams;  // further ones fail
};

struct RequestHead {
  Metadata metadata;
  std::string method;
  bool is_grpc = false;  // by its content type
  bool has_origin = false;
  bool is_affordable = true;
};

// From the session to the calls.
class Http2Requests {
 public:
  virtual ~Http2Requests() = default;
  virtual void OnHead(Http2StreamId id, RequestHead&& head) = 0;
  virtual void OnData(Http2StreamId id, std::string_view bytes) = 0;
  virtual void OnInputEnd(Http2StreamId id) = 0;
  // Confirms so many more bytes of the response's body.
  virtual void OnSent(Http2StreamId id, std::size_t bytes) = 0;
  virtual void OnClosed(Http2StreamId id) = 0;
  // The calls answer it, so that a client's keepalive notices an event loop that hangs.
  virtual void OnPing(const Http2Ping& ping) = 0;
  // The session should parse no further header for now. A compressed one can grow to hundreds of times its size.
  virtual bool is_full() const { return false; }
};

// From the calls to the session.
class Http2Responses {
 public:
  virtual ~Http2Responses() = default;
  // For a response that is not gRPC's.
  virtual void BeginBody(Http2StreamId id, unsigned http_status, std::string_view content_type) = 0;
  // Extends the body, and returns the new bytes, which the caller fills at once. nullptr: the stream is closed.
  virtual char* Extend(Http2StreamId id, std::size_t bytes) = 0;
  virtual void EndBody(Http2StreamId id) = 0;
  // Ends a gRPC response. `http_status` matters only if it has no body.
  virtual void EndCall(Http2StreamId id, const Status& status, unsigned http_status) = 0;
  // The client may send so many more bytes.
  virtual void OpenWindow(Http2StreamId id, std::size_t bytes) = 0;
  virtual void AnswerPing(const Http2Ping& ping) = 0;
  // As in `Protocol`.
  virtual void Shut() = 0;
  virtual void Abort() = 0;
};

}  // namespace quorate::rpc
