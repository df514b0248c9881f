// net/api/error.h — why a request failed, in a form that every protocol can report.
//
// Model: programs act on the code and the outcome; the text is for people. Each protocol derives its own status from the
//   code. docs/use/data-model.md lists the codes.
#pragma once
#include <cstdint>
#include <string>
#include <utility>
#include <variant>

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

// A value, or the error that prevented it.
template <class T>
class Expected {
 public:
  Expected(T value) : state_(std::move(value)) {}
  Expected(Error error) : state_(std::move(error)) {}

  bool ok() const { return state_.index() == 0; }
  // These require `ok()`.
  T& operator*() { return std::get<T>(state_); }
  T* operator->() { return &**this; }
  // Requires: not `ok()`.
  const Error& error() const { return std::get<Error>(state_); }

 private:
  std::variant<T, Error> state_;
};

}  // namespace quorate
