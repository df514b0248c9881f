#include "net/grpc/http2_session.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <list>
#include <optional>
#include <span>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "net/grpc/framing.h"
#include "net/grpc/gateway_call.h"

namespace quorate::rpc {
namespace {

constexpr std::size_t kResetsPerSecond = 2048;
constexpr std::uint32_t kStreamWindowBytes = 1 << 20;
constexpr std::int32_t kConnectionWindowBytes = 16 << 20;
constexpr std::uint32_t kMaxHeaderListBytes = 64 << 10;
constexpr std::size_t kHeaderOverheadBytes = 32;  // RFC 9113, 6.5.2
constexpr std::size_t kMaxQueuedFrames = 16'384;
constexpr std::size_t kBytesPerConfirmation = kMaxUnconfirmedBytes / 2;

using Headers = absl::InlinedVector<nghttp2_nv, 8>;

std::string_view TextOf(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
}

// The library copies both.
nghttp2_nv HeaderOf(std::string_view name, std::string_view value) {
  const auto bytes = [](std::string_view text) {
    return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
  };
  return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
}

// For string literals in lower case, which the library need not copy.
nghttp2_nv ConstantHeaderOf(std::string_view name, std::string_view value) {
  nghttp2_nv header = HeaderOf(name, value);
  header.flags = NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE;
  return header;
}

// A connection usually calls one method many times in a row.
class MethodCache {
 public:
  // nullptr: there is none, or the JSON gateway may serve the path.
  const Method* Find(std::string_view path) {
    if (path == path_) return method_;
    const Method* const method = GatewayCall::Serves(path) ? nullptr : FindMethod(path);
    if (method == nullptr) return nullptr;
    path_ = path;
    return method_ = method;
  }

 private:
  std::string path_;
  const Method* method_ = nullptr;
};

void AddHeader(std::string_view name, std::string_view value, MethodCache& methods,
               RequestHead& head) {
  Metadata& metadata = head.metadata;
  if (name == ":path") {
    metadata.method = methods.Find(value);
    metadata.path.clear();
    if (metadata.method == nullptr) metadata.path = value;
  } else if (name == ":method") {
    head.method = value;
  } else if (name == "content-type") {
    head.is_grpc = value == "application/grpc" || value.starts_with("application/grpc+proto") ||
                   value.starts_with("application/grpc;");
  } else if (name == "grpc-timeout") {
    metadata.timeout = ParseTimeout(value);
  } else if (name == "authorization" || name == "token") {
    metadata.credentials = value;
  } else if (name == "hasleader" || name == "grpc-metadata-hasleader") {
    metadata.requires_leader = value == "true";
  } else if (name == "origin") {
    head.has_origin = true;
  }
}

// The library allocates a dozen blocks for each call.
nghttp2_mem AllocatorOf(BlockPool& blocks) {
  return {.mem_user_data = &blocks,
          .malloc = [](std::size_t bytes,
                       void* pool) { return static_cast<BlockPool*>(pool)->AllocateTagged(bytes); },
          .free = [](void* block, void* /*pool*/) { BlockPool::FreeTagged(block); },
          .calloc =
              [](std::size_t count, std::size_t bytes, void* pool) {
                return std::memset(static_cast<BlockPool*>(pool)->AllocateTagged(count * bytes), 0,
                                   count * bytes);
              },
          .realloc =
              [](void* block, std::size_t bytes, void* pool) {
                return static_cast<BlockPool*>(pool)->ResizeTagged(block, bytes);
              }};
}

// The response to one request.
struct Response {
  Response(Http2StreamId stream, BlockPool& pool) : id(stream), body(PoolAllocator<char>(pool)) {}

  std::size_t unsent() const { return body.size() - sent; }
  bool is_forgotten() const { return has_ended && total_bytes < kMaxUnconfirmedBytes; }
  std::size_t weight() const { return body.size() + (has_ended ? kHttp2StreamBytes : 0); }

  // Returns how many bytes it has copied.
  std::size_t Take(std::span<char> buffer) {
    const std::size_t count = body.copy(buffer.data(), buffer.size(), sent);
    sent += count;
    unreported += count;
    // Only now can more be appended, so a large response is never moved.
    if (unsent() < kMaxUnconfirmedBytes && sent >= unsent()) {
      body.erase(0, std::exchange(sent, 0));
      if (body.capacity() > 2 * kMaxUnconfirmedBytes) body.shrink_to_fit();
    }
    return count;
  }

  const Http2StreamId id;
  PooledBytes body;
  std::size_t total_bytes = 0;
  std::size_t sent = 0;        // of `body`
  std::size_t unreported = 0;  // sent, but not confirmed to the calls
  bool has_begun = false;
  bool is_deferred = false;
  bool has_ended = false;
  std::optional<Status> status;  // for the trailers
  std::list<Response, PoolAllocator<Response>>::iterator position;
};

class Nghttp2Session final : public Http2Session {
 public:
  Nghttp2Session(const Http2Limits& limits, BlockPool& pool, Http2Requests& requests)
      : max_streams_(limits.affordable_streams),
        requests_(requests),
        responses_(PoolAllocator<Response>(pool)) {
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
    nghttp2_option_set_no_auto_ping_ack(options, 1);
    nghttp2_option_set_no_closed_streams(options, 1);
    // The library would reset a stream whose :authority is no host name, as that of etcd's Go client up to 3.5.0.
    nghttp2_option_set_no_http_messaging(options, 1);
    // A client may cancel all of its calls at once, and gRPC clients reset each stream whose deadline passes.
    nghttp2_option_set_stream_reset_rate_limit(options, 2 * limits.affordable_streams,
                                               kResetsPerSecond);
    nghttp2_mem allocator = AllocatorOf(pool);
    REQUIRE(nghttp2_session_server_new3(&session_, callbacks, this, options, &allocator) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, limits.announced_streams},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindowBytes},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kMaxHeaderListBytes},
        {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings));
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kConnectionWindowBytes);
  }
  ~Nghttp2Session() override { nghttp2_session_del(session_); }
  Nghttp2Session(const Nghttp2Session&) = delete;
  Nghttp2Session& operator=(const Nghttp2Session&) = delete;

  void Receive(std::string_view bytes) override {
    const std::optional<std::string> unparsed = std::exchange(unparsed_, std::nullopt);
    REQUIRE(!unparsed || bytes.empty());
    if (has_failed_ || is_aborted_ || (bytes.empty() && !unparsed)) return;
    if (unparsed) bytes = *unparsed;
    const ssize_t used = nghttp2_session_mem_recv(
        session_, reinterpret_cast<const std::uint8_t*>(bytes.data()), bytes.size());
    if (used < 0) return Terminate(NGHTTP2_PROTOCOL_ERROR);
    if (unparsed_) unparsed_ = bytes.substr(static_cast<std::size_t>(used));
  }
  bool is_paused() const override { return unparsed_.has_value(); }

  bool Produce(std::string& out, std::size_t max_bytes) override {
    while (out.size() < max_bytes && !has_failed_) {
      const std::uint8_t* data = nullptr;
      const ssize_t size = nghttp2_session_mem_send(session_, &data);
      has_failed_ = size < 0;
      if (size <= 0) return false;
      out.append(TextOf(data, static_cast<std::size_t>(size)));
    }
    return !has_failed_;
  }

  void BeginBody(Http2StreamId id, unsigned http_status, std::string_view content_type) override {
    Response* const response = Find(id);
    if (response == nullptr) return;
    const std::string number = std::to_string(http_status);
    Begin(*response,
          std::array{HeaderOf(":status", number), HeaderOf("content-type", content_type)});
  }

  char* Extend(Http2StreamId id, std::size_t bytes) override {
    Response* const response = Find(id);
    if (response == nullptr) return nullptr;
    if (!response->has_begun)
      Begin(*response, std::array{ConstantHeaderOf(":status", "200"), GrpcContentType()});
    Resume(*response);
    response->total_bytes += bytes;
    waiting_bytes_ += bytes;
    return ExtendString(response->body, bytes);
  }

  void EndBody(Http2StreamId id) override {
    if (Response* const response = Find(id)) End(*response);
  }

  void EndCall(Http2StreamId id, const Status& status, unsigned http_status) override {
    Response* const response = Find(id);
    if (response == nullptr) return;
    End(*response);
    if (response->has_begun) {
      response->status = status;
      return;
    }
    const std::string number = std::to_string(http_status);
    SubmitStatus(id, status, {HeaderOf(":status", number), GrpcContentType()});
  }

  void OpenWindow(Http2StreamId id, std::size_t bytes) override {
    nghttp2_session_consume_stream(session_, id, bytes);
  }

  // The library refuses once too many answers are unsent.
  void AnswerPing(const Http2Ping& ping) override {
    if (nghttp2_submit_ping(session_, NGHTTP2_FLAG_ACK, ping.data()) != 0) Abort();
  }

  void Shut() override {
    last_stream_ = std::min(last_stream_, nghttp2_session_get_last_proc_stream_id(session_));
    nghttp2_submit_goaway(session_, NGHTTP2_FLAG_NONE, last_stream_, NGHTTP2_NO_ERROR, nullptr, 0);
  }
  void Abort() override { Terminate(NGHTTP2_ENHANCE_YOUR_CALM); }

  bool wants_input() const override {
    return nghttp2_session_get_outbound_queue_size(session_) < kMaxQueuedFrames;
  }
  bool is_over() const override {
    return has_failed_ ||
           (nghttp2_session_want_read(session_) == 0 && nghttp2_session_want_write(session_) == 0);
  }
  std::size_t waiting_bytes() const override {
    return waiting_bytes_ + (unparsed_ ? unparsed_->size() : 0);
  }

 private:
  static nghttp2_nv GrpcContentType() {
    return ConstantHeaderOf("content-type", "application/grpc");
  }
  static Nghttp2Session& SelfOf(void* user) { return *static_cast<Nghttp2Session*>(user); }
  Response* Find(Http2StreamId id) const {
    return static_cast<Response*>(nghttp2_session_get_stream_user_data(session_, id));
  }

  // Only the GOAWAY is sent from now on.
  void Terminate(std::uint32_t error) {
    is_aborted_ = true;
    nghttp2_session_terminate_session(session_, error);
  }

  void StartStream(Http2StreamId id) {
    // The library accepts streams until the GOAWAY has left, but that will tell the client that it may repeat this call.
    if (id > last_stream_) return;
    Response& response = responses_.emplace_front(id, responses_.get_allocator().pool());
    response.position = responses_.begin();
    nghttp2_session_set_stream_user_data(session_, id, &response);
    head_.is_affordable = responses_.size() <= max_streams_;
    requests_.OnHead(id, std::move(head_));
  }

  void Begin(Response& response, std::span<const nghttp2_nv> headers) {
    const auto read = [](nghttp2_session* /*session*/, std::int32_t /*id*/, std::uint8_t* buffer,
                         std::size_t size, std::uint32_t* flags, nghttp2_data_source* source,
                         void* user) {
      return SelfOf(user).Read(*static_cast<Response*>(source->ptr),
                               {reinterpret_cast<char*>(buffer), size}, *flags);
    };
    const nghttp2_data_provider provider{.source = {.ptr = &response}, .read_callback = read};
    nghttp2_submit_response(session_, response.id, headers.data(), headers.size(), &provider);
    response.has_begun = true;
  }

  void Resume(Response& response) {
    if (std::exchange(response.is_deferred, false))
      nghttp2_session_resume_data(session_, response.id);
  }

  void End(Response& response) {
    REQUIRE(!response.has_ended);
    response.has_ended = true;
    waiting_bytes_ += kHttp2StreamBytes;
    Resume(response);
  }

  // Fills a DATA frame.
  ssize_t Read(Response& response, std::span<char> buffer, std::uint32_t& flags) {
    waiting_bytes_ -= response.weight();
    const std::size_t count = response.Take(buffer);
    waiting_bytes_ += response.weight();
    if (response.unreported >= kBytesPerConfirmation && !response.has_ended)
      requests_.OnSent(response.id, std::exchange(response.unreported, 0));
    if (response.unsent() == 0 && response.has_ended) {
      flags |= NGHTTP2_DATA_FLAG_EOF | (response.status ? NGHTTP2_DATA_FLAG_NO_END_STREAM : 0);
      if (response.status) SubmitTrailers(response.id, *response.status);
    } else if (count == 0) {
      response.is_deferred = true;
      return NGHTTP2_ERR_DEFERRED;
    }
    return static_cast<ssize_t>(count);
  }

  void SubmitTrailers(Http2StreamId id, const Status& status) {
    if (!status.ok()) return SubmitStatus(id, status, {});
    const nghttp2_nv success = ConstantHeaderOf("grpc-status", "0");
    nghttp2_submit_trailer(session_, id, &success, 1);
  }

  // As trailers, or together with `headers` if there was no message.
  void SubmitStatus(Http2StreamId id, const Status& status, Headers headers) {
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
      nghttp2_submit_trailer(session_, id, headers.data(), headers.size());
    } else {
      nghttp2_submit_response(session_, id, headers.data(), headers.size(), nullptr);
    }
  }

  static bool IsRequest(const nghttp2_frame& frame) {
    return frame.hd.type == NGHTTP2_HEADERS && frame.headers.cat == NGHTTP2_HCAT_REQUEST;
  }
  static bool EndsStream(const nghttp2_frame& frame) {
    return (frame.hd.type == NGHTTP2_HEADERS || frame.hd.type == NGHTTP2_DATA) &&
           (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
  }

  static int OnBeginHeaders(nghttp2_session* /*session*/, const nghttp2_frame* /*frame*/,
                            void* user) {
    Nghttp2Session& self = SelfOf(user);
    self.head_ = {};
    self.header_bytes_ = 0;
    return 0;
  }

  static int OnHeader(nghttp2_session* /*session*/, const nghttp2_frame* /*frame*/,
                      const std::uint8_t* name, std::size_t name_size, const std::uint8_t* value,
                      std::size_t value_size, std::uint8_t /*flags*/, void* user) {
    Nghttp2Session& self = SelfOf(user);
    self.header_bytes_ += name_size + value_size + kHeaderOverheadBytes;
    if (self.header_bytes_ > kMaxHeaderListBytes) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    AddHeader(TextOf(name, name_size), TextOf(value, value_size), self.methods_, self.head_);
    if (!self.requests_.is_full()) return 0;
    self.unparsed_.emplace();
    return NGHTTP2_ERR_PAUSE;
  }

  static int OnData(nghttp2_session* session, std::uint8_t /*flags*/, std::int32_t id,
                    const std::uint8_t* data, std::size_t size, void* user) {
    nghttp2_session_consume_connection(session, size);
    SelfOf(user).requests_.OnData(id, TextOf(data, size));
    return 0;
  }

  static int OnFrame(nghttp2_session* /*session*/, const nghttp2_frame* frame, void* user) {
    if (IsRequest(*frame)) SelfOf(user).StartStream(frame->hd.stream_id);
    if (EndsStream(*frame)) SelfOf(user).requests_.OnInputEnd(frame->hd.stream_id);
    if (frame->hd.type == NGHTTP2_PING && (frame->hd.flags & NGHTTP2_FLAG_ACK) == 0)
      SelfOf(user).requests_.OnPing(std::to_array(frame->ping.opaque_data));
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
    Nghttp2Session& self = SelfOf(user);
    const Response* const response = self.Find(id);
    if (response == nullptr) return 0;
    if (!response->is_forgotten()) self.requests_.OnClosed(id);
    nghttp2_session_set_stream_user_data(self.session_, id, nullptr);
    self.waiting_bytes_ -= response->weight();
    self.responses_.erase(response->position);
    return 0;
  }

  const std::size_t max_streams_;
  Http2Requests& requests_;
  nghttp2_session* session_ = nullptr;
  std::list<Response, PoolAllocator<Response>> responses_;  // one for each open stream
  std::size_t waiting_bytes_ = 0;                           // the sum of their weights
  MethodCache methods_;
  RequestHead head_;  // that is arriving
  std::size_t header_bytes_ = 0;
  std::optional<std::string> unparsed_;    // while it is paused
  Http2StreamId last_stream_ = INT32_MAX;  // that it may start
  bool is_aborted_ = false;
  bool has_failed_ = false;
};

}  // namespace

// A client holds back the calls beyond the announced limit without an error, so by default there is none. Streams may take half
// of the memory, so that the connection is not evicted for them.
Http2Limits::Http2Limits(const ProtocolSettings& settings)
    : announced_streams(static_cast<std::uint32_t>(std::min<std::uint64_t>(
          settings.grpc_max_streams == 0 ? INT32_MAX : settings.grpc_max_streams, INT32_MAX))),
      affordable_streams((settings.client_memory_mb << 20) / 2 / kHttp2StreamBytes) {}

std::unique_ptr<Http2Session> Http2Session::Make(const Http2Limits& limits, BlockPool& pool,
                                                 Http2Requests& requests) {
  return std::make_unique<Nghttp2Session>(limits, pool, requests);
}

}  // namespace quorate::rpc
