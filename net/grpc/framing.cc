#include "net/grpc/framing.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "engine/base/bytes.h"

namespace quorate::rpc {
namespace {

// Two bytes on the wire can become a hundred in memory. This is more than the largest transaction has.
constexpr std::size_t kMaxFields = std::size_t{1} << 19;
constexpr std::size_t kMaxUncountedBytes = std::size_t{256} << 10;

// Includes the fields of nested messages and groups. Stops above kMaxFields, and where parsing will fail.
void CountFields(google::protobuf::io::CodedInputStream& in,
                 const google::protobuf::Descriptor& type, std::size_t& count) {
  using Wire = google::protobuf::internal::WireFormatLite;
  for (std::uint32_t tag = in.ReadTag(); tag != 0 && ++count <= kMaxFields; tag = in.ReadTag()) {
    const Wire::WireType wire = Wire::GetTagWireType(tag);
    if (wire == Wire::WIRETYPE_START_GROUP || wire == Wire::WIRETYPE_END_GROUP) continue;
    const auto* const field = type.FindFieldByNumber(Wire::GetTagFieldNumber(tag));
    if (wire != Wire::WIRETYPE_LENGTH_DELIMITED || field == nullptr ||
        field->message_type() == nullptr) {
      if (!Wire::SkipField(&in, tag)) return;
      continue;
    }
    int size = 0;
    if (!in.ReadVarintSizeAsInt(&size) || !in.IncrementRecursionDepth()) return;
    const auto outer = in.PushLimit(size);
    CountFields(in, *field->message_type(), count);
    in.Skip(in.BytesUntilLimit());
    in.PopLimit(outer);
    in.DecrementRecursionDepth();
  }
}

bool HasTooManyFields(std::string_view bytes, const google::protobuf::Descriptor& type) {
  if (bytes.size() <= kMaxUncountedBytes) return false;
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const std::uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  std::size_t count = 0;
  CountFields(in, type, count);
  return count > kMaxFields;
}

}  // namespace

ParsedMessage ParseMessage(std::string_view bytes, std::size_t max_bytes,
                           google::protobuf::Message& message) {
  if (bytes.size() < kMessagePrefixBytes) return {};
  Decoder in(bytes);
  const std::uint8_t flag = in.U8();
  const std::uint32_t size = in.BigU32();
  if (flag == 1)
    return {ToStatus(Code::kUnimplemented,
                     GenericError("compressed messages are not supported; turn compression off"))};
  if (flag != 0)
    return {ToStatus(Code::kInternal, GenericError("the message has an invalid prefix"))};
  if (size > max_bytes) {
    return {ToStatus(Code::kResourceExhausted,
                     Error(ErrorCode::kTooBig, absl::StrCat("the message has ", size,
                                                            " bytes; the limit is ", max_bytes)))};
  }
  if (in.left() < size) return {};
  const std::string_view body = in.Raw(size);
  if (HasTooManyFields(body, *message.GetDescriptor()))
    return {ToStatus(Code::kResourceExhausted,
                     Error(ErrorCode::kTooBig, "the message has too many fields"))};
  if (!message.ParseFromArray(body.data(), static_cast<int>(body.size()))) {
    return {ToStatus(Code::kInvalidArgument,
                     GenericError(absl::StrCat("the message is not a valid ", message.GetTypeName(),
                                               ", or is nested too deeply")))};
  }
  return {.used = kMessagePrefixBytes + size};
}

char* WriteMessagePrefix(std::size_t bytes, char* at) {
  at[0] = 0;  // not compressed
  for (std::size_t i = kMessagePrefixBytes - 1; i > 0; --i, bytes >>= 8)
    at[i] = static_cast<char>(bytes);
  return at + kMessagePrefixBytes;
}

std::optional<Duration> ParseTimeout(std::string_view text) {
  constexpr std::string_view kUnits = "numSMH";
  constexpr std::int64_t kNanoseconds[] = {
      1, 1'000, 1'000'000, 1'000'000'000, 60'000'000'000, 3'600'000'000'000};
  constexpr std::int64_t kYear = kNanoseconds[5] * 24 * 365;
  const std::size_t unit = text.empty() ? kUnits.npos : kUnits.find(text.back());
  if (unit == kUnits.npos) return std::nullopt;
  std::int64_t count = 0;
  const char* const end = text.data() + text.size() - 1;
  const std::from_chars_result parsed = std::from_chars(text.data(), end, count);
  if (parsed.ec != std::errc() || parsed.ptr != end || count < 0) return std::nullopt;
  return Duration{std::min(count, kYear / kNanoseconds[unit]) * kNanoseconds[unit]};
}

std::string PercentEncoded(std::string_view text) {
  constexpr std::size_t kMaxBytes = 1024;
  std::string out;
  for (const char c : text.substr(0, kMaxBytes)) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= ' ' && byte <= '~' && byte != '%') {
      out.push_back(c);
    } else {
      absl::StrAppend(&out, "%", absl::Hex(byte, absl::kZeroPad2));
    }
  }
  return out;
}

}  // namespace quorate::rpc
