#include "net/grpc/http2_calls.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "net/grpc/gateway_call.h"

namespace quorate::rpc {

Http2Stream* Http2Calls::Find(Http2StreamId id) const {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : found->second.get();
}

void Http2Calls::OnHead(Http2StreamId id, RequestHead&& head) {
  const bool is_json = !head.is_grpc && GatewayCall::Serves(head.metadata.path);
  const bool is_affordable = head.is_affordable;
  const auto& stream = streams_[id] =
      (is_json ? StartGatewayStream : StartGrpcStream)(link_, id, std::move(head));
  if (is_shut_) stream->call().Shut();
  if (is_affordable) return;
  const std::size_t limit = Http2Limits(link_.scheduler.node().settings).affordable_streams;
  stream->call().Fail(
      {ErrorCode::kBusy, absl::StrCat("this connection has ", limit,
                                      " open calls; end some, or raise client_memory_mb")});
}

void Http2Calls::OnData(Http2StreamId id, std::string_view bytes) {
  if (Http2Stream* const stream = Find(id)) stream->OnData(bytes);
}

void Http2Calls::OnInputEnd(Http2StreamId id) {
  if (Http2Stream* const stream = Find(id)) stream->OnInputEnd();
}

void Http2Calls::OnSent(Http2StreamId id, std::size_t bytes) {
  if (Http2Stream* const stream = Find(id)) stream->OnSent(bytes);
}

void Http2Calls::ForgetDone() {
  for (const Http2StreamId id : link_.done) streams_.erase(id);
  link_.done.clear();
}

void Http2Calls::Shut() {
  is_shut_ = true;
  link_.responses->Shut();
  for (const auto& one : streams_) one.second->call().Shut();
}

}  // namespace quorate::rpc
