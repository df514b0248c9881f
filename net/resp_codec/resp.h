// net/resp_codec/resp.h — the protocol of Redis: requests out of bytes, replies into bytes.
//
// Model: a request is a list of words. It comes as an array of bulk strings, or as a line that a person typed; there a word
//   may have quotes and backslash escapes, as in Redis. A reply is written in the version that its connection has asked for.
// Limits: what a header announces is refused before anything is kept for it.
// Errors: InvalidArgument with the text for the client; the stream has lost its place then.
// Source: the specification of the Redis serialization protocol, versions 2 and 3.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "net/resp_codec/value_writer.h"

namespace quorate {

struct RespLimits {
  std::size_t words = 0;  // of one request
  std::size_t bytes = 0;  // of all its words
  // A request beyond these is skipped, instead of being an error. Lengths that Redis refuses stay errors.
  bool skips_oversized = false;
};

// Finds requests in a stream. It remembers how far it has come, so a large request is scanned only once.
class RespReader {
 public:
  enum class Found : std::uint8_t {
    kNothing,    // an empty request, or a part of one that is being skipped
    kRequest,    // `words` are its arguments
    kOversized,  // `words` are those before the limit; later calls skip the rest
  };
  struct Step {
    std::size_t used = 0;  // 0: more bytes are needed; call again with the same ones and more
    Found found = Found::kNothing;
  };

  // Reads from the beginning of `bytes`; `words` point into them or into the reader, until the next call.
  absl::StatusOr<Step> Read(std::string_view bytes, const RespLimits& limits,
                            std::vector<std::string_view>& words);
  std::size_t held_bytes() const { return spans_.capacity() * sizeof(Span) + unquoted_.capacity(); }
  // After kOversized: how many words of that request were not read.
  std::size_t words_to_skip() const { return words_to_skip_; }

 private:
  struct Span {
    std::size_t offset = 0;
    std::size_t size = 0;
  };

  absl::StatusOr<Step> ReadArray(std::string_view bytes, const RespLimits& limits);
  absl::StatusOr<Step> Skip(std::string_view bytes);

  std::vector<char> unquoted_;  // the words of the last inline request
  // Of the request that has partly arrived:
  std::size_t at_ = 0;
  std::size_t missing_words_ = 0;
  std::size_t total_bytes_ = 0;
  std::vector<Span> spans_;
  // Of the one that is being skipped:
  std::size_t words_to_skip_ = 0;
  std::size_t bytes_to_skip_ = 0;
};

enum class RespVersion : std::uint8_t { k2 = 2, k3 = 3 };

// Appends one reply; of an array, a map or a set its parts follow.
class RespWriter final : public ValueWriter {
 public:
  RespWriter(std::string& out, RespVersion version) : out_(out), version_(version) {}

  void Simple(std::string_view text) override { Line('+', text); }
  // By custom its first word, in capitals, is for programs. Line ends become blanks.
  void Error(std::string_view text) override { Line('-', text); }
  void Integer(std::int64_t number) override;
  void Bulk(std::string_view bytes) override;
  void Null() override;
  void NullArray() override;
  void Array(std::size_t count) override { Header('*', count); }
  void Map(std::size_t pairs) override;
  void Set(std::size_t count) override { Header(version_ == RespVersion::k3 ? '~' : '*', count); }
  // A text for people: of its own kind in version 3.
  void Text(std::string_view text) override;

  RespVersion version() const { return version_; }

 private:
  void Line(char kind, std::string_view text);
  void Header(char kind, std::size_t count);

  std::string& out_;
  RespVersion version_;
};

}  // namespace quorate
