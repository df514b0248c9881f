// net/grpc/http2_calls.h — the calls of one HTTP/2 connection: the half that runs on the event loop.
//
// Model: each stream is a call. Its flow-control window opens only while the call reads, so a call that waits holds back
//   its own client and no other stream.
// Limits: a call fails if the connection's streams would take too much memory. Threads: one.
#pragma once
#include <cstddef>
#include <memory>
#include <unordered_map>

#include "net/grpc/http2_ports.h"
#include "net/grpc/http2_stream.h"

namespace quorate::rpc {

class Http2Calls final : public Http2Requests {
 public:
  // The arguments must outlive it.
  Http2Calls(Scheduler& scheduler, Peer& peer, Protocol::Owner& owner)
      : link_{scheduler, peer, owner}, streams_(Streams::allocator_type(scheduler.pool())) {}
  // Before any request.
  void SendTo(Http2Responses& responses) { link_.responses = &responses; }

  void OnHead(Http2StreamId id, RequestHead&& head) override;
  void OnData(Http2StreamId id, std::string_view bytes) override;
  void OnInputEnd(Http2StreamId id) override;
  void OnSent(Http2StreamId id, std::size_t bytes) override;
  void OnClosed(Http2StreamId id) override { streams_.erase(id); }
  void OnPing(const Http2Ping& ping) override { link_.responses->AnswerPing(ping); }

  // Destroys the streams that have nothing left to do. Requires: no call is running.
  void ForgetDone();
  // Also shuts the session, and the calls that it has accepted meanwhile.
  void Shut();

  bool empty() const { return streams_.empty(); }
  std::size_t held_bytes() const { return link_.held_bytes; }

 private:
  using Streams = std::unordered_map<
      Http2StreamId, std::unique_ptr<Http2Stream>, std::hash<Http2StreamId>, std::equal_to<>,
      PoolAllocator<std::pair<const Http2StreamId, std::unique_ptr<Http2Stream>>>>;

  Http2Stream* Find(Http2StreamId id) const;

  Http2Link link_;
  Streams streams_;
  bool is_shut_ = false;
};

}  // namespace quorate::rpc
