// net/grpc/gateway_json.h — protobuf messages as the JSON gateway reads and writes them.
//
// Threads: any.
#pragma once
#include <google/protobuf/message.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace quorate::rpc {

inline constexpr std::string_view kJsonSpace = " \t\r\n";
inline constexpr int kMaxJsonDepth = 100;
inline constexpr int kMaxJsonObjects = 1 << 15;  // with arrays

// The length of the first JSON object in `text`, with the white space before it. nullopt: there is none, it is incomplete,
// or it has too many levels or objects.
std::optional<std::size_t> JsonObjectLength(std::string_view text);
// Unknown fields are ignored, as etcd does, but unknown names of enum values are not. Returns the error; empty: none.
std::string ParseJson(std::string_view json, google::protobuf::Message& message);
// With the field names of the .proto file. Empty: it cannot be written.
std::string ToJson(const google::protobuf::Message& message);

// Writes one JSON object from the parts of a message (`Rpc::SendPart`).
class JsonParts {
 public:
  // `part`: of `ToJson`.
  void Append(std::string_view part, std::string& out);
  void End(std::string& out);

 private:
  bool has_begun_ = false;
  std::string open_array_;  // such as "kvs":[
};

}  // namespace quorate::rpc
