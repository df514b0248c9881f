#include "node/grpc/http2.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <cstring>
#include <unordered_map>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "node/grpc/framing.h"
#include "node/grpc/rpc.h"

namespace quorate::rpc {
namespace {

constexpr std::uint32_t kMaxStreams = 4096;
constexpr std::uint32_t kStreamWindowBytes = 1 << 20;
constexpr std::int32_t kConnectionWindowBytes = 16 << 20;
constexpr std::uint32_t kMaxHeaderBytes = 64 << 10;
constexpr std::size_t kHeaderOverheadBytes = 32;                // RFC 9113, 6.5.2
constexpr std::size_t kMaxUnsentBytes = std::size_t{64} << 10;  // of a stream that takes more work
constexpr std::size_t kMaxQueuedFrames = 4 * kMaxStreams;
constexpr std::size_t kSessionBytes = std::size_t{32} << 10;

using Headers = absl::InlinedVector<nghttp2_nv, 8>;

// The library copies both.
nghttp2_nv HeaderOf(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

std::string_view TextOf(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

// What the calls of a connection share.
struct Http2Link {
  nghttp2_session* session = nullptr;
  Protocol::Owner& owner;
  std::size_t held_bytes = 0;
};

class Http2Call final : public Rpc {
 public:
  Http2Call(Scheduler& scheduler, Peer& peer, Http2Link& link, std::int32_t id)
      : Rpc(scheduler, peer), link_(link), id_(id) {}
  ~Http2Call() override { link_.held_bytes -= weight_; }

  // false: its headers are too large.
  bool OnHeader(std::string_view name, std::string_view value) {
    header_bytes_ += name.size() + value.size() + kHeaderOverheadBytes;
    Metadata& metadata = mutable_metadata();
    if (name == ":path") {
      metadata.path = value;
    } else if (name == ":authority") {
      metadata.authority = value;
    } else if (name == ":method") {
      is_post_ = value == "POST";
    } else if (name == "content-type") {
      is_grpc_ = value == "application/grpc" || value.starts_with("application/grpc+proto") ||
                 value.starts_with("application/grpc;");
    } else if (name == "grpc-timeout") {
      metadata.timeout = ParseTimeout(value);
    } else if (name == "authorization" || name == "token") {
      metadata.credentials = value;
    } else if (name == "hasleader") {
      metadata.requires_leader = value == "true";
    }
    return header_bytes_ <= kMaxHeaderBytes;
  }

  void OnHeadersEnd() {
    if (is_post_ && is_grpc_) return Start();
    http_status_ = is_post_ ? "415" : "405";
    Fail(Code::kInternal, GenericError("expected a gRPC call; the JSON gateway needs HTTP/1.1"));
  }

  void OnData(std::string_view bytes) {
    if (is_finished()) return;
    in_.append(bytes);
    unconsumed_ += bytes.size();
    Wake();
  }

  void OnInputEnd() {
    has_ended_ = true;
    Wake();
  }

  // Fills a DATA frame.
  ssize_t Read(std::uint8_t* buffer, std::size_t size, std::uint32_t& flags) {
    const bool had_space = has_space();
    const std::size_t count = std::min(size, out_.size() - sent_);
    std::memcpy(buffer, out_.data() + sent_, count);
    sent_ += count;
    if (sent_ >= out_.size() - sent_) {
      out_.erase(0, std::exchange(sent_, 0));
      if (out_.capacity() > 2 * std::max(out_.size(), kMaxUnsentBytes)) out_.shrink_to_fit();
    }
    if (!had_space && has_space()) Wake();
    Weigh();
    if (out_.empty() && status_) {
      flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
      SubmitStatus(*status_, {});
    } else if (count == 0) {
      is_deferred_ = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    return static_cast<ssize_t>(count);
  }

 private:
  Input Receive(Message& request, std::size_t& bytes) override {
    const ParsedMessage parsed =
        ParseMessage(std::string_view(in_).substr(taken_), max_message_bytes(), request);
    if (!parsed.status.ok()) Finish(parsed.status);
    if (is_finished()) return Input::kEnd;
    bytes = parsed.used;
    taken_ += parsed.used;
    if (taken_ == in_.size()) {
      std::string().swap(in_);
      taken_ = 0;
    }
    if (parsed.used > 0) return Input::kMessage;
    in_.erase(0, std::exchange(taken_, 0));
    if (has_ended_ && !in_.empty())
      Fail(Code::kInternal, GenericError("the last message is incomplete"));
    if (has_ended_) return Input::kEnd;
    nghttp2_session_consume_stream(link_.session, id_, std::exchange(unconsumed_, 0));
    return Input::kIncomplete;
  }

  void Send(const Message& response) override {
    AppendMessage(response, out_);
    if (std::exchange(has_responded_, true)) return Resume();
    const Headers headers = ResponseHeaders();
    const auto read = [](nghttp2_session* /*session*/, std::int32_t /*id*/, std::uint8_t* buffer,
                         std::size_t size, std::uint32_t* flags, nghttp2_data_source* source,
                         void* /*connection*/) {
      return static_cast<Http2Call*>(source->ptr)->Read(buffer, size, *flags);
    };
    const nghttp2_data_provider provider{.source = {.ptr = this}, .read_callback = read};
    nghttp2_submit_response(link_.session, id_, headers.data(), headers.size(), &provider);
  }

  void SendStatus(const Status& status) override {
    std::string().swap(in_);
    taken_ = 0;
    if (has_responded_) {
      status_ = status;
      Resume();
    } else {
      SubmitStatus(status, ResponseHeaders());
    }
    OnRun();
  }

  bool has_space() const override { return out_.size() - sent_ < kMaxUnsentBytes; }
  void OnRun() override {
    Weigh();
    link_.owner.Touch();
  }

  Headers ResponseHeaders() const {
    return {HeaderOf(":status", http_status_), HeaderOf("content-type", "application/grpc")};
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
      nghttp2_submit_trailer(link_.session, id_, headers.data(), headers.size());
    } else {
      nghttp2_submit_response(link_.session, id_, headers.data(), headers.size(), nullptr);
    }
  }

  void Resume() {
    if (std::exchange(is_deferred_, false)) nghttp2_session_resume_data(link_.session, id_);
  }

  void Weigh() {
    link_.held_bytes -= weight_;
    weight_ = held_bytes() + in_.size() + out_.size();
    link_.held_bytes += weight_;
  }

  Http2Link& link_;
  const std::int32_t id_;
  std::size_t header_bytes_ = 0;
  bool is_post_ = false;
  bool is_grpc_ = false;
  const char* http_status_ = "200";
  std::string in_;
  std::size_t taken_ = 0;       // of `in_`
  std::size_t unconsumed_ = 0;  // not yet added to the client's window again
  bool has_ended_ = false;
  std::string out_;
  std::size_t sent_ = 0;  // of `out_`
  bool has_responded_ = false;
  bool is_deferred_ = false;
  std::optional<Status> status_;
  std::size_t weight_ = 0;
};

class Http2 final : public Protocol {
 public:
  Http2(Scheduler& scheduler, Peer& peer, Owner& owner)
      : scheduler_(scheduler), peer_(peer), link_{.owner = owner} {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* options = nullptr;
    REQUIRE(nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, OnBeginHeaders);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, OnHeader);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, OnData);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, OnFrame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, OnFrameSent);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, OnStreamClosed);
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    // A client may cancel all of its calls at once, and gRPC clients reset each stream whose deadline passes.
    nghttp2_option_set_stream_reset_rate_limit(options, 4 * kMaxStreams, kMaxStreams / 2);
    REQUIRE(nghttp2_session_server_new2(&link_.session, callbacks, this, options) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, kMaxStreams},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindowBytes},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kMaxHeaderBytes},
        {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}};
    nghttp2_submit_settings(link_.session, NGHTTP2_FLAG_NONE, settings, std::size(settings));
    nghttp2_session_set_local_window_size(link_.session, NGHTTP2_FLAG_NONE, 0,
                                          kConnectionWindowBytes);
  }
  ~Http2() override {
    nghttp2_session_del(link_.session);
    calls_.clear();
  }

  void Receive(std::string_view bytes) override {
    const auto* const data = reinterpret_cast<const std::uint8_t*>(bytes.data());
    has_failed_ = has_failed_ || nghttp2_session_mem_recv(link_.session, data, bytes.size()) < 0;
  }

  bool Produce(std::string& out, std::size_t max_bytes) override {
    while (out.size() < max_bytes && !has_failed_) {
      const std::uint8_t* data = nullptr;
      const ssize_t size = nghttp2_session_mem_send(link_.session, &data);
      has_failed_ = size < 0;
      if (size <= 0) return false;
      out.append(TextOf(data, static_cast<std::size_t>(size)));
    }
    return !has_failed_;
  }

  void Shut() override {
    nghttp2_submit_goaway(link_.session, NGHTTP2_FLAG_NONE,
                          nghttp2_session_get_last_proc_stream_id(link_.session), NGHTTP2_NO_ERROR,
                          nullptr, 0);
    for (const auto& one : calls_) one.second->Shut();
  }

  bool wants_input() const override {
    return nghttp2_session_get_outbound_queue_size(link_.session) < kMaxQueuedFrames;
  }
  bool is_over() const override {
    return has_failed_ || (nghttp2_session_want_read(link_.session) == 0 &&
                           nghttp2_session_want_write(link_.session) == 0);
  }
  bool has_calls() const override { return !calls_.empty(); }
  std::size_t held_bytes() const override { return kSessionBytes + link_.held_bytes; }

 private:
  static Http2Call* CallOf(nghttp2_session* session, std::int32_t id) {
    return static_cast<Http2Call*>(nghttp2_session_get_stream_user_data(session, id));
  }
  static bool IsRequest(const nghttp2_frame& frame) {
    return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
  }
  static bool EndsStream(const nghttp2_frame& frame) {
    return (frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA) &&
           (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
  }

  static int OnBeginHeaders(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (!IsRequest(*frame)) return 0;
    Http2& self = *static_cast<Http2*>(user);
    const std::int32_t id = frame->hd.stream_id;
    auto& call = self.calls_[id] =
        std::make_unique<Http2Call>(self.scheduler_, self.peer_, self.link_, id);
    return nghttp2_session_set_stream_user_data(session, id, call.get());
  }

  static int OnHeader(nghttp2_session* session, const nghttp2_frame* frame,
                      const std::uint8_t* name, std::size_t name_size, const std::uint8_t* value,
                      std::size_t value_size, std::uint8_t /*flags*/, void* /*user*/) {
    Http2Call* const call = IsRequest(*frame) ? CallOf(session, frame->hd.stream_id) : nullptr;
    const bool fits =
        call == nullptr || call->OnHeader(TextOf(name, name_size), TextOf(value, value_size));
    return fits ? 0 : NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  }

  static int OnData(nghttp2_session* session, std::uint8_t /*flags*/, std::int32_t id,
                    const std::uint8_t* data, std::size_t size, void* /*user*/) {
    nghttp2_session_consume_connection(session, size);
    if (Http2Call* const call = CallOf(session, id)) call->OnData(TextOf(data, size));
    return 0;
  }

  static int OnFrame(nghttp2_session* session, const nghttp2_frame* frame, void* /*user*/) {
    Http2Call* const call = CallOf(session, frame->hd.stream_id);
    if (call != nullptr && IsRequest(*frame)) call->OnHeadersEnd();
    if (call != nullptr && EndsStream(*frame)) call->OnInputEnd();
    return 0;
  }

  // Tells a client that is still sending to stop (RFC 9113, 8.1).
  static int OnFrameSent(nghttp2_session* session, const nghttp2_frame* frame, void* /*user*/) {
    const std::int32_t id = frame->hd.stream_id;
    if (EndsStream(*frame) && nghttp2_session_get_stream_remote_close(session, id) == 0)
      nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, id, NGHTTP2_NO_ERROR);
    return 0;
  }

  static int OnStreamClosed(nghttp2_session* /*session*/, std::int32_t id, std::uint32_t /*error*/,
                            void* user) {
    static_cast<Http2*>(user)->calls_.erase(id);
    return 0;
  }

  Scheduler& scheduler_;
  Peer& peer_;
  Http2Link link_;
  std::unordered_map<std::int32_t, std::unique_ptr<Http2Call>> calls_;
  bool has_failed_ = false;
};

}  // namespace

std::unique_ptr<Protocol> MakeHttp2(Scheduler& scheduler, Peer& peer, Protocol::Owner& owner) {
  return std::make_unique<Http2>(scheduler, peer, owner);
}

}  // namespace quorate::rpc
