// tools/cli/etcd_source.h — reads the keys, changes and leases of a running etcd, for `quorate import etcd`.
//
// Model: it only reads. After a temporary error it connects again, to the next endpoint, until it has failed for 30 seconds.
//   It logs in again when its token has expired, or etcd's users have changed.
// Errors: Failure is thrown, also after Ctrl-C (interrupt.h). Threads: one.
#pragma once
#include <etcd/rpc.pb.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "tools/cli/grpc_client.h"

namespace quorate::cli {

struct SourceLease {
  std::int64_t id = 0;
  std::int64_t granted_seconds = 0;    // 0: it is gone
  std::int64_t remaining_seconds = 0;  // rounded down
  std::chrono::steady_clock::time_point read_at = {};
};

class EtcdSource {
 public:
  // Connects, without retries.
  EtcdSource(std::vector<Endpoint> endpoints, Credentials as);

  // `notify` is called a few times a second while a request is unanswered or is being retried.
  void WhileWaiting(std::function<void()> notify) { while_waiting_ = std::move(notify); }

  struct Size {
    std::int64_t revision = 0;
    std::int64_t keys = 0;
  };
  Size ReadSize();
  std::int64_t ReadRevision();
  // nullopt: the revision is compacted.
  std::optional<std::int64_t> CountKeys(std::int64_t revision);
  // A few megabytes of the keys from `from` on, which it moves past them. nullopt: the revision is compacted.
  // `revision` 0: the current one.
  std::optional<etcdserverpb::RangeResponse> ReadPage(std::string& from, std::int64_t revision);
  std::vector<std::int64_t> ListLeases();
  std::vector<SourceLease> ReadLeases(std::span<const std::int64_t> ids);

  // Changes are delivered in order, at least once.
  void WatchAfter(std::int64_t revision) { watched_ = revision; }
  // The next changes; none if `wait_ms` has passed.
  etcdserverpb::WatchResponse ReadChanges(int wait_ms);
  // All changes up to it were delivered, and none after it, unless a revision is partly delivered.
  std::int64_t watched_revision() const { return watched_; }
  bool is_within_revision() const { return is_within_revision_; }

 private:
  static constexpr int kResponseTimeoutMs = 20'000;

  absl::Status Reconnect();
  absl::Status Probe();
  absl::Status LogIn();
  absl::Status OpenWatch();
  absl::Status AwaitNext(GrpcClient::CallId call, GrpcClient::Message& response,
                         int timeout_ms = kResponseTimeoutMs);
  // Also closes the call.
  absl::Status Await(GrpcClient::CallId call, GrpcClient::Message& response);
  // The same for a request that costs etcd little, so that it soon leaves a silent member for another.
  absl::Status AwaitCheap(GrpcClient::CallId call, GrpcClient::Message& response);
  // Returns an error that is not temporary.
  absl::Status WithRetries(const std::function<absl::Status()>& attempt);
  absl::Status Call(const char* method, const GrpcClient::Message& request,
                    GrpcClient::Message& response);

  const std::vector<Endpoint> endpoints_;
  const Credentials as_;
  std::size_t next_endpoint_ = 0;
  std::unique_ptr<GrpcClient> client_;
  std::optional<GrpcClient::CallId> watch_;
  std::int64_t watched_ = 0;
  bool is_within_revision_ = false;
  std::int64_t page_keys_ = 16;
  int cheap_timeout_ms_ = 3000;  // doubles when it passes, in case all members are that slow
  std::function<void()> while_waiting_;
};

}  // namespace quorate::cli
