#include "net/resp_codec/resp.h"

#include <algorithm>
#include <charconv>
#include <limits>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

constexpr std::string_view kLineEnd = "\r\n";
constexpr std::size_t kMaxHeaderBytes = 32;   // of a line that announces a number
constexpr std::size_t kMaxLineBytes = 65536;  // that a person typed
// Beyond these a length is taken for garbage, as Redis does.
constexpr std::size_t kMaxSkippedWords = std::numeric_limits<std::int32_t>::max();
constexpr std::size_t kMaxSkippedBulk = std::size_t{512} << 20;
constexpr std::size_t kKeptSpans = 1024;
constexpr std::size_t kKeptLineBytes = 1024;

absl::Status Broken(std::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat("Protocol error: ", std::string(what)));
}

// Walks over what has arrived; `at` is behind what was read.
struct Reader {
  std::string_view bytes;
  std::size_t at = 0;

  // Nearly all lengths have a few digits. false: something else is at `at`, which then stays.
  bool TakeShortLength(char mark, std::size_t& length) {
    constexpr std::size_t kMaxDigits = 8;
    if (bytes.size() - at < 1 + kLineEnd.size() || bytes[at] != mark) return false;
    const std::size_t last = std::min(bytes.size() - kLineEnd.size(), at + 1 + kMaxDigits);
    std::size_t end = at + 1;
    std::size_t value = 0;
    for (; end < last && bytes[end] >= '0' && bytes[end] <= '9'; ++end)
      value = value * 10 + static_cast<std::size_t>(bytes[end] - '0');
    if (end == at + 1 || bytes[end] != '\r' || bytes[end + 1] != '\n') return false;
    at = end + kLineEnd.size();
    length = value;
    return true;
  }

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

  // The length of the bulk string at `at`.
  absl::StatusOr<std::optional<std::int64_t>> BulkLength() {
    if (at == bytes.size()) return std::nullopt;
    if (bytes[at] != '$')
      return Broken(absl::StrCat("expected '$', got '", std::string(1, bytes[at]), "'"));
    absl::StatusOr<std::optional<std::int64_t>> length = Number("bulk");
    if (length.ok() && static_cast<std::uint64_t>(length->value_or(0)) > kMaxSkippedBulk)
      return Broken("invalid bulk length");
    return length;
  }
};

bool IsSpace(char c) { return absl::ascii_isspace(static_cast<unsigned char>(c)); }

char Take(std::string_view& rest) {
  const char first = rest.front();
  rest.remove_prefix(1);
  return first;
}

// What follows a backslash in double quotes. Requires: `rest` is not empty.
char TakeEscaped(std::string_view& rest) {
  const char name = Take(rest);
  if (unsigned char byte = 0;
      name == 'x' && rest.size() >= 2 &&
      std::from_chars(rest.data(), rest.data() + 2, byte, 16).ptr == rest.data() + 2) {
    rest.remove_prefix(2);
    return static_cast<char>(byte);
  }
  constexpr std::string_view kNames = "nrtba";
  constexpr std::string_view kBytes = "\n\r\t\b\a";
  const std::size_t known = kNames.find(name);
  return known == std::string_view::npos ? name : kBytes[known];
}

// What follows an opening quote. false: the quote is not closed, or the word continues after it.
bool TakeQuoted(char quote, std::string_view& rest, std::vector<char>& out) {
  while (!rest.empty()) {
    char c = Take(rest);
    if (c == quote) return rest.empty() || IsSpace(rest.front());
    if (c == '\\' && !rest.empty() && (quote == '"' || rest.front() == '\'')) c = TakeEscaped(rest);
    out.push_back(c);
  }
  return false;
}

// A quote may open anywhere in a word. false: as for `TakeQuoted`.
bool TakeWord(std::string_view& rest, std::vector<char>& out) {
  while (!rest.empty()) {
    const char c = Take(rest);
    if (c == ' ' || c == '\t' || c == '\r') break;
    if (c == '"' || c == '\'') return TakeQuoted(c, rest, out);
    out.push_back(c);
  }
  return true;
}

// `words` point into `unquoted`.
absl::StatusOr<std::size_t> ParseLine(std::string_view bytes, const RespLimits& limits,
                                      std::vector<char>& unquoted,
                                      std::vector<std::string_view>& words) {
  std::string_view rest = bytes.substr(0, bytes.find('\n'));
  const std::size_t size = rest.size();
  if (size > std::min(limits.bytes, kMaxLineBytes)) return Broken("too big inline request");
  if (size == bytes.size()) return 0;
  unquoted.clear();
  unquoted.reserve(size);  // so that no word moves
  for (;;) {
    while (!rest.empty() && IsSpace(rest.front())) rest.remove_prefix(1);
    if (rest.empty()) return size + 1;
    if (words.size() == limits.words) return Broken("too many arguments in inline request");
    const std::size_t begin = unquoted.size();
    if (!TakeWord(rest, unquoted)) return Broken("unbalanced quotes in request");
    words.emplace_back(unquoted.data() + begin, unquoted.size() - begin);
  }
}

}  // namespace

absl::StatusOr<RespReader::Step> RespReader::Read(std::string_view bytes, const RespLimits& limits,
                                                  std::vector<std::string_view>& words) {
  words.clear();
  if (unquoted_.capacity() > kKeptLineBytes) unquoted_ = std::vector<char>();
  if (bytes.empty()) return Step{};
  if (words_to_skip_ > 0 || bytes_to_skip_ > 0) return Skip(bytes);
  if (bytes[0] != '*') {
    const absl::StatusOr<std::size_t> used = ParseLine(bytes, limits, unquoted_, words);
    if (!used.ok()) return used.status();
    return Step{*used, words.empty() ? Found::kNothing : Found::kRequest};
  }
  absl::StatusOr<Step> step = ReadArray(bytes, limits);
  if (!step.ok() || step->used == 0) return step;
  for (const Span& span : spans_) words.emplace_back(bytes.data() + span.offset, span.size);
  at_ = missing_words_ = total_bytes_ = 0;
  spans_.clear();
  if (spans_.capacity() > kKeptSpans) spans_.shrink_to_fit();
  return step;
}

absl::StatusOr<RespReader::Step> RespReader::ReadArray(std::string_view bytes,
                                                       const RespLimits& limits) {
  Reader reader{bytes, at_};
  if (at_ == 0) {
    if (!reader.TakeShortLength('*', missing_words_)) {
      const absl::StatusOr<std::optional<std::int64_t>> count = reader.Number("multibulk");
      if (!count.ok()) return count.status();
      if (!count->has_value()) return Step{};
      missing_words_ = static_cast<std::size_t>(std::max<std::int64_t>(count->value_or(0), 0));
    }
    if (missing_words_ == 0) return Step{reader.at};
    if (missing_words_ > (limits.skips_oversized ? kMaxSkippedWords : limits.words))
      return Broken(absl::StrCat("invalid multibulk length: ", missing_words_,
                                 " arguments, the limit is ", limits.words));
    at_ = reader.at;
  }
  for (; missing_words_ > 0; --missing_words_) {
    // The command's name is read even so, because the caller may need it.
    if (!spans_.empty() && spans_.size() + missing_words_ > limits.words) break;
    std::size_t size = 0;
    if (!reader.TakeShortLength('$', size)) {
      const absl::StatusOr<std::optional<std::int64_t>> length = reader.BulkLength();
      if (!length.ok()) return length.status();
      if (!length->has_value()) return Step{};
      size = static_cast<std::size_t>(**length);
    }
    if (total_bytes_ + size > limits.bytes) {
      if (limits.skips_oversized) break;
      return Broken(
          absl::StrCat("invalid bulk length: a request is limited to ", limits.bytes, " bytes"));
    }
    if (bytes.size() - reader.at < size + kLineEnd.size()) return Step{};
    if (bytes[reader.at + size] != '\r' || bytes[reader.at + size + 1] != '\n')
      return Broken("expected CRLF at the end of a bulk string");
    spans_.push_back({reader.at, size});
    total_bytes_ += size;
    at_ = reader.at += size + kLineEnd.size();
  }
  words_to_skip_ = missing_words_;
  return Step{at_, missing_words_ == 0 ? Found::kRequest : Found::kOversized};
}

absl::StatusOr<RespReader::Step> RespReader::Skip(std::string_view bytes) {
  Reader reader{bytes};
  for (;; --words_to_skip_) {
    const std::size_t skipped = std::min(bytes_to_skip_, bytes.size() - reader.at);
    reader.at += skipped;
    bytes_to_skip_ -= skipped;
    if (words_to_skip_ == 0) break;
    const absl::StatusOr<std::optional<std::int64_t>> length = reader.BulkLength();
    if (!length.ok()) return length.status();
    if (!length->has_value()) break;
    bytes_to_skip_ = static_cast<std::size_t>(**length) + kLineEnd.size();
  }
  return Step{reader.at};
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
  char text[24] = {kind};
  char* end = std::to_chars(text + 1, text + sizeof(text) - kLineEnd.size(), count).ptr;
  for (const char c : kLineEnd) *end++ = c;
  out_.append(text, static_cast<std::size_t>(end - text));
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
