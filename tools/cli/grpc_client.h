// tools/cli/grpc_client.h — a blocking gRPC client on one HTTP/2 connection. libnghttp2 parses and writes the frames.
//
// Model: calls run at once, but a call receives only a window of data while nobody reads it.
// Errors: statuses, with gRPC's codes. A lost connection is Unavailable. Threads: one.
#pragma once
#include <google/protobuf/message_lite.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "tools/cli/connection.h"

struct nghttp2_session;

namespace quorate::cli {

class GrpcClient {
 public:
  using CallId = std::int32_t;
  using Message = google::protobuf::MessageLite;

  static absl::StatusOr<std::unique_ptr<GrpcClient>> Open(const Endpoint& at, const TlsPtr& tls);
  ~GrpcClient();
  GrpcClient(const GrpcClient&) = delete;
  GrpcClient& operator=(const GrpcClient&) = delete;

  // Sent with later calls.
  void SetToken(std::string token) { token_ = std::move(token); }
  // Sends one request. `is_stream`: the call stays open.
  CallId Start(std::string_view path, const Message& request, bool is_stream = false);
  // The next response. DeadlineExceeded: none yet, and it may be called again. A response above 64 MiB is ResourceExhausted.
  absl::Status Read(CallId call, Message& response, int wait_ms);
  // Cancels it, unless it has ended.
  void Close(CallId call);

 private:
  struct Call {
    std::string out;
    bool is_stream = false;
    std::string in = {};
    std::size_t taken = 0;       // of `in`
    std::size_t unconsumed = 0;  // not yet added to the server's window again
    std::optional<int> code = {};
    std::string error = {};
    bool has_ended = false;
  };
  struct Callbacks;

  GrpcClient(Endpoint at, Stream stream, bool is_tls);
  // nullopt: it is incomplete.
  std::optional<absl::Status> TakeResponse(CallId id, Call& call, Message& response);
  absl::Status Exchange(int wait_ms);

  const Endpoint at_;
  Stream stream_;
  const bool is_tls_;
  nghttp2_session* session_ = nullptr;
  std::string token_;
  std::map<CallId, Call> calls_;
};

}  // namespace quorate::cli
