// engine/service/workspace.h — a private copy of the rows that procedures use, and their writes.
//
// Model: a row is copied from a view of this node's replica when it is first needed. The replica may be behind, so writes
//   count only if `Compares` hold at some point in the log.
// Limits: those of one transaction. Beyond them, if the replica cannot be read, or if a procedure is preempted, the
//   workspace has failed, and every further transaction is kTooBig.
#pragma once
#include <cstddef>
#include <cstdint>
#include <limits>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <map>
#include "absl/container/btree_map.h"
#include "absl/functional/function_ref.h"
#include "engine/kv/owned_txn.h"
#include "engine/kv/txn_evaluator.h"
#include "engine/service/key_locks.h"
#include "engine/service/replica_view.h"

namespace quorate::service {

class Workspace final : public ProcedureRows, private TxnSource {
 public:
  enum class Fault : std::uint8_t { kNone, kTooBig, kUnreadable, kOutdated, kPreempted };

  // The version of a row that an earlier transaction has written here.
  static constexpr Version kWritten{.era = std::numeric_limits<std::uint32_t>::max()};

  Workspace(const Host& host, GroupId group, const TxnClock& clock, const KvLimits& limits);
  Workspace(Workspace&&) = default;

  TxnResult Execute(const Txn& txn) override;
  std::optional<std::string_view> KeyFrom(std::string_view from, std::string_view to) override;
  void WithLoopPaused(absl::FunctionRef<void()> act) override {
    if (!environment_->LockHost()) return Fail(Fault::kUnreadable);
    act();
    environment_->UnlockHost();
  }
  GroupId group() const override { return view_.group(); }
  const TxnClock& clock() const override { return context_.clock; }
  const SizeLimits& sizes() const override { return context_.sizes; }
  bool has_failed() const override { return fault_ != Fault::kNone; }
  std::optional<Duration> TimeLeft() const override;
  void Preempt() override { Fail(Fault::kPreempted); }

  // ---- for the round
  void Attach(RoundEnvironment& environment) { environment_ = &environment; }
  void SetDeadline(std::optional<Duration> elapsed) { deadline_ = elapsed; }
  // Undoes the writes since the last checkpoint.
  void Rollback();
  // Returns the keys that were used since the last one.
  Footprint Checkpoint();
  std::size_t held_bytes() const { return copied_bytes_ + written_bytes_; }

  // ---- for the commit
  ReplicaView& view() { return view_; }
  const ReplicaView& view() const { return view_; }
  Fault fault() const { return fault_; }
  // Whether it has read a range or many keys.
  bool is_wide() const;
  bool has_writes() const;
  bool sets_expiry() const;
  // They hold if the rows that were read are unchanged.
  OwnedTxn Compares() const;
  void AddWrites(OwnedTxn& txn) const;
  // As `ClaimOp::keys`.
  std::string KeyChecksums() const;

 private:
  struct Content {
    std::optional<std::string> value = {};  // nullopt: absent
    std::uint64_t expiry_ms = 0;
  };
  struct Row {
    Content stored = {};
    Version version = {};
    std::size_t used_by = 0;  // the last procedure, from 1; 0: only its presence may have been seen
    std::optional<Content> written = {};

    const Content& content() const { return written ? *written : stored; }
  };

  absl::StatusOr<TxnRow> Find(std::string_view key) override;
  absl::StatusOr<std::optional<std::string_view>> FirstKey(std::string_view from,
                                                           std::string_view to) override;
  std::uint64_t StoredKeys() const override;

  void Fail(Fault fault) { fault_ = has_failed() ? fault_ : fault; }
  void CheckTime();
  std::optional<OpResult> ReadReplica(const TxnOp& op);
  // No effect if the key is known.
  Row& AddRow(std::string_view key, Content stored, const Version& version);
  // The end of a known range that includes `from`; nullopt: the workspace has failed.
  std::optional<std::string> CoverFrom(std::string_view from, std::string_view to);
  void SetWritten(std::string_view key, std::optional<Content> written);

  ReplicaView view_;
  TxnContext context_;
  TxnEffect
      effect_;  // until the next checkpoint, written rows may have placeholders for its open values
  RoundEnvironment* environment_ = nullptr;
  std::list<std::string> keys_;
  absl::btree_map<std::string_view, Row> rows_;
  // From start to end, and disjoint. All stored keys in them are in `rows_`.
  std::map<std::string, std::string, std::less<>> ranges_;
  std::map<std::string_view, std::optional<Content>> undo_;
  std::size_t copied_bytes_ = 0;
  std::size_t written_bytes_ = 0;
  std::int64_t added_keys_ = 0;
  bool has_counted_ = false;
  // The procedures that have deleted a range while late writes may arrive. The commit must then raise the floor.
  std::vector<std::size_t> range_deleters_;
  std::size_t procedure_ = 1;
  Footprint used_;  // by it
  std::optional<Duration> deadline_;
  Fault fault_ = Fault::kNone;
};

}  // namespace quorate::service
