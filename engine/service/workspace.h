// engine/service/workspace.h — a private copy of the rows that procedures use, and their writes.
//
// Model: a row is copied from this node's replica when it is first needed. The replica may be behind, and may change
//   between two copies, so what a procedure sees counts only if `Compares` hold at some point in the log.
// Limits: those of one transaction. Beyond them, or if the replica cannot be read, the workspace has failed, and every
//   further transaction is kTooBig.
#pragma once
#include <cstddef>
#include <cstdint>
#include <limits>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "engine/kv/owned_txn.h"
#include "engine/kv/txn_evaluator.h"

namespace quorate {
class Host;
}  // namespace quorate

namespace quorate::service {

class RoundEnvironment {
 public:
  virtual ~RoundEnvironment() = default;
  // The host may be read between these two calls. false: the node is stopping.
  virtual bool LockHost() = 0;
  virtual void UnlockHost() = 0;
  // Whether the round has run so long that it should commit what it has.
  virtual bool IsSlow() = 0;
};

// For rounds that run on the host's own thread.
class InlineEnvironment : public RoundEnvironment {
 public:
  bool LockHost() override { return true; }
  void UnlockHost() override {}
  bool IsSlow() override { return false; }
};

class Workspace final : private TxnSource {
 public:
  // The version of a row that an earlier transaction has written here.
  static constexpr Version kWritten{.era = std::numeric_limits<std::uint32_t>::max()};

  Workspace(const Host& host, GroupId group, const TxnClock& clock, const KvLimits& limits);
  Workspace(Workspace&&) = default;

  // ---- for procedures
  // Requires: it has no count, lease or history request.
  TxnResult Execute(const Txn& txn);
  // The first present key with from <= key < to (`to` empty: no upper bound). Valid as long as the workspace.
  std::optional<std::string_view> KeyFrom(std::string_view from, std::string_view to);
  GroupId group() const { return group_; }
  // Time does not pass in a workspace.
  const TxnClock& clock() const { return context_.clock; }
  const SizeLimits& sizes() const { return context_.sizes; }
  bool has_failed() const { return is_too_big_ || is_unreadable_; }

  // ---- for the round
  void Attach(RoundEnvironment& environment) { environment_ = &environment; }
  // Undoes the writes since the last checkpoint.
  void Rollback();
  void Checkpoint() { undo_.clear(); }
  std::size_t held_bytes() const { return copied_bytes_ + written_bytes_; }

  // ---- for the commit
  // Takes these rows instead of the replica's. `gets` is from `Gets`, and `rows` its results.
  void Preload(const Txn& gets, std::vector<OpResult> rows);
  bool is_too_big() const { return is_too_big_; }
  bool has_read_replica() const { return has_read_replica_; }
  bool has_writes() const;
  bool sets_expiry() const;
  // They hold if the rows that were read are unchanged.
  OwnedTxn Compares() const;
  void AddWrites(OwnedTxn& txn) const;
  // Of all rows; empty if there are many, or a range was read.
  OwnedTxn Gets() const;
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
    bool is_used = false;  // otherwise only its presence may have been seen
    std::optional<Content> written = {};

    const Content& content() const { return written ? *written : stored; }
  };

  absl::StatusOr<TxnRow> Find(std::string_view key) override;
  absl::StatusOr<std::optional<std::string_view>> FirstKey(std::string_view from,
                                                           std::string_view to) override;
  std::uint64_t StoredKeys() const override { UNREACHABLE("a procedure counts by listing"); }

  std::optional<OpResult> ReadReplica(const TxnOp& op);
  // No effect if the key is known.
  Row& AddRow(std::string_view key, Content stored, const Version& version);
  // The end of a known range that includes `from`; nullopt: the workspace has failed.
  std::optional<std::string> CoverFrom(std::string_view from, std::string_view to);
  void SetWritten(std::string_view key, std::optional<Content> written);

  const Host* host_;
  GroupId group_;
  TxnContext context_;
  RoundEnvironment* environment_ = nullptr;
  std::list<std::string> keys_;
  absl::btree_map<std::string_view, Row> rows_;
  // From start to end, and disjoint. All stored keys in them are in `rows_`.
  absl::btree_map<std::string, std::string, std::less<>> ranges_;
  absl::btree_map<std::string_view, std::optional<Content>> undo_;
  std::size_t copied_bytes_ = 0;
  std::size_t written_bytes_ = 0;
  bool has_read_replica_ = false;
  bool is_too_big_ = false;
  bool is_unreadable_ = false;
};

}  // namespace quorate::service
