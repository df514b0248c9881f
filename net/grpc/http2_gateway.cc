// A request to the JSON gateway on an HTTP/2 stream.
#include <utility>

#include "net/grpc/gateway_call.h"
#include "net/grpc/http2_stream.h"

namespace quorate::rpc {
namespace {

// The rest stays with the call, which reads no further rows meanwhile. A whole piece fills the stream, so `OnSpace` follows.
constexpr std::size_t kGatewayBytesAtOnce = 2 * kMaxUnconfirmedBytes;

class GatewayStream final : public Http2Stream {
 public:
  GatewayStream(Http2Link& link, Http2StreamId id, RequestHead head)
      : Http2Stream(link, id),
        head_(std::move(head)),
        call_(link.scheduler, link.peer, [this] { OnChange(); }) {
    call_.mutable_metadata() = head_.metadata;
    SetWeight(call_.weight());
  }

  void OnData(std::string_view bytes) override {
    call_.AddToBody(bytes);
    OpenWindow(bytes.size());
    SetWeight(call_.weight());
  }
  void OnInputEnd() override { call_.Route(head_.method, head_.metadata.path, head_.has_origin); }
  Rpc& call() override { return call_; }

 private:
  void OnSpace() override { OnChange(); }

  void OnChange() {
    const std::optional<unsigned> status = call_.http_status();
    if (status && !std::exchange(has_responded_, true)) BeginBody(*status, call_.content_type());
    if (has_responded_ && accepts_output()) {
      if (head_.method == "HEAD") call_.Consume(call_.output().size());
      const std::string_view piece = call_.output().substr(0, kGatewayBytesAtOnce);
      Append(piece);
      call_.Consume(piece.size());
      if (call_.output().empty() && call_.is_finished()) EndBody();
    }
    SetWeight(call_.weight());
    link().owner.Touch();
  }

  const RequestHead head_;
  GatewayCall call_;
  bool has_responded_ = false;
};

}  // namespace

std::unique_ptr<Http2Stream> StartGatewayStream(Http2Link& link, Http2StreamId id,
                                                RequestHead&& head) {
  return std::unique_ptr<Http2Stream>(new (link.scheduler.pool())
                                          GatewayStream(link, id, std::move(head)));
}

}  // namespace quorate::rpc
