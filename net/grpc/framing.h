// net/grpc/framing.h — what gRPC adds to HTTP/2: length-prefixed messages, and the formats of a few headers.
//
// Source: "gRPC over HTTP2", in gRPC's documentation.
#pragma once
#include <google/protobuf/message.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/block_pool.h"
#include "engine/base/time.h"
#include "net/grpc/status.h"

namespace quorate::rpc {

using PooledBytes = std::basic_string<char, std::char_traits<char>, PoolAllocator<char>>;

inline constexpr std::size_t kMessagePrefixBytes = 5;

struct ParsedMessage {
  Status status = {};
  std::size_t used = 0;  // 0 if it is incomplete or bad
};
// Parses the first message of `bytes`. An oversized one is refused as soon as its prefix is there.
ParsedMessage ParseMessage(std::string_view bytes, std::size_t max_bytes,
                           google::protobuf::Message& message);
// For a message of so many bytes. Returns the end of the prefix.
char* WriteMessagePrefix(std::size_t bytes, char* at);

// Returns the new bytes, which the caller must fill.
char* ExtendString(auto& text, std::size_t bytes) {
  const std::size_t size = text.size() + bytes;
  text.resize_and_overwrite(size, [size](char* /*data*/, std::size_t /*room*/) { return size; });
  return text.data() + size - bytes;
}

// The value of grpc-timeout, at most a year.
std::optional<Duration> ParseTimeout(std::string_view text);
// For grpc-message. A long text is cut.
std::string PercentEncoded(std::string_view text);

}  // namespace quorate::rpc
