#include "engine/kv/reply.h"

#include <utility>

namespace quorate {
namespace {

// What follows in an encoded reply. Stored: do not renumber.
constexpr std::uint8_t kReplyEnd = 0;
constexpr std::uint8_t kReplyRow = 1;
constexpr std::uint8_t kReplyContinuation = 2;
constexpr std::uint8_t kReplyResults = 3;
// What there is of a row in it, besides key and version. Stored: do not renumber.
constexpr std::uint8_t kRowHasValue = 1;
constexpr std::uint8_t kRowHasExpiry = 2;

bool IsReplyStatus(std::uint8_t status) {
  return status >= static_cast<std::uint8_t>(ReplyStatus::kOk) &&
         status <= static_cast<std::uint8_t>(ReplyStatus::kOverQuota);
}

}  // namespace

void ReplyWriter::Row(std::string_view key, const Version& version,
                      std::optional<std::string_view> value, std::uint64_t expiry_ms) {
  Encoder encoder(bytes_);
  encoder.U8(kReplyRow);
  encoder.Bytes(key);
  EncodeVersion(version, encoder);
  const unsigned has_value = value.has_value() ? kRowHasValue : 0;
  const unsigned has_expiry = expiry_ms != 0 ? kRowHasExpiry : 0;
  encoder.U8(static_cast<std::uint8_t>(has_value | has_expiry));
  if (value.has_value()) encoder.Bytes(*value);
  if (expiry_ms != 0) encoder.Varint(expiry_ms);
}

std::string ReplyWriter::Finish() && {
  Encoder(bytes_).U8(kReplyEnd);
  return std::move(bytes_);
}

std::string ReplyWriter::FinishWith(std::string_view continuation) && {
  Encoder encoder(bytes_);
  encoder.U8(kReplyContinuation);
  encoder.Bytes(continuation);
  return std::move(bytes_);
}

std::string ReplyWriter::FinishWithResults(std::string_view results) && {
  Encoder encoder(bytes_);
  encoder.U8(kReplyResults);
  encoder.Raw(results);
  return std::move(bytes_);
}

std::string_view ResultsOf(std::string_view reply) {
  Decoder decoder(reply);
  decoder.U8();
  decoder.Varint();
  return decoder.U8() == kReplyResults ? decoder.Rest() : std::string_view();
}

std::string EncodeReplyHead(const ReplyHead& head) {
  return ReplyWriter(head.status, head.revision).Finish();
}

bool DecodeReplyHead(std::string_view reply, ReplyHead& head) {
  Decoder decoder(reply);
  const std::uint8_t status = decoder.U8();
  head.status = static_cast<ReplyStatus>(status);
  head.revision = Revision(decoder.Varint());
  return decoder.ok() && IsReplyStatus(status);
}

std::string EncodeReply(const KvReply& reply) {
  ReplyWriter writer(reply.status, reply.revision);
  if (!reply.results.empty()) return std::move(writer).FinishWithResults(reply.results);
  for (const ReplyRow& row : reply.rows) writer.Row(row.key, row.version, row.value, row.expiry_ms);
  return reply.continuation.has_value() ? std::move(writer).FinishWith(*reply.continuation)
                                        : std::move(writer).Finish();
}

absl::StatusOr<KvReply> DecodeReply(std::string_view bytes) {
  Decoder decoder(bytes);
  KvReply reply;
  const std::uint8_t status = decoder.U8();
  if (!IsReplyStatus(status)) return absl::InvalidArgumentError("no such reply status");
  reply.status = static_cast<ReplyStatus>(status);
  reply.revision = Revision(decoder.Varint());
  std::uint8_t tag = decoder.U8();
  for (; tag == kReplyRow && decoder.ok(); tag = decoder.U8()) {
    ReplyRow row;
    row.key = decoder.Bytes();
    row.version = DecodeVersion(decoder);
    const std::uint8_t has = decoder.U8();
    if (has > (kRowHasValue | kRowHasExpiry)) decoder.Fail();
    if ((has & kRowHasValue) != 0) row.value = decoder.Bytes();
    if ((has & kRowHasExpiry) != 0) {
      row.expiry_ms = decoder.Varint();
      if (row.expiry_ms == 0) decoder.Fail();
    }
    reply.rows.push_back(std::move(row));
  }
  if (tag == kReplyContinuation) reply.continuation = decoder.Bytes();
  if (tag == kReplyResults) {
    reply.results = decoder.Rest();
    if (reply.results.empty() || !reply.rows.empty()) decoder.Fail();
  }
  if (!decoder.done() || tag > kReplyResults) {
    return absl::InvalidArgumentError("these bytes are no reply");
  }
  return reply;
}

const char* NameOf(ReplyStatus status) {
  switch (status) {
    case ReplyStatus::kOk:
      return "ok";
    case ReplyStatus::kNotFound:
      return "not_found";
    case ReplyStatus::kConditionFailed:
      return "condition_failed";
    case ReplyStatus::kNotANumber:
      return "not_a_number";
    case ReplyStatus::kTooBig:
      return "too_big";
    case ReplyStatus::kMalformed:
      return "malformed";
    case ReplyStatus::kSessionUnknown:
      return "session_unknown";
    case ReplyStatus::kWrongEpoch:
      return "wrong_epoch";
    case ReplyStatus::kOverQuota:
      return "over_quota";
    case ReplyStatus::kNoHistory:
      return "no_history";
    case ReplyStatus::kLeaseNotFound:
      return "lease_not_found";
    case ReplyStatus::kLeaseFull:
      return "lease_full";
  }
  return "?";
}

}  // namespace quorate
