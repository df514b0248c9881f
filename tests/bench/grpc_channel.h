// A minimal gRPC client connection for load generation: libnghttp2 over a non-blocking socket.
// Any failure ends the program, so a run that finishes had no failed call.
#pragma once
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "net/transport/tcp.h"

namespace quorate::bench {

[[noreturn]] inline void Fail(const std::string& why) {
  std::fprintf(stderr, "grpc_load: %s\n", why.c_str());
  std::_Exit(1);
}

// One call at a time. It must not move while that call is open.
struct Call {
  bool is_stream = false;  // the client's side stays open after its one message
  std::function<void(std::string_view)> on_message;
  std::function<void()> on_success;

  std::string unsent;
  std::string received;
  std::string status;
  std::string status_message;
};

class Channel {
 public:
  // `tls`: nullptr for none.
  Channel(const Endpoint& server, const std::shared_ptr<const TlsContext>& tls)
      : stream_(Connect(server, tls)) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, OnHeader);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, OnData);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, OnClose);
    nghttp2_session_client_new(&session_, callbacks, nullptr);
    nghttp2_session_callbacks_del(callbacks);
    const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindowBytes};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &window, 1);
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kWindowBytes);
  }
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;
  ~Channel() { nghttp2_session_del(session_); }

  int descriptor() const { return stream_.fd().get(); }

  void Start(Call& call, std::string_view method, std::string_view message) {
    call.status.clear();
    call.unsent.assign(1, '\0');
    for (int shift = 24; shift >= 0; shift -= 8)
      call.unsent.push_back(static_cast<char>(message.size() >> shift));
    call.unsent.append(message);
    const std::array headers{Header(":method", "POST"),
                             Header(":scheme", "http"),
                             Header(":path", method),
                             Header(":authority", "localhost"),
                             Header("content-type", "application/grpc"),
                             Header("te", "trailers")};
    const nghttp2_data_provider body{{.ptr = &call}, ReadBody};
    if (nghttp2_submit_request(session_, nullptr, headers.data(), headers.size(), &body, &call) < 0)
      Fail("cannot start a call");
  }

  // Returns whether everything was sent.
  bool Flush() {
    const std::uint8_t* data = nullptr;
    while (const ssize_t size = nghttp2_session_mem_send(session_, &data)) {
      if (size < 0) Fail(nghttp2_strerror(static_cast<int>(size)));
      stream_.out().append(Text(data, static_cast<std::size_t>(size)));
    }
    if (stream_.queued() > 0 && !stream_.Flush()) Fail("the server closed the connection");
    return !stream_.is_blocked();
  }

  void Receive() {
    const std::optional<std::string_view> input = stream_.Read(input_);
    if (!input) Fail("the server closed the connection " + std::string(stream_.error()));
    const auto* const bytes = reinterpret_cast<const std::uint8_t*>(input->data());
    if (nghttp2_session_mem_recv(session_, bytes, input->size()) < 0)
      Fail("the server sent invalid HTTP/2");
  }

 private:
  static constexpr std::int32_t kWindowBytes = 16 << 20;
  static constexpr std::size_t kPrefixBytes = 5;

  static Stream Connect(const Endpoint& server, const std::shared_ptr<const TlsContext>& context) {
    constexpr int kTimeoutMs = 30'000;
    absl::StatusOr<Fd> fd = StartConnect(server);
    if (!fd.ok() || !WaitFor(*fd, Direction::kWrite, kTimeoutMs) || !EndConnect(*fd).ok())
      Fail("cannot connect to " + Render(server));
    if (context == nullptr) return Stream(*std::move(fd));
    auto tls = std::make_unique<Tls>(context, TlsSide::kDials, server.host);
    tls->OfferHttp2();
    return Stream(*std::move(fd), std::move(tls));
  }

  static std::string_view Text(const std::uint8_t* data, std::size_t size) {
    return {reinterpret_cast<const char*>(data), size};
  }
  static nghttp2_nv Header(std::string_view name, std::string_view value) {
    const auto bytes = [](std::string_view text) {
      return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
    };
    return {bytes(name), bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE};
  }
  static Call& CallOf(nghttp2_session* session, std::int32_t stream) {
    return *static_cast<Call*>(nghttp2_session_get_stream_user_data(session, stream));
  }

  static ssize_t ReadBody(nghttp2_session* /*session*/, std::int32_t /*stream*/,
                          std::uint8_t* buffer, std::size_t space, std::uint32_t* flags,
                          nghttp2_data_source* source, void* /*user*/) {
    Call& call = *static_cast<Call*>(source->ptr);
    const std::size_t size = call.unsent.copy(reinterpret_cast<char*>(buffer), space);
    call.unsent.erase(0, size);
    if (call.unsent.empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    if (call.is_stream) *flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
    return static_cast<ssize_t>(size);
  }
  static int OnHeader(nghttp2_session* session, const nghttp2_frame* frame,
                      const std::uint8_t* name, std::size_t name_size, const std::uint8_t* value,
                      std::size_t value_size, std::uint8_t /*flags*/, void* /*user*/) {
    if (Text(name, name_size) == "grpc-status")
      CallOf(session, frame->hd.stream_id).status = Text(value, value_size);
    if (Text(name, name_size) == "grpc-message")
      CallOf(session, frame->hd.stream_id).status_message = Text(value, value_size);
    return 0;
  }
  static int OnData(nghttp2_session* session, std::uint8_t /*flags*/, std::int32_t stream,
                    const std::uint8_t* data, std::size_t size, void* /*user*/) {
    Call& call = CallOf(session, stream);
    call.received.append(Text(data, size));
    while (call.received.size() >= kPrefixBytes) {
      std::size_t length = 0;
      for (std::size_t i = 1; i < kPrefixBytes; ++i)
        length = length << 8 | static_cast<std::uint8_t>(call.received[i]);
      if (call.received.size() < kPrefixBytes + length) break;
      call.on_message(std::string_view(call.received).substr(kPrefixBytes, length));
      call.received.erase(0, kPrefixBytes + length);
    }
    return 0;
  }
  static int OnClose(nghttp2_session* session, std::int32_t stream, std::uint32_t /*error*/,
                     void* /*user*/) {
    Call& call = CallOf(session, stream);
    if (call.status != "0" || call.is_stream)
      Fail("a call ended with status \"" + call.status + "\": " + call.status_message);
    call.on_success();
    return 0;
  }

  Stream stream_;
  nghttp2_session* session_ = nullptr;
  std::array<char, 65'536> input_{};
};

}  // namespace quorate::bench
