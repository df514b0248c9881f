// node/grpc/status.h — how a call ends.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate::rpc {

enum class Code : std::uint8_t {  // gRPC's numbers
  kOk = 0,
  kUnknown = 2,
  kInvalidArgument = 3,
  kDeadlineExceeded = 4,
  kNotFound = 5,
  kAlreadyExists = 6,
  kPermissionDenied = 7,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kUnauthenticated = 16,
};

struct Status {
  Code code = Code::kOk;
  std::string message = {};
  bool may_be_applied = false;

  bool ok() const { return code == Code::kOk; }
  // The message's first word if that is in capitals, as in the errors of the client port; otherwise "ERR".
  std::string_view error_word() const {
    const std::string_view word = std::string_view(message).substr(0, message.find_first_of(" :"));
    const bool is_code =
        !word.empty() && word.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ") == word.npos;
    return is_code ? word : "ERR";
  }
};

// For an error text of node/api/errors.h.
inline Status StatusOfError(std::string text) {
  constexpr std::pair<std::string_view, Code> kCodes[] = {{"ERR", Code::kInvalidArgument},
                                                          {"TOOBIG", Code::kInvalidArgument},
                                                          {"INDOUBT", Code::kUnknown},
                                                          {"SESSIONLOST", Code::kUnknown},
                                                          {"NONAMESPACE", Code::kNotFound},
                                                          {"NOLEASE", Code::kNotFound},
                                                          {"EXISTS", Code::kAlreadyExists},
                                                          {"NOPERM", Code::kPermissionDenied},
                                                          {"NOAUTH", Code::kUnauthenticated},
                                                          {"OVERQUOTA", Code::kResourceExhausted},
                                                          {"NOSPACE", Code::kResourceExhausted},
                                                          {"BUSY", Code::kResourceExhausted},
                                                          {"WRONGMODE", Code::kFailedPrecondition},
                                                          {"WRONGEPOCH", Code::kFailedPrecondition},
                                                          {"NOHISTORY", Code::kFailedPrecondition},
                                                          {"NOREPLICAS", Code::kFailedPrecondition},
                                                          {"COMPACTED", Code::kOutOfRange},
                                                          {"FUTURE", Code::kOutOfRange}};
  Status status{Code::kUnavailable, std::move(text)};
  for (const auto& [word, code] : kCodes) {
    if (status.error_word() == word) status.code = code;
  }
  status.may_be_applied = status.code == Code::kUnknown;
  return status;
}

}  // namespace quorate::rpc
