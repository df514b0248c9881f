// A request to the JSON gateway on an HTTP/2 stream.
#include <utility>

#include "net/grpc/gateway_call.h"
#include "net/grpc/http2_stream.h"

namespace quorate::rpc {
namespace {

class GatewayStream final : public Http2Stream {
 public:
  GatewayStream(Http2Link& link, std::int32_t id, RequestHead head)
      : Http2Stream(link, id),
        head_(std::move(head)),
        call_(link.scheduler, link.peer, [this] { OnChange(); }) {
    call_.mutable_metadata() = head_.metadata;
    SetWeight(call_.weight());
  }

  void OnData(std::string_view bytes) override {
    call_.AddToBody(bytes);
    nghttp2_session_consume_stream(link().session, id(), bytes.size());
    SetWeight(call_.weight());
  }
  void OnInputEnd() override { call_.Route(head_.method, head_.metadata.path, head_.has_origin); }
  Rpc& call() override { return call_; }

 private:
  void OnChange() {
    const std::optional<unsigned> status = call_.http_status();
    if (status && !std::exchange(has_responded_, true)) {
      const std::string number = std::to_string(*status);
      SubmitResponse(
          Headers{HeaderOf(":status", number), HeaderOf("content-type", call_.content_type())});
    }
    Resume();
    SetWeight(call_.weight());
    link().owner.Touch();
  }

  ssize_t Read(std::uint8_t* buffer, std::size_t size, std::uint32_t& flags) override {
    if (head_.method == "HEAD") call_.Consume(call_.output().size());
    const std::size_t count = call_.output().copy(reinterpret_cast<char*>(buffer), size);
    call_.Consume(count);
    SetWeight(call_.weight());
    if (call_.output().empty() && call_.is_finished()) {
      flags |= NGHTTP2_DATA_FLAG_EOF;
    } else if (count == 0) {
      return Defer();
    }
    return static_cast<ssize_t>(count);
  }

  const RequestHead head_;
  GatewayCall call_;
  bool has_responded_ = false;
};

}  // namespace

std::unique_ptr<Http2Stream> StartGatewayStream(Http2Link& link, std::int32_t id,
                                                RequestHead&& head) {
  return std::unique_ptr<Http2Stream>(new (link.scheduler.pool())
                                          GatewayStream(link, id, std::move(head)));
}

}  // namespace quorate::rpc
