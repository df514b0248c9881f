// engine/service/replica_view.h — this node's state of a namespace, as a round of procedures reads it.
//
// Model: it stands for the state at its creation. Until it is pinned it reads the live state, and notes if that has
//   changed. Pinning is not free, so most views are never pinned.
// Threads: `Pin` and `Unpin` use the host. `Read` locks it, but not while it waits for the disk.
#pragma once
#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "engine/host.h"
#include "engine/kv/txn.h"
#include "engine/service/round_environment.h"

namespace quorate::service {

class ReplicaView {
 public:
  // Requires: the group has a state machine.
  ReplicaView(const Host& host, GroupId group);

  // Requires: the state has not changed since the view was created. If the store fails, the view stays as it is.
  void Pin();
  void Unpin() { pinned_.reset(); }
  // A get or a range. Errors: ResourceExhausted beyond a limit; Aborted for a row that is newer than the view; the store's.
  absl::StatusOr<OpResult> Read(const TxnOp& op, const TxnContext& context,
                                RoundEnvironment& environment);

  GroupId group() const { return space_.group; }
  const KvMeta& meta() const { return meta_; }
  bool is_eventual() const { return meta_.mode.mode == Mode::kEventual; }
  // Whether all reads have seen the state of `meta`.
  bool is_consistent() const { return is_consistent_; }

 private:
  // Requires: the host is locked.
  absl::StatusOr<OpResult> ReadLive(const TxnOp& op, const TxnContext& context);
  bool HasNewerRow(const OpResult& result) const;

  const Host* host_;
  std::size_t max_load_tries_ = host_->replica().options().max_load_tries;
  MapSpace space_;
  KvMeta meta_;
  std::uint64_t date_ms_ = 0;  // by which an eventual era hides expired keys
  std::unique_ptr<MapPort> pinned_;
  bool reads_pinned_ = false;  // only for the thread that reads
  bool is_consistent_ = true;
};

}  // namespace quorate::service
