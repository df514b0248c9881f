#include "net/grpc/http2.h"

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <cstring>
#include <unordered_map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/grpc/framing.h"
#include "net/grpc/gateway_call.h"
#include "net/grpc/http2_stream.h"

namespace quorate::rpc {
namespace {

// What a call holds besides its messages: in the library, in its handler and in the service.
constexpr std::size_t kStreamBytes = std::size_t{4} << 10;
constexpr std::size_t kResetsPerSecond = 2048;
constexpr std::uint32_t kStreamWindowBytes = 1 << 20;
constexpr std::int32_t kConnectionWindowBytes = 16 << 20;
constexpr std::uint32_t kMaxHeaderListBytes = 64 << 10;
constexpr std::size_t kHeaderOverheadBytes = 32;  // RFC 9113, 6.5.2
constexpr std::size_t kMaxQueuedFrames = 16'384;
constexpr std::size_t kSessionBytes = std::size_t{32} << 10;

std::string_view TextOf(const std::uint8_t* bytes, std::size_t size) {
  return {reinterpret_cast<const char*>(bytes), size};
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

// With half of the memory, so that the connection is not evicted for them.
std::size_t AffordableStreams(const ProtocolSettings& settings) {
  return (settings.client_memory_mb << 20) / 2 / kStreamBytes;
}

// A client holds calls beyond this back without an error, so by default there is no such limit.
std::uint32_t AnnouncedStreams(const ProtocolSettings& settings) {
  const std::uint64_t limit = settings.grpc_max_streams;
  return static_cast<std::uint32_t>(limit == 0 || limit > INT32_MAX ? INT32_MAX : limit);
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

class Http2 final : public Protocol {
 public:
  Http2(Scheduler& scheduler, Peer& peer, Owner& owner)
      : link_{scheduler, peer, owner}, calls_(Calls::allocator_type(scheduler.pool())) {
    const ProtocolSettings& limits = scheduler.node().settings;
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
    // The library would reset a stream whose :authority is no host name, as that of etcd's Go client up to 3.5.0.
    nghttp2_option_set_no_http_messaging(options, 1);
    // A client may cancel all of its calls at once, and gRPC clients reset each stream whose deadline passes.
    nghttp2_option_set_stream_reset_rate_limit(options, 2 * AffordableStreams(limits),
                                               kResetsPerSecond);
    nghttp2_mem allocator = AllocatorOf(scheduler.pool());
    REQUIRE(nghttp2_session_server_new3(&link_.session, callbacks, this, options, &allocator) == 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
    const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, AnnouncedStreams(limits)},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kStreamWindowBytes},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, kMaxHeaderListBytes},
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
    if (!has_failed_ && !is_aborted_ &&
        nghttp2_session_mem_recv(link_.session, data, bytes.size()) < 0)
      Terminate(NGHTTP2_PROTOCOL_ERROR);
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
    for (const auto& one : calls_) one.second->call().Shut();
  }
  void Abort() override { Terminate(NGHTTP2_ENHANCE_YOUR_CALM); }

  bool wants_input() const override {
    return nghttp2_session_get_outbound_queue_size(link_.session) < kMaxQueuedFrames;
  }
  bool is_over() const override {
    return has_failed_ || (nghttp2_session_want_read(link_.session) == 0 &&
                           nghttp2_session_want_write(link_.session) == 0);
  }
  bool has_calls() const override { return !calls_.empty(); }
  std::size_t held_bytes() const override {
    return kSessionBytes + calls_.size() * kStreamBytes + link_.held_bytes;
  }

 private:
  using Calls = std::unordered_map<
      std::int32_t, std::unique_ptr<Http2Stream>, std::hash<std::int32_t>, std::equal_to<>,
      PoolAllocator<std::pair<const std::int32_t, std::unique_ptr<Http2Stream>>>>;

  // Only the GOAWAY is sent from now on.
  void Terminate(std::uint32_t error) {
    is_aborted_ = true;
    nghttp2_session_terminate_session(link_.session, error);
  }

  void StartStream(std::int32_t id) {
    const bool is_json = !head_.is_grpc && GatewayCall::Serves(head_.metadata.path);
    const auto& stream = calls_[id] =
        (is_json ? StartGatewayStream : StartGrpcStream)(link_, id, std::move(head_));
    nghttp2_session_set_stream_user_data(link_.session, id, stream.get());
    const std::size_t limit = AffordableStreams(link_.scheduler.node().settings);
    if (calls_.size() <= limit) return;
    stream->call().Fail(
        {ErrorCode::kBusy, absl::StrCat("this connection has ", limit,
                                        " open calls; end some, or raise client_memory_mb")});
  }

  static Http2Stream* CallOf(nghttp2_session* session, std::int32_t id) {
    return static_cast<Http2Stream*>(nghttp2_session_get_stream_user_data(session, id));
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
    Http2& self = *static_cast<Http2*>(user);
    self.head_ = {};
    self.header_bytes_ = 0;
    return 0;
  }

  static int OnHeader(nghttp2_session* /*session*/, const nghttp2_frame* /*frame*/,
                      const std::uint8_t* name, std::size_t name_size, const std::uint8_t* value,
                      std::size_t value_size, std::uint8_t /*flags*/, void* user) {
    Http2& self = *static_cast<Http2*>(user);
    self.header_bytes_ += name_size + value_size + kHeaderOverheadBytes;
    if (self.header_bytes_ > kMaxHeaderListBytes) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
    AddHeader(TextOf(name, name_size), TextOf(value, value_size), self.methods_, self.head_);
    return 0;
  }

  static int OnData(nghttp2_session* session, std::uint8_t /*flags*/, std::int32_t id,
                    const std::uint8_t* data, std::size_t size, void* /*user*/) {
    nghttp2_session_consume_connection(session, size);
    if (Http2Stream* const call = CallOf(session, id)) call->OnData(TextOf(data, size));
    return 0;
  }

  static int OnFrame(nghttp2_session* session, const nghttp2_frame* frame, void* user) {
    if (IsRequest(*frame)) static_cast<Http2*>(user)->StartStream(frame->hd.stream_id);
    Http2Stream* const call = CallOf(session, frame->hd.stream_id);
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

  Http2Link link_;
  Calls calls_;
  MethodCache methods_;
  RequestHead head_;  // that is arriving
  std::size_t header_bytes_ = 0;
  bool is_aborted_ = false;
  bool has_failed_ = false;
};

}  // namespace

std::unique_ptr<Protocol> MakeHttp2(Scheduler& scheduler, Peer& peer, Protocol::Owner& owner) {
  return std::make_unique<Http2>(scheduler, peer, owner);
}

}  // namespace quorate::rpc
