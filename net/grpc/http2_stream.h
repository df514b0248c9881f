// net/grpc/http2_stream.h — one request on an HTTP/2 connection (http2_calls.h): a gRPC call, or one to the JSON gateway.
#pragma once
#include <cstddef>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "net/grpc/http2_ports.h"
#include "net/grpc/protocol.h"
#include "net/grpc/rpc.h"

namespace quorate::rpc {

// What the streams of a connection share.
struct Http2Link {
  Scheduler& scheduler;
  Peer& peer;
  Protocol::Owner& owner;
  Http2Responses* responses = nullptr;
  std::size_t held_bytes = 0;
  std::vector<Http2StreamId> done = {};  // to be forgotten, once they are not running
};

class Http2Stream {
 public:
  Http2Stream(Http2Link& link, Http2StreamId id) : link_(link), id_(id) { SetWeight(0); }
  virtual ~Http2Stream() { link_.held_bytes -= weight_; }
  Http2Stream(const Http2Stream&) = delete;
  Http2Stream& operator=(const Http2Stream&) = delete;

  // A stream is made only in a pool.
  static void* operator new(std::size_t bytes, BlockPool& pool) {
    return pool.AllocateTagged(bytes);
  }
  static void operator delete(void* stream, BlockPool& /*pool*/) { BlockPool::FreeTagged(stream); }
  static void operator delete(void* stream) { BlockPool::FreeTagged(stream); }

  virtual void OnData(std::string_view bytes) = 0;
  virtual void OnInputEnd() = 0;
  void OnSent(std::size_t bytes);
  virtual Rpc& call() = 0;

 protected:
  // `accepts_output` has become true again.
  virtual void OnSpace() = 0;
  bool accepts_output() const { return response_bytes_ - confirmed_bytes_ < kMaxUnconfirmedBytes; }

  // As in `Http2Responses`. After the end they do nothing.
  void BeginBody(unsigned http_status, std::string_view content_type);
  char* Extend(std::size_t bytes);
  void Append(std::string_view bytes);
  void EndBody();
  void EndCall(const Status& status, unsigned http_status);
  void OpenWindow(std::size_t bytes);

  // `bytes`: what it holds besides `kHttp2StreamBytes`.
  void SetWeight(std::size_t bytes) {
    bytes += has_ended_ ? 0 : kHttp2StreamBytes;
    link_.held_bytes += bytes - std::exchange(weight_, bytes);
  }
  Http2Link& link() const { return link_; }

 private:
  // false: it had ended already.
  bool End();

  Http2Link& link_;
  const Http2StreamId id_;
  bool has_ended_ = false;
  std::size_t response_bytes_ = 0;
  std::size_t confirmed_bytes_ = 0;
  std::size_t weight_ = 0;
};

// `link` must outlive the result.
std::unique_ptr<Http2Stream> StartGrpcStream(Http2Link& link, Http2StreamId id, RequestHead&& head);
std::unique_ptr<Http2Stream> StartGatewayStream(Http2Link& link, Http2StreamId id,
                                                RequestHead&& head);

}  // namespace quorate::rpc
