// net/resp_codec/resp_reply.h — replies of the Redis protocol, as clients read them.
//
// Model: a reply is a value; arrays, sets and maps have parts, a map's keys and values in turn. Both versions are read.
// Limits: a reply nests no deeper than kMostNested, and has no more parts than bytes. Errors: InvalidArgument.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace quorate {

struct RespReply {
  enum class Kind : std::uint8_t { kNull, kText, kError, kInteger, kArray, kMap };

  Kind kind = Kind::kNull;
  std::string text;  // kText, kError
  std::int64_t integer = 0;
  std::vector<RespReply> parts;

  bool is_error() const { return kind == Kind::kError; }
  // Of a map: the value under that key; nullptr if it is none, or has no such key.
  const RespReply* Find(std::string_view key) const;
  friend bool operator==(const RespReply&, const RespReply&) = default;
};

inline constexpr int kMostNested = 16;

// Reads the reply at the beginning of `bytes`. Returns how many bytes it takes; 0 if it has not arrived in full.
absl::StatusOr<std::size_t> ParseReply(std::string_view bytes, RespReply& reply);

// Appends a request: an array of bulk strings.
void WriteRequest(const std::vector<std::string_view>& words, std::string& out);

}  // namespace quorate
