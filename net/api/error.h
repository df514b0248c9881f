// net/api/error.h — why a request failed, in a form that every protocol can report.
//
// Model: programs act on the code and the outcome; the text is for people. Each protocol derives its own status from the
//   code. docs/use/data-model.md lists the codes.
#pragma once
#include <cstdint>
#include <expected>
#include <string>
#include <utility>

namespace quorate {

enum class ErrorCode : std::uint8_t {
  kErr,  // an invalid request, or an error without a code of its own
  kBusy,
  kClockSkewed,
  kClusterDown,
  kCompacted,
  kExecAbort,
  kExists,
  kFuture,
  kInDoubt,
  kLeft,
  kLoading,
  kNoAuth,
  kNoHistory,
  kNoLease,
  kNoNamespace,
  kNoPerm,
  kNoReplica,
  kNoReplicas,
  kNoSpace,
  kOverQuota,
  kSessionLost,
  kStopped,
  kTimeout,
  kTooBig,
  kTryAgain,
  kWrongEpoch,
  kWrongMode,
};
// The released code in capitals, such as "WRONGMODE".
const char* NameOf(ErrorCode code);

enum class ErrorOutcome : std::uint8_t {
  kNotApplied,  // the request has changed nothing, and never will
  kUnknown,
};

struct Error {
  // The outcome is the one that the code implies.
  Error(ErrorCode error_code, std::string error_text);

  // The code, a space and the text.
  std::string message() const { return NameOf(code) + (" " + text); }

  ErrorCode code;
  ErrorOutcome outcome;
  std::string text;
};

inline Error GenericError(std::string text) { return {ErrorCode::kErr, std::move(text)}; }

}  // namespace quorate
