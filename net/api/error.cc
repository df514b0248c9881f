#include "net/api/error.h"

#include "engine/base/check.h"

namespace quorate {

const char* NameOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kErr:
      return "ERR";
    case ErrorCode::kBusy:
      return "BUSY";
    case ErrorCode::kClockSkewed:
      return "CLOCKSKEWED";
    case ErrorCode::kClusterDown:
      return "CLUSTERDOWN";
    case ErrorCode::kCompacted:
      return "COMPACTED";
    case ErrorCode::kExecAbort:
      return "EXECABORT";
    case ErrorCode::kExists:
      return "EXISTS";
    case ErrorCode::kFuture:
      return "FUTURE";
    case ErrorCode::kInDoubt:
      return "INDOUBT";
    case ErrorCode::kLeft:
      return "LEFT";
    case ErrorCode::kLoading:
      return "LOADING";
    case ErrorCode::kNoAuth:
      return "NOAUTH";
    case ErrorCode::kNoHistory:
      return "NOHISTORY";
    case ErrorCode::kNoLease:
      return "NOLEASE";
    case ErrorCode::kNoNamespace:
      return "NONAMESPACE";
    case ErrorCode::kNoPerm:
      return "NOPERM";
    case ErrorCode::kNoReplica:
      return "NOREPLICA";
    case ErrorCode::kNoReplicas:
      return "NOREPLICAS";
    case ErrorCode::kNoSpace:
      return "NOSPACE";
    case ErrorCode::kOverQuota:
      return "OVERQUOTA";
    case ErrorCode::kSessionLost:
      return "SESSIONLOST";
    case ErrorCode::kStopped:
      return "STOPPED";
    case ErrorCode::kTimeout:
      return "TIMEOUT";
    case ErrorCode::kTooBig:
      return "TOOBIG";
    case ErrorCode::kTryAgain:
      return "TRYAGAIN";
    case ErrorCode::kWrongEpoch:
      return "WRONGEPOCH";
    case ErrorCode::kWrongMode:
      return "WRONGMODE";
  }
  UNREACHABLE("a code is in the list");
}

Error::Error(ErrorCode error_code, std::string error_text)
    : code(error_code),
      outcome(code == ErrorCode::kInDoubt || code == ErrorCode::kSessionLost
                  ? ErrorOutcome::kUnknown
                  : ErrorOutcome::kNotApplied),
      text(std::move(error_text)) {}

}  // namespace quorate
