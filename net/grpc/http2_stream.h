// net/grpc/http2_stream.h — one request on an HTTP/2 connection (http2.h): a gRPC call, or one to the JSON gateway.
#pragma once
#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "net/grpc/protocol.h"
#include "net/grpc/rpc.h"

namespace quorate::rpc {

using Headers = absl::InlinedVector<nghttp2_nv, 8>;

// The library copies both.
inline nghttp2_nv HeaderOf(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

// For string literals in lower case, which the library need not copy.
inline nghttp2_nv ConstantHeaderOf(std::string_view name, std::string_view value) {
  nghttp2_nv header = HeaderOf(name, value);
  header.flags = NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE;
  return header;
}

// What the streams of a connection share.
struct Http2Link {
  Scheduler& scheduler;
  Peer& peer;
  Protocol::Owner& owner;
  nghttp2_session* session = nullptr;
  std::size_t held_bytes = 0;
};

struct RequestHead {
  Metadata metadata;
  std::string method;
  bool is_grpc = false;  // by its content type
  bool has_origin = false;
};

class Http2Stream {
 public:
  Http2Stream(Http2Link& link, std::int32_t id) : link_(link), id_(id) {}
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
  virtual Rpc& call() = 0;

 protected:
  // Fills a DATA frame, as the library's read callback.
  virtual ssize_t Read(std::uint8_t* buffer, std::size_t size, std::uint32_t& flags) = 0;

  // The body comes from `Read`.
  void SubmitResponse(std::span<const nghttp2_nv> headers) {
    const auto read = [](nghttp2_session* /*session*/, std::int32_t /*id*/, std::uint8_t* buffer,
                         std::size_t size, std::uint32_t* flags, nghttp2_data_source* source,
                         void* /*connection*/) {
      return static_cast<Http2Stream*>(source->ptr)->Read(buffer, size, *flags);
    };
    const nghttp2_data_provider provider{.source = {.ptr = this}, .read_callback = read};
    nghttp2_submit_response(link_.session, id_, headers.data(), headers.size(), &provider);
  }
  // For `Read` to return while it has nothing. It is called again after `Resume`.
  ssize_t Defer() {
    is_deferred_ = true;
    return NGHTTP2_ERR_DEFERRED;
  }
  void Resume() {
    if (std::exchange(is_deferred_, false)) nghttp2_session_resume_data(link_.session, id_);
  }
  void SetWeight(std::size_t bytes) { link_.held_bytes += bytes - std::exchange(weight_, bytes); }

  Http2Link& link() const { return link_; }
  std::int32_t id() const { return id_; }

 private:
  Http2Link& link_;
  const std::int32_t id_;
  bool is_deferred_ = false;
  std::size_t weight_ = 0;
};

// `link` must outlive the result.
std::unique_ptr<Http2Stream> StartGrpcStream(Http2Link& link, std::int32_t id, RequestHead&& head);
std::unique_ptr<Http2Stream> StartGatewayStream(Http2Link& link, std::int32_t id,
                                                RequestHead&& head);

}  // namespace quorate::rpc
