// net/grpc/http2_relay.h — carries what the halves of an HTTP/2 connection tell each other (http2_ports.h) between two threads.
//
// Model: a writer turns each method call into a record, and `Replay…` makes the same call on the other thread. Records never
//   leave the process, so they may hold the address of a constant, and their layout may change freely.
// Threads: each object belongs to one.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

#include "net/grpc/http2_ports.h"

namespace quorate::rpc {

// What the calls' thread knows of the session.
struct Http2SessionState {
  std::size_t waiting_bytes = 0;
  bool is_over = false;
  friend bool operator==(const Http2SessionState&, const Http2SessionState&) = default;
};

class Http2RequestWriter final : public Http2Requests {
 public:
  void OnHead(Http2StreamId id, RequestHead&& head) override;
  void OnData(Http2StreamId id, std::string_view bytes) override;
  void OnInputEnd(Http2StreamId id) override;
  void OnSent(Http2StreamId id, std::size_t bytes) override;
  void OnClosed(Http2StreamId id) override;
  void OnPing(const Http2Ping& ping) override;
  bool is_full() const override { return records_.size() >= max_bytes_; }
  void set_max_bytes(std::size_t bytes) { max_bytes_ = bytes; }
  // Writes a record only if the state has changed.
  void SetState(const Http2SessionState& state);

  std::string& records() { return records_; }

 private:
  std::string records_;
  std::size_t max_bytes_ = 0;
  Http2SessionState state_;
};

class Http2ResponseWriter final : public Http2Responses {
 public:
  void BeginBody(Http2StreamId id, unsigned http_status, std::string_view content_type) override;
  char* Extend(Http2StreamId id, std::size_t bytes) override;
  void EndBody(Http2StreamId id) override;
  void EndCall(Http2StreamId id, const Status& status, unsigned http_status) override;
  void OpenWindow(Http2StreamId id, std::size_t bytes) override;
  void AnswerPing(const Http2Ping& ping) override;
  void Shut() override;
  void Abort() override;

  std::string& records() { return records_; }
  std::size_t size() const { return records_.size(); }

 private:
  std::string records_;
};

// Both require whole records.
void ReplayRequests(std::string_view records, Http2Requests& requests, Http2SessionState& state);
void ReplayResponses(std::string_view records, Http2Responses& responses);

}  // namespace quorate::rpc
