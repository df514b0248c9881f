// net/grpc/etcd_errors.h — etcd's errors. Its clients recognize them by code and exact text: do not reword them.
#pragma once
#include <string>

#include "net/grpc/status.h"

namespace quorate::rpc::etcd {

// kube-apiserver uses progress requests from 3.5.13 on, kubeadm 1.34 refuses an etcd below 3.5.24, and etcd's Go client 3.7
// can refuse one below 3.6. The patch number is that of the last release in which a login alone does not allow Status.
inline constexpr const char* kServerVersion = "3.6.11";
inline constexpr const char* kClusterVersion = "3.6.0";
inline constexpr const char* kStorageVersion = kClusterVersion;

inline Status ServerError(Code code, const char* text) {
  return {code, std::string("etcdserver: ") + text};
}

inline Status TooLarge() { return ServerError(Code::kInvalidArgument, "request is too large"); }
inline Status NoKey() { return ServerError(Code::kInvalidArgument, "key is not provided"); }
inline Status NoLeader() { return ServerError(Code::kUnavailable, "no leader"); }
inline Status TimedOut(ErrorOutcome outcome) {
  Status status = ServerError(Code::kUnavailable, "request timed out");
  status.outcome = outcome;
  return status;
}
inline Status NoSpace() {
  return ServerError(Code::kResourceExhausted, "mvcc: database space exceeded");
}
inline Status TooManyRequests() {
  return ServerError(Code::kResourceExhausted, "too many requests");
}
inline Status NoUser() { return ServerError(Code::kInvalidArgument, "user name is empty"); }
inline Status InvalidToken() { return ServerError(Code::kUnauthenticated, "invalid auth token"); }
inline Status PermissionDenied() {
  return ServerError(Code::kPermissionDenied, "permission denied");
}

}  // namespace quorate::rpc::etcd
