#include "net/resp_codec/resp_reply.h"

#include <charconv>

#include "absl/strings/str_cat.h"
#include "net/resp_codec/resp.h"

namespace quorate {
namespace {

using Kind = RespReply::Kind;

absl::Status BrokenReply(std::string_view what) {
  return absl::InvalidArgumentError(absl::StrCat("malformed reply: ", std::string(what)));
}

class ReplyReader {
 public:
  explicit ReplyReader(std::string_view bytes) : bytes_(bytes) {}

  std::size_t at() const { return at_; }
  bool ended() const { return ended_; }  // more has to arrive

  absl::Status Read(RespReply& reply, int depth) {
    std::string_view line;
    if (!Line(line)) return absl::OkStatus();
    if (line.empty() || depth > kMostNested) return BrokenReply("empty line, or nested too deeply");
    const char mark = line.front();
    line.remove_prefix(1);
    switch (mark) {
      case '+':
      case ',':
      case '(':
      case '#':
        reply.kind = Kind::kText;
        reply.text = std::string(line);
        return absl::OkStatus();
      case '-':
        reply.kind = Kind::kError;
        reply.text = std::string(line);
        return absl::OkStatus();
      case '_':
        return absl::OkStatus();
      default:
        break;
    }
    std::int64_t number = 0;
    const auto parsed = std::from_chars(line.data(), line.data() + line.size(), number);
    if (parsed.ec != std::errc() || parsed.ptr != line.data() + line.size())
      return BrokenReply("expected a number");
    switch (mark) {
      case ':':
        reply.kind = Kind::kInteger;
        reply.integer = number;
        return absl::OkStatus();
      case '$':
        return Bulk(number, 0, reply);
      case '=':
        return Bulk(number, 4, reply);
      case '*':
      case '~':
      case '>':
        return Parts(Kind::kArray, number, reply, depth);
      case '%':
        return Parts(Kind::kMap, number, reply, depth);
      default:
        return BrokenReply("unknown type");
    }
  }

 private:
  bool Line(std::string_view& line) {
    const std::size_t end = bytes_.find("\r\n", at_);
    if (end == std::string_view::npos) {
      ended_ = true;
      return false;
    }
    line = bytes_.substr(at_, end - at_);
    at_ = end + 2;
    return true;
  }
  // The first `skipped` bytes say what kind of text it is.
  absl::Status Bulk(std::int64_t size, std::size_t skipped, RespReply& reply) {
    if (size < 0) return absl::OkStatus();
    const std::size_t length = static_cast<std::size_t>(size);
    if (length < skipped) return BrokenReply("verbatim string without a format prefix");
    if (bytes_.size() - at_ < length + 2) {
      ended_ = true;
      return absl::OkStatus();
    }
    reply.kind = Kind::kText;
    reply.text = std::string(bytes_.substr(at_ + skipped, length - skipped));
    at_ += length + 2;
    return absl::OkStatus();
  }
  absl::Status Parts(Kind kind, std::int64_t count, RespReply& reply, int depth) {
    if (count < 0) return absl::OkStatus();
    reply.kind = kind;
    const std::int64_t parts = kind == Kind::kMap ? 2 * count : count;
    for (std::int64_t i = 0; i < parts && !ended_; ++i) {
      if (absl::Status read = Read(reply.parts.emplace_back(), depth + 1); !read.ok()) return read;
    }
    return absl::OkStatus();
  }

  std::string_view bytes_;
  std::size_t at_ = 0;
  bool ended_ = false;
};

}  // namespace

const RespReply* RespReply::Find(std::string_view key) const {
  if (kind != Kind::kMap) return nullptr;
  for (std::size_t i = 0; i + 1 < parts.size(); i += 2) {
    if (parts[i].text == key) return &parts[i + 1];
  }
  return nullptr;
}

absl::StatusOr<std::size_t> ParseReply(std::string_view bytes, RespReply& reply) {
  reply = RespReply{};
  ReplyReader reader(bytes);
  if (absl::Status read = reader.Read(reply, 0); !read.ok()) return read;
  return reader.ended() ? 0 : reader.at();
}

void WriteRequest(const std::vector<std::string_view>& words, std::string& out) {
  RespWriter writer(out, RespVersion::k2);
  writer.Array(words.size());
  for (const std::string_view word : words) writer.Bulk(word);
}

}  // namespace quorate
