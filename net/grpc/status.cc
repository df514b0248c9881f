#include "net/grpc/status.h"

#include "engine/base/check.h"

namespace quorate::rpc {
namespace {

Code StatusCodeOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kErr:
    case ErrorCode::kTooBig:
      return Code::kInvalidArgument;
    case ErrorCode::kInDoubt:
    case ErrorCode::kSessionLost:
      return Code::kUnknown;
    case ErrorCode::kTimeout:
      return Code::kDeadlineExceeded;
    case ErrorCode::kNoNamespace:
    case ErrorCode::kNoLease:
      return Code::kNotFound;
    case ErrorCode::kExists:
      return Code::kAlreadyExists;
    case ErrorCode::kNoPerm:
      return Code::kPermissionDenied;
    case ErrorCode::kNoAuth:
      return Code::kUnauthenticated;
    case ErrorCode::kOverQuota:
    case ErrorCode::kNoSpace:
    case ErrorCode::kBusy:
      return Code::kResourceExhausted;
    case ErrorCode::kWrongMode:
    case ErrorCode::kWrongEpoch:
    case ErrorCode::kNoHistory:
    case ErrorCode::kNoReplicas:
      return Code::kFailedPrecondition;
    case ErrorCode::kCompacted:
    case ErrorCode::kFuture:
      return Code::kOutOfRange;
    case ErrorCode::kClockSkewed:
    case ErrorCode::kClusterDown:
    case ErrorCode::kExecAbort:
    case ErrorCode::kLeft:
    case ErrorCode::kLoading:
    case ErrorCode::kNoReplica:
    case ErrorCode::kStopped:
    case ErrorCode::kTryAgain:
      return Code::kUnavailable;
  }
  UNREACHABLE("a code is in the list");
}

}  // namespace

Status ToStatus(const Error& error) { return ToStatus(StatusCodeOf(error.code), error); }

Status ToStatus(Code code, const Error& error) {
  return {code, error.message(), error.code, error.outcome};
}

}  // namespace quorate::rpc
