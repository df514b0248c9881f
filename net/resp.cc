#include "net/resp.h"

#include <charconv>
#include <optional>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

constexpr std::string_view kLineEnd = "\r\n";
constexpr std::size_t kMaxHeaderBytes = 32;   // of a line that announces a number
constexpr std::size_t kMaxLineBytes = 16384;  // that a person typed

absl::Status Broken(std::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat("Protocol error: ", std::string(what)));
}

// Walks over what has arrived; `at` is behind what was read.
struct Reader {
  std::string_view bytes;
  std::size_t at = 0;

  // The number behind the mark at `at`, which ends its line. nullopt: it has not arrived in full.
  absl::StatusOr<std::optional<std::int64_t>> Number(std::string_view what) {
    const std::string_view rest = bytes.substr(at + 1);
    const std::size_t end = rest.substr(0, kMaxHeaderBytes).find(kLineEnd);
    if (end == std::string_view::npos) {
      if (rest.size() < kMaxHeaderBytes) return std::nullopt;
      return Broken(absl::StrCat("invalid ", std::string(what), " length"));
    }
    std::int64_t number = 0;
    const auto parsed = std::from_chars(rest.data(), rest.data() + end, number);
    if (parsed.ec != std::errc() || parsed.ptr != rest.data() + end)
      return Broken(absl::StrCat("invalid ", std::string(what), " length"));
    at += 1 + end + kLineEnd.size();
    return number;
  }
};

absl::StatusOr<std::size_t> ParseArray(std::string_view bytes, const RespLimits& limits,
                                       std::vector<std::string_view>& words) {
  Reader reader{bytes};
  const absl::StatusOr<std::optional<std::int64_t>> count = reader.Number("multibulk");
  if (!count.ok()) return count.status();
  if (!count->has_value()) return 0;
  if (**count <= 0) return reader.at;
  const std::size_t wanted = static_cast<std::size_t>(**count);
  if (wanted > limits.words) {
    return Broken(absl::StrCat("invalid multibulk length: ", wanted, " arguments, the limit is ",
                               limits.words));
  }
  std::size_t total = 0;
  while (words.size() < wanted) {
    if (reader.at == bytes.size()) return 0;
    if (bytes[reader.at] != '$') {
      return Broken(absl::StrCat("expected '$', got '", std::string(1, bytes[reader.at]), "'"));
    }
    const absl::StatusOr<std::optional<std::int64_t>> length = reader.Number("bulk");
    if (!length.ok()) return length.status();
    if (!length->has_value()) return 0;
    if (**length < 0) return Broken("invalid bulk length");
    const std::size_t size = static_cast<std::size_t>(**length);
    if (size > limits.bytes || (total += size) > limits.bytes)
      return Broken(
          absl::StrCat("invalid bulk length: a request is limited to ", limits.bytes, " bytes"));
    if (bytes.size() - reader.at < size + kLineEnd.size()) return 0;
    if (bytes.substr(reader.at + size, kLineEnd.size()) != kLineEnd)
      return Broken("expected CRLF at the end of a bulk string");
    words.push_back(bytes.substr(reader.at, size));
    reader.at += size + kLineEnd.size();
  }
  return reader.at;
}

bool IsBlank(char c) { return c == ' ' || c == '\t' || c == '\r'; }

absl::StatusOr<std::size_t> ParseLine(std::string_view bytes, const RespLimits& limits,
                                      std::vector<std::string_view>& words) {
  const std::size_t end = bytes.find('\n');
  if (end == std::string_view::npos) {
    if (bytes.size() > kMaxLineBytes) return Broken("too big inline request");
    return 0;
  }
  if (end > limits.bytes) return Broken("too big inline request");
  const std::string_view line = bytes.substr(0, end);
  std::size_t at = 0;
  for (;;) {
    while (at < line.size() && IsBlank(line[at])) ++at;
    if (at == line.size()) return end + 1;
    if (words.size() == limits.words) return Broken("too many arguments in inline request");
    const char quote = line[at];
    if (quote != '"' && quote != '\'') {
      const std::size_t begin = at;
      while (at < line.size() && !IsBlank(line[at])) ++at;
      words.push_back(line.substr(begin, at - begin));
      continue;
    }
    const std::size_t close = line.find(quote, at + 1);
    if (close == std::string_view::npos || (close + 1 < line.size() && !IsBlank(line[close + 1])))
      return Broken("unbalanced quotes in request");
    words.push_back(line.substr(at + 1, close - at - 1));
    if (words.back().find('\\') != std::string_view::npos)
      return Broken(
          "inline requests do not support backslash escapes; send an array of bulk strings");
    at = close + 1;
  }
}

}  // namespace

absl::StatusOr<std::size_t> ParseResp(std::string_view bytes, const RespLimits& limits,
                                      std::vector<std::string_view>& words) {
  words.clear();
  if (bytes.empty()) return 0;
  return bytes[0] == '*' ? ParseArray(bytes, limits, words) : ParseLine(bytes, limits, words);
}

void RespWriter::Line(char kind, std::string_view text) {
  out_.push_back(kind);
  const std::size_t begin = out_.size();
  out_.append(text);
  for (std::size_t i = begin; i < out_.size(); ++i) {
    if (out_[i] == '\r' || out_[i] == '\n') out_[i] = ' ';
  }
  out_.append(kLineEnd);
}

void RespWriter::Integer(std::int64_t number) {
  char text[24];
  const std::to_chars_result end = std::to_chars(text, text + sizeof(text), number);
  out_.push_back(':');
  out_.append(text, end.ptr);
  out_.append(kLineEnd);
}

void RespWriter::Header(char kind, std::size_t count) {
  char text[24];
  const std::to_chars_result end = std::to_chars(text, text + sizeof(text), count);
  out_.push_back(kind);
  out_.append(text, end.ptr);
  out_.append(kLineEnd);
}

void RespWriter::Bulk(std::string_view bytes) {
  Header('$', bytes.size());
  out_.append(bytes);
  out_.append(kLineEnd);
}

void RespWriter::Null() { out_.append(version_ == RespVersion::k3 ? "_\r\n" : "$-1\r\n"); }
void RespWriter::NullArray() { out_.append(version_ == RespVersion::k3 ? "_\r\n" : "*-1\r\n"); }

void RespWriter::Map(std::size_t pairs) {
  if (version_ == RespVersion::k3) {
    Header('%', pairs);
  } else {
    Header('*', 2 * pairs);
  }
}

void RespWriter::Text(std::string_view text) {
  if (version_ != RespVersion::k3) return Bulk(text);
  Header('=', text.size() + 4);
  out_.append("txt:");
  out_.append(text);
  out_.append(kLineEnd);
}

}  // namespace quorate
