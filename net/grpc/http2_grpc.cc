// A gRPC call on an HTTP/2 stream.
#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "net/grpc/framing.h"
#include "net/grpc/http2_stream.h"

namespace quorate::rpc {
namespace {

constexpr std::size_t kMaxUnsentBytes = std::size_t{64} << 10;  // of a stream that takes more work

class GrpcStream final : public Http2Stream, public Rpc {
 public:
  GrpcStream(Http2Link& link, std::int32_t id)
      : Http2Stream(link, id),
        Rpc(link.scheduler, link.peer),
        in_(PoolAllocator<char>(link.scheduler.pool())),
        out_(in_.get_allocator()) {}

  void Begin(RequestHead&& head) {
    mutable_metadata() = std::move(head.metadata);
    const bool is_post = head.method == std::string_view("POST");
    if (is_post && head.is_grpc) return Start();
    http_status_ = is_post ? "415" : "405";
    Fail(Code::kInternal, GenericError("expected a gRPC call, or JSON under /v3/"));
  }

  void OnData(std::string_view bytes) override {
    if (is_finished()) return;
    in_.append(bytes);
    unconsumed_ += bytes.size();
    Wake();
  }

  void OnInputEnd() override {
    has_ended_ = true;
    Wake();
  }

  Rpc& call() override { return *this; }

 private:
  ssize_t Read(std::uint8_t* buffer, std::size_t size, std::uint32_t& flags) override {
    const bool had_space = has_space();
    const std::size_t count = std::min(size, out_.size() - sent_);
    std::memcpy(buffer, out_.data() + sent_, count);
    sent_ += count;
    // Only now can more be appended, so a large response is never moved.
    if (has_space() && sent_ >= out_.size() - sent_) {
      out_.erase(0, std::exchange(sent_, 0));
      if (out_.capacity() > 2 * std::max(out_.size(), kMaxUnsentBytes)) out_.shrink_to_fit();
    }
    if (!had_space && has_space()) Wake();
    Weigh();
    if (out_.empty() && status_) {
      flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
      SubmitTrailers(*status_);
    } else if (count == 0) {
      return Defer();
    }
    return static_cast<ssize_t>(count);
  }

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
    if (has_ended_ && !in_.empty())
      Fail(Code::kInternal, GenericError("the last message is incomplete"));
    if (has_ended_) return Input::kEnd;
    nghttp2_session_consume_stream(link().session, id(), std::exchange(unconsumed_, 0));
    return Input::kIncomplete;
  }

  void Send(const Message& response) override {
    AppendMessage(response, out_);
    OnOutput();
  }

  void SendEncoded(const Message& type, std::string_view response) override {
    if (out_.empty()) out_.reserve(kMessagePrefixBytes + response.size());
    AnnounceParts(response.size());
    SendEncodedPart(type, response);
  }
  void SendEncodedPart(const Message& /*type*/, std::string_view part) override {
    out_.append(part);
    OnOutput();
  }

  bool needs_size_of_parts() const override { return true; }
  void AnnounceParts(std::size_t bytes) override { AppendMessagePrefix(bytes, out_); }
  void SendPart(const Message& part) override {
    AppendMessagePart(part, out_);
    OnOutput();
  }

  void OnOutput() {
    if (std::exchange(has_responded_, true)) return Resume();
    SubmitResponse(ResponseHeaders());
  }

  void SendStatus(const Status& status) override {
    DropInput();
    if (has_responded_) {
      status_ = status;
      Resume();
    } else {
      const auto headers = ResponseHeaders();
      SubmitStatus(status, Headers(headers.begin(), headers.end()));
    }
    OnRun();
  }

  bool has_space() const override { return out_.size() - sent_ < kMaxUnsentBytes; }
  void OnRun() override {
    Weigh();
    link().owner.Touch();
  }

  void DropInput() {
    in_.clear();
    in_.shrink_to_fit();
    taken_ = 0;
  }

  std::array<nghttp2_nv, 2> ResponseHeaders() const {
    return {ConstantHeaderOf(":status", http_status_),
            ConstantHeaderOf("content-type", "application/grpc")};
  }

  void SubmitTrailers(const Status& status) {
    if (!status.ok()) return SubmitStatus(status, {});
    const nghttp2_nv success = ConstantHeaderOf("grpc-status", "0");
    nghttp2_submit_trailer(link().session, id(), &success, 1);
  }

  // As trailers, or together with `headers` if there was no message.
  void SubmitStatus(const Status& status, Headers headers) {
    const bool is_trailer = headers.empty();
    const std::string code = std::to_string(static_cast<int>(status.code));
    const std::string message = PercentEncoded(status.message);
    headers.push_back(HeaderOf("grpc-status", code));
    if (!status.ok()) {
      headers.push_back(HeaderOf("grpc-message", message));
      headers.push_back(HeaderOf("grpc-accept-encoding", "identity"));
      headers.push_back(HeaderOf("quorate-error", NameOf(status.error)));
      headers.push_back(HeaderOf(
          "quorate-outcome", status.outcome == ErrorOutcome::kUnknown ? "unknown" : "not-applied"));
    }
    if (is_trailer) {
      nghttp2_submit_trailer(link().session, id(), headers.data(), headers.size());
    } else {
      nghttp2_submit_response(link().session, id(), headers.data(), headers.size(), nullptr);
    }
  }

  void Weigh() { SetWeight(held_bytes() + in_.size() + out_.size()); }

  std::string_view http_status_ = "200";
  PooledBytes in_;
  std::size_t taken_ = 0;       // of `in_`
  std::size_t unconsumed_ = 0;  // not yet added to the client's window again
  bool has_ended_ = false;
  PooledBytes out_;
  std::size_t sent_ = 0;  // of `out_`
  bool has_responded_ = false;
  std::optional<Status> status_;
};

}  // namespace

std::unique_ptr<Http2Stream> StartGrpcStream(Http2Link& link, std::int32_t id, RequestHead&& head) {
  std::unique_ptr<GrpcStream> stream(new (link.scheduler.pool()) GrpcStream(link, id));
  stream->Begin(std::move(head));
  return stream;
}

}  // namespace quorate::rpc
