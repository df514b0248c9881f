// net/grpc/status.h — how a call ends.
#pragma once
#include <cstdint>
#include <string>

#include "net/api/error.h"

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
  ErrorCode error = ErrorCode::kErr;                 // the trailer quorate-error
  ErrorOutcome outcome = ErrorOutcome::kNotApplied;  // the trailer quorate-outcome

  bool ok() const { return code == Code::kOk; }
};

Status ToStatus(const Error& error);
// For a failure of the transport, whose status gRPC prescribes.
Status ToStatus(Code code, const Error& error);

}  // namespace quorate::rpc
