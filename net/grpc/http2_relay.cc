#include "net/grpc/http2_relay.h"

#include <array>
#include <bit>
#include <cstdint>
#include <optional>
#include <type_traits>
#include <utility>

#include "engine/base/bytes.h"
#include "net/grpc/framing.h"

namespace quorate::rpc {
namespace {

enum class RequestRecord : std::uint8_t { kHead, kData, kInputEnd, kSent, kClosed, kPing, kState };
enum class ResponseRecord : std::uint8_t {
  kBeginBody,
  kBody,
  kEndBody,
  kSuccess,
  kEndCall,
  kOpenWindow,
  kPingAnswer,
  kShut,
  kAbort
};

// The parts of a request's head that have a fixed size.
struct HeadFields {
  const Method* method;
  std::optional<Duration> timeout;
  bool requires_leader;
  bool is_grpc;
  bool has_origin;
  bool is_affordable;
};

template <class Value>
requires std::is_trivially_copyable_v<Value>
void WritePlain(const Value& value, Encoder& out) {
  out.Raw({reinterpret_cast<const char*>(&value), sizeof(Value)});
}

template <class Value>
Value ReadPlain(Decoder& in) {
  std::array<char, sizeof(Value)> bytes = {};
  in.Raw(sizeof(Value)).copy(bytes.data(), bytes.size());
  return std::bit_cast<Value>(bytes);
}

// A record is its kind, a stream, and the fields that the caller adds.
Encoder BeginRecord(auto kind, Http2StreamId id, std::string& records) {
  Encoder out(records);
  out.U8(std::to_underlying(kind));
  WritePlain(id, out);
  return out;
}

RequestHead ReadRequestHead(Decoder& in) {
  const auto fields = ReadPlain<HeadFields>(in);
  return {.metadata = {.method = fields.method,
                       .path = std::string(in.Bytes()),
                       .credentials = std::string(in.Bytes()),
                       .requires_leader = fields.requires_leader,
                       .timeout = fields.timeout},
          .method = std::string(in.Bytes()),
          .is_grpc = fields.is_grpc,
          .has_origin = fields.has_origin,
          .is_affordable = fields.is_affordable};
}

void ReplayRequest(Decoder& in, Http2Requests& requests, Http2SessionState& state) {
  const auto kind = static_cast<RequestRecord>(in.U8());
  const auto id = ReadPlain<Http2StreamId>(in);
  switch (kind) {
    case RequestRecord::kHead:
      return requests.OnHead(id, ReadRequestHead(in));
    case RequestRecord::kData:
      return requests.OnData(id, in.Bytes());
    case RequestRecord::kInputEnd:
      return requests.OnInputEnd(id);
    case RequestRecord::kSent:
      return requests.OnSent(id, in.Varint());
    case RequestRecord::kClosed:
      return requests.OnClosed(id);
    case RequestRecord::kPing:
      return requests.OnPing(ReadPlain<Http2Ping>(in));
    case RequestRecord::kState:
      state = {.waiting_bytes = in.Varint(), .is_over = in.U8() != 0};
      return;
  }
  UNREACHABLE("record of a request");
}

void ReplayResponse(Decoder& in, Http2Responses& responses) {
  const auto kind = static_cast<ResponseRecord>(in.U8());
  const auto id = ReadPlain<Http2StreamId>(in);
  switch (kind) {
    case ResponseRecord::kBeginBody: {
      const auto http_status = ReadPlain<unsigned>(in);
      return responses.BeginBody(id, http_status, in.Bytes());
    }
    case ResponseRecord::kBody: {
      const std::string_view bytes = in.Bytes();
      if (char* const at = responses.Extend(id, bytes.size())) bytes.copy(at, bytes.size());
      return;
    }
    case ResponseRecord::kEndBody:
      return responses.EndBody(id);
    case ResponseRecord::kSuccess:
      return responses.EndCall(id, {}, kHttpOk);
    case ResponseRecord::kEndCall: {
      const Status status{ReadPlain<Code>(in), std::string(in.Bytes()), ReadPlain<ErrorCode>(in),
                          ReadPlain<ErrorOutcome>(in)};
      return responses.EndCall(id, status, ReadPlain<unsigned>(in));
    }
    case ResponseRecord::kOpenWindow:
      return responses.OpenWindow(id, in.Varint());
    case ResponseRecord::kPingAnswer:
      return responses.AnswerPing(ReadPlain<Http2Ping>(in));
    case ResponseRecord::kShut:
      return responses.Shut();
    case ResponseRecord::kAbort:
      return responses.Abort();
  }
  UNREACHABLE("record of a response");
}

}  // namespace

void Http2RequestWriter::OnHead(Http2StreamId id, RequestHead&& head) {
  const Metadata& metadata = head.metadata;
  Encoder out = BeginRecord(RequestRecord::kHead, id, records_);
  WritePlain(HeadFields{metadata.method, metadata.timeout, metadata.requires_leader, head.is_grpc,
                        head.has_origin, head.is_affordable},
             out);
  out.Bytes(metadata.path);
  out.Bytes(metadata.credentials);
  out.Bytes(head.method);
}

void Http2RequestWriter::OnData(Http2StreamId id, std::string_view bytes) {
  BeginRecord(RequestRecord::kData, id, records_).Bytes(bytes);
}

void Http2RequestWriter::OnInputEnd(Http2StreamId id) {
  BeginRecord(RequestRecord::kInputEnd, id, records_);
}

void Http2RequestWriter::OnSent(Http2StreamId id, std::size_t bytes) {
  BeginRecord(RequestRecord::kSent, id, records_).Varint(bytes);
}

void Http2RequestWriter::OnClosed(Http2StreamId id) {
  BeginRecord(RequestRecord::kClosed, id, records_);
}

void Http2RequestWriter::OnPing(const Http2Ping& ping) {
  Encoder out = BeginRecord(RequestRecord::kPing, 0, records_);
  WritePlain(ping, out);
}

void Http2RequestWriter::SetState(const Http2SessionState& state) {
  if (std::exchange(state_, state) == state) return;
  Encoder out = BeginRecord(RequestRecord::kState, 0, records_);
  out.Varint(state.waiting_bytes);
  out.U8(state.is_over ? 1 : 0);
}

void Http2ResponseWriter::BeginBody(Http2StreamId id, unsigned http_status,
                                    std::string_view content_type) {
  Encoder out = BeginRecord(ResponseRecord::kBeginBody, id, records_);
  WritePlain(http_status, out);
  out.Bytes(content_type);
}

char* Http2ResponseWriter::Extend(Http2StreamId id, std::size_t bytes) {
  // With space for the call's status, so that a large response is not moved for that.
  constexpr std::size_t kSpareBytes = 64;
  if (records_.capacity() - records_.size() < bytes + kSpareBytes)
    records_.reserve(records_.size() + bytes + kSpareBytes);
  BeginRecord(ResponseRecord::kBody, id, records_).Varint(bytes);
  return ExtendString(records_, bytes);
}

void Http2ResponseWriter::EndBody(Http2StreamId id) {
  BeginRecord(ResponseRecord::kEndBody, id, records_);
}

void Http2ResponseWriter::EndCall(Http2StreamId id, const Status& status, unsigned http_status) {
  const bool is_success = status.ok() && http_status == kHttpOk;
  Encoder out =
      BeginRecord(is_success ? ResponseRecord::kSuccess : ResponseRecord::kEndCall, id, records_);
  if (is_success) return;
  WritePlain(status.code, out);
  out.Bytes(status.message);
  WritePlain(status.error, out);
  WritePlain(status.outcome, out);
  WritePlain(http_status, out);
}

void Http2ResponseWriter::OpenWindow(Http2StreamId id, std::size_t bytes) {
  BeginRecord(ResponseRecord::kOpenWindow, id, records_).Varint(bytes);
}

void Http2ResponseWriter::AnswerPing(const Http2Ping& ping) {
  Encoder out = BeginRecord(ResponseRecord::kPingAnswer, 0, records_);
  WritePlain(ping, out);
}

void Http2ResponseWriter::Shut() { BeginRecord(ResponseRecord::kShut, 0, records_); }

void Http2ResponseWriter::Abort() { BeginRecord(ResponseRecord::kAbort, 0, records_); }

void ReplayRequests(std::string_view records, Http2Requests& requests, Http2SessionState& state) {
  Decoder in(records);
  while (in.left() > 0) ReplayRequest(in, requests, state);
  REQUIRE(in.done());
}

void ReplayResponses(std::string_view records, Http2Responses& responses) {
  Decoder in(records);
  while (in.left() > 0) ReplayResponse(in, responses);
  REQUIRE(in.done());
}

}  // namespace quorate::rpc
