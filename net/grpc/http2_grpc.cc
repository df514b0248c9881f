// A gRPC call on an HTTP/2 stream.
#include <cstdint>
#include <utility>

#include "net/grpc/framing.h"
#include "net/grpc/http2_stream.h"

namespace quorate::rpc {
namespace {

class GrpcStream final : public Http2Stream, public Rpc {
 public:
  GrpcStream(Http2Link& link, Http2StreamId id)
      : Http2Stream(link, id),
        Rpc(link.scheduler, link.peer),
        in_(PoolAllocator<char>(link.scheduler.pool())) {}

  void Begin(RequestHead&& head) {
    mutable_metadata() = std::move(head.metadata);
    const bool is_post = head.method == std::string_view("POST");
    if (is_post && head.is_grpc) return Start();
    http_status_ = is_post ? 415 : 405;
    Fail(Code::kInternal, GenericError("expected a gRPC call, or JSON under /v3/"));
  }

  void OnData(std::string_view bytes) override {
    if (is_finished()) return;
    in_.append(bytes);
    unconsumed_ += bytes.size();
    Wake();
  }

  void OnInputEnd() override {
    is_input_over_ = true;
    Wake();
  }

  Rpc& call() override { return *this; }

 private:
  void OnSpace() override { Wake(); }

  Input Receive(Message& request, std::size_t& bytes) override {
    const ParsedMessage parsed =
        ParseMessage(std::string_view(in_).substr(taken_), max_message_bytes(), request);
    if (!parsed.status.ok()) Finish(parsed.status);
    if (is_finished()) return Input::kEnd;
    bytes = parsed.used;
    taken_ += parsed.used;
    if (taken_ == in_.size()) DropInput();
    if (parsed.used > 0) return Input::kMessage;
    in_.erase(0, std::exchange(taken_, 0));
    if (is_input_over_ && !in_.empty())
      Fail(Code::kInternal, GenericError("the last message is incomplete"));
    if (is_input_over_) return Input::kEnd;
    OpenWindow(std::exchange(unconsumed_, 0));
    return Input::kIncomplete;
  }

  void Send(const Message& response) override {
    const std::size_t size = response.ByteSizeLong();
    if (char* const at = Extend(kMessagePrefixBytes + size))
      Serialize(response, WriteMessagePrefix(size, at));
  }
  void SendEncoded(const Message& /*type*/, std::string_view response) override {
    if (char* const at = Extend(kMessagePrefixBytes + response.size()))
      response.copy(WriteMessagePrefix(response.size(), at), response.size());
  }

  bool needs_size_of_parts() const override { return true; }
  void AnnounceParts(std::size_t bytes) override {
    if (char* const at = Extend(kMessagePrefixBytes)) WriteMessagePrefix(bytes, at);
  }
  void SendPart(const Message& part) override {
    if (char* const at = Extend(part.ByteSizeLong())) Serialize(part, at);
  }
  void SendEncodedPart(const Message& /*type*/, std::string_view part) override { Append(part); }

  // Requires: its size was just computed.
  static void Serialize(const Message& message, char* at) {
    message.SerializeWithCachedSizesToArray(reinterpret_cast<std::uint8_t*>(at));
  }

  void SendStatus(const Status& status) override {
    DropInput();
    EndCall(status, http_status_);
    OnRun();
  }

  bool has_space() const override { return accepts_output(); }
  void OnRun() override {
    SetWeight(held_bytes() + in_.size());
    link().owner.Touch();
  }

  void DropInput() {
    in_.clear();
    in_.shrink_to_fit();
    taken_ = 0;
  }

  unsigned http_status_ = kHttpOk;
  PooledBytes in_;
  std::size_t taken_ = 0;       // of `in_`
  std::size_t unconsumed_ = 0;  // not yet added to the client's window again
  bool is_input_over_ = false;
};

}  // namespace

std::unique_ptr<Http2Stream> StartGrpcStream(Http2Link& link, Http2StreamId id,
                                             RequestHead&& head) {
  std::unique_ptr<GrpcStream> stream(new (link.scheduler.pool()) GrpcStream(link, id));
  stream->Begin(std::move(head));
  return stream;
}

}  // namespace quorate::rpc
