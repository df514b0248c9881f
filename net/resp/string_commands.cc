#include "net/resp/string_commands.h"

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cmath>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "net/api/call.h"

namespace quorate {
namespace {

constexpr const char* kBadBitOffset = "ERR bit offset is not an integer or out of range";
constexpr std::int64_t kMaxRedisValueBytes = std::int64_t{512} << 20;
constexpr std::size_t kMaxFloatBytes = 5 << 10;

std::optional<std::size_t> ParseBitOffset(std::string_view word) {
  const std::optional<std::int64_t> offset = ParseInteger(word);
  if (!offset || *offset < 0 || *offset >= 8 * kMaxRedisValueBytes) return std::nullopt;
  return static_cast<std::size_t>(*offset);
}

int BitOf(std::string_view value, std::size_t offset) {
  return offset / 8 < value.size()
             ? (static_cast<unsigned char>(value[offset / 8]) >> (7 - offset % 8)) & 1
             : 0;
}

// The items from `first` to `last` of so many, as a start and a count. Negative positions count from the end.
std::pair<std::size_t, std::size_t> SpanOf(std::int64_t first, std::int64_t last,
                                           std::size_t items) {
  if (first < 0 && last < first) return {0, 0};
  const auto size = static_cast<std::int64_t>(items);
  const auto resolve = [size](std::int64_t at) {
    return at < 0 ? std::max<std::int64_t>(size + at, 0) : at;
  };
  const std::int64_t start = resolve(first);
  const std::int64_t end = std::min(resolve(last), size - 1);
  if (start > end) return {0, 0};
  return {static_cast<std::size_t>(start), static_cast<std::size_t>(end - start + 1)};
}

std::int64_t CountBits(std::string_view value, std::size_t start, std::size_t count) {
  std::int64_t bits = 0;
  for (std::size_t at = start, end = start + count; at < end;) {
    const bool is_whole_byte = at % 8 == 0 && end - at >= 8;
    bits +=
        is_whole_byte ? std::popcount(static_cast<unsigned char>(value[at / 8])) : BitOf(value, at);
    at += is_whole_byte ? 8 : 1;
  }
  return bits;
}

// false: it has aborted the request.
bool GrowTo(Computation& call, std::string& value, std::size_t size) {
  if (size <= value.size()) return true;
  if (size > call.rows().sizes().max_value_bytes) {
    call.AbortAsTooBig(SizeLimit::kValue);
    return false;
  }
  value.resize(size);
  return true;
}

}  // namespace

std::optional<long double> ParseRedisFloat(std::string_view word) {
  if (word.empty() || word.size() >= kMaxFloatBytes ||
      absl::ascii_isspace(static_cast<unsigned char>(word[0])))
    return std::nullopt;
  const std::string text(word);
  char* end = nullptr;
  errno = 0;
  const long double number = std::strtold(text.c_str(), &end);
  const bool is_out_of_range = errno == ERANGE && (std::isinf(number) || number == 0);
  if (end != text.c_str() + text.size() || is_out_of_range || std::isnan(number))
    return std::nullopt;
  return number;
}

std::string RedisFloatText(long double number) {
  std::string text(kMaxFloatBytes, '\0');
  text.resize(static_cast<std::size_t>(std::snprintf(text.data(), text.size(), "%.17Lf", number)));
  text.erase(text.find_last_not_of('0') + 1);
  if (text.ends_with('.')) text.pop_back();
  return text == "-0" ? "0" : text;
}

OpsFormatter TranslateGetRange(Words words, TxnDraft& draft) {
  const std::optional<std::int64_t> first = ParseInteger(words[2]);
  const std::optional<std::int64_t> last = ParseInteger(words[3]);
  if (!first || !last) return Failing(kNotAnInteger);
  draft.Add(GetOp{words[1]});
  return [first = *first, last = *last](OpResults ops, const service::Result&, ValueWriter& out) {
    if (RefuseCollection(ops.front(), out)) return;
    const std::string_view value = ValueOf(ops.front());
    const auto [start, count] = SpanOf(first, last, value.size());
    out.Bulk(value.substr(start, count));
  };
}

OpsFormatter TranslateGetBit(Words words, TxnDraft& draft) {
  const std::optional<std::size_t> offset = ParseBitOffset(words[2]);
  if (!offset) return Failing(kBadBitOffset);
  draft.Add(GetOp{words[1]});
  return [offset = *offset](OpResults ops, const service::Result&, ValueWriter& out) {
    if (!RefuseCollection(ops.front(), out)) out.Integer(BitOf(ValueOf(ops.front()), offset));
  };
}

OpsFormatter TranslateBitCount(Words words, TxnDraft& draft) {
  const bool has_range = words.size() == 4 || words.size() == 5;
  const std::optional<std::int64_t> first = has_range ? ParseInteger(words[2]) : 0;
  const std::optional<std::int64_t> last = has_range ? ParseInteger(words[3]) : -1;
  const bool is_in_bits = words.size() == 5 && Is(words[4], "BIT");
  const bool is_well_formed =
      words.size() == 2 || words.size() == 4 || is_in_bits || (has_range && Is(words[4], "BYTE"));
  draft.Add(GetOp{words[1]});
  return [=](OpResults ops, const service::Result&, ValueWriter& out) {
    // Redis 7.0 looks at the arguments only if the key exists.
    if (!ops.front().value) return out.Integer(0);
    if (RefuseCollection(ops.front(), out)) return;
    if (!first || !last) return out.Error(kNotAnInteger);
    if (*first < 0 && *last < *first) return out.Integer(0);
    if (!is_well_formed) return out.Error(kBadSyntax);
    const std::string_view value = ValueOf(ops.front());
    const std::size_t unit = is_in_bits ? 1 : 8;
    const auto [start, count] = SpanOf(*first, *last, 8 * value.size() / unit);
    out.Integer(CountBits(value, start * unit, count * unit));
  };
}

void ComputeSetRange(Computation& call, Words words) {
  const std::optional<std::int64_t> offset = ParseInteger(words[2]);
  if (!offset) return call.reply().Error(kNotAnInteger);
  if (*offset < 0) return call.reply().Error("ERR offset is out of range");
  const std::string_view part = words[3];
  OpResult stored = call.Run(GetOp{words[1]});
  if (RefuseCollection(stored, call.reply())) return;
  if (!part.empty() && *offset > kMaxRedisValueBytes - std::ssize(part))
    return call.reply().Error("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
  std::string value = std::move(stored.value).value_or("");
  if (!part.empty()) {
    if (!GrowTo(call, value, static_cast<std::size_t>(*offset) + part.size())) return;
    value.replace(static_cast<std::size_t>(*offset), part.size(), part);
    call.Run(PutOp{words[1], value, {Ttl::Kind::kKeep}});
  }
  call.reply().Integer(std::ssize(value));
}

void ComputeSetBit(Computation& call, Words words) {
  const std::optional<std::size_t> offset = ParseBitOffset(words[2]);
  if (!offset) return call.reply().Error(kBadBitOffset);
  if (words[3] != "0" && words[3] != "1")
    return call.reply().Error("ERR bit is not an integer or out of range");
  OpResult stored = call.Run(GetOp{words[1]});
  if (RefuseCollection(stored, call.reply())) return;
  std::string value = std::move(stored.value).value_or("");
  if (!GrowTo(call, value, *offset / 8 + 1)) return;
  const int before = BitOf(value, *offset);
  if (before != words[3][0] - '0')
    value[*offset / 8] = static_cast<char>(value[*offset / 8] ^ (0x80 >> (*offset % 8)));
  call.Run(PutOp{words[1], value, {Ttl::Kind::kKeep}});
  call.reply().Integer(before);
}

void ComputeIncrementByFloat(Computation& call, Words words) {
  const OpResult stored = call.Run(GetOp{words[1]});
  if (RefuseCollection(stored, call.reply())) return;
  const std::optional<long double> number = ParseRedisFloat(stored.value.value_or("0"));
  const std::optional<long double> by = ParseRedisFloat(words[2]);
  if (!number || !by) return call.reply().Error("ERR value is not a valid float");
  if (!std::isfinite(*number + *by))
    return call.reply().Error("ERR increment would produce NaN or Infinity");
  const std::string sum = RedisFloatText(*number + *by);
  call.Run(PutOp{words[1], sum, {Ttl::Kind::kKeep}});
  call.reply().Bulk(sum);
}

void ComputeRenameNx(Computation& call, Words words) {
  const auto exists = [&call](std::string_view key) {
    return call.Run(GetOp{key, false}).status == OpStatus::kOk;
  };
  if (!exists(words[1])) return call.reply().Error(kNoSuchKey);
  const bool moves = !exists(words[2]);
  if (moves) call.Run(RenameOp{words[1], words[2]});
  call.reply().Integer(moves ? 1 : 0);
}

void ComputeCopy(Computation& call, Words words) {
  bool may_replace = false;
  for (std::size_t i = 3; i < words.size(); ++i) {
    if (Is(words[i], "REPLACE")) {
      may_replace = true;
    } else if (!Is(words[i], "DB") || i + 1 == words.size()) {
      return call.reply().Error(kBadSyntax);
    } else if (const std::optional<std::int64_t> id = ParseInteger(words[++i]);
               !call.IsOwnDatabase(id)) {
      return call.reply().Error(
          id ? "UNSUPPORTED COPY cannot write to another namespace; use `quorate copy`"
             : kNotAnInteger);
    }
  }
  if (words[1] == words[2])
    return call.reply().Error("ERR source and destination objects are the same");
  const OpResult source = call.Run(GetOp{words[1]});
  if (!source.value || (!may_replace && call.Run(GetOp{words[2], false}).status == OpStatus::kOk))
    return call.reply().Integer(0);
  call.Put(words[2], *source.value, source.expiry_ms);
  call.reply().Integer(1);
}

void ComputeTime(Computation& call, Words /*words*/) {
  const TxnClock& clock = call.rows().clock();
  const std::uint64_t ms = clock.ToCalendar(clock.now_ms);
  call.reply().Array(2);
  call.reply().Bulk(std::to_string(ms / 1000));
  call.reply().Bulk(std::to_string(ms % 1000 * 1000));
}

}  // namespace quorate
