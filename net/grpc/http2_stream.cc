#include "net/grpc/http2_stream.h"

namespace quorate::rpc {

void Http2Stream::OnSent(std::size_t bytes) {
  const bool was_full = !accepts_output();
  confirmed_bytes_ += bytes;
  REQUIRE(confirmed_bytes_ <= response_bytes_);
  if (was_full && accepts_output() && !has_ended_) OnSpace();
}

void Http2Stream::BeginBody(unsigned http_status, std::string_view content_type) {
  if (!has_ended_) link_.responses->BeginBody(id_, http_status, content_type);
}

char* Http2Stream::Extend(std::size_t bytes) {
  if (has_ended_) return nullptr;
  response_bytes_ += bytes;
  return link_.responses->Extend(id_, bytes);
}

void Http2Stream::Append(std::string_view bytes) {
  if (bytes.empty()) return;
  if (char* const at = Extend(bytes.size())) bytes.copy(at, bytes.size());
}

void Http2Stream::EndBody() {
  if (End()) link_.responses->EndBody(id_);
}

void Http2Stream::EndCall(const Status& status, unsigned http_status) {
  if (End()) link_.responses->EndCall(id_, status, http_status);
}

void Http2Stream::OpenWindow(std::size_t bytes) {
  if (bytes > 0 && !has_ended_) link_.responses->OpenWindow(id_, bytes);
}

bool Http2Stream::End() {
  if (std::exchange(has_ended_, true)) return false;
  if (response_bytes_ < kMaxUnconfirmedBytes) link_.done.push_back(id_);
  return true;
}

}  // namespace quorate::rpc
