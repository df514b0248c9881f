// sim/history/reference_history.h — the revisions, retention and leases of one namespace, as its log says they must be.
//
// Model: written from engine/history/request.h and state.h. It shares their types and codec and no logic. It keeps a full
//   copy of the keys for every revision, and never forgets one: compaction only moves the floor.
// Cost: one copy of the keys for each revision, and nothing while the history is off.
// Not modelled: `Import`.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "engine/history/changes.h"
#include "engine/history/request.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {

using KeyValues = std::map<std::string, history::KeyValue, std::less<>>;
// Each key once, in the order of its first change. nullopt: a delete.
using KeyWrites = std::vector<std::pair<std::string, std::optional<history::KeyValue>>>;

struct ModelLease {
  std::uint64_t ttl_ms = 0;
  std::uint64_t serial = 0;
  std::uint64_t renewed_ms = 0;
  std::map<std::string, std::size_t, std::less<>> attached = {};  // bytes of key and value
};

struct HistoryState {
  bool is_configured = false;
  bool is_eventual = false;
  std::int64_t revision = 0;
  std::int64_t floor = -1;
  std::shared_ptr<const KeyValues> rows = std::make_shared<const KeyValues>();
  std::map<std::int64_t, ModelLease> leases = {};

  bool is_on() const { return is_configured && !is_eventual; }
};

struct ModelRevision {
  std::shared_ptr<const KeyValues> rows;
  std::vector<history::Change> changes = {};
  bool is_ordered = true;  // only history requests promise an order within a revision
};

struct ModelRequest {
  history::Result result = {};
  bool is_too_big = false;
  KeyWrites writes = {};  // if there are any, the revision rises
  std::size_t bytes_returned = 0;
};

struct LeaseEvent {
  std::int64_t lease = 0;
  std::optional<std::uint64_t> age_ms =
      {};  // of an `Age` that counted; nullopt: a grant or renewal
};

bool IsInRange(const history::KeyRange& keys, std::string_view key);

// Whether the key can be attached to the lease.
history::Status LeaseRefusal(const HistoryState& state, std::int64_t lease, std::string_view key,
                             const SizeLimits& sizes);

class HistoryModel {
 public:
  explicit HistoryModel(const KvLimits& limits) : limits_(limits) {}

  // ---- the log. Each entry ends with `Seal`.
  // Requires for `Configure`: `Adopt` follows. The caller applies the writes, and then calls `Record`.
  ModelRequest Run(const history::Steps& steps, const TxnRules& rules, std::int64_t revision);
  void Record(const KeyWrites& writes);
  // Any other write: its rows, and then the revision that it has led to.
  void Stage(const std::string& key, const std::optional<ModelRow>& row);
  void StageLease(const std::string& key, std::int64_t lease) { staged_leases_[key] = lease; }
  void RecordStaged(std::int64_t revision);
  // Gives up the history, and leaves out the revisions up to `last + 1`. Requires: it is configured.
  void RestartAfter(std::int64_t last);
  // The namespace has these rows. Those that are new to the history, or were `written` without it, get the
  // revision of the last restart and have no lease.
  void Adopt(const ModelRows& rows, const std::set<std::string>& written);
  void Seal(Index index, bool is_eventual);
  void Forget(Index horizon);

  // ---- questions
  ModelRequest Answer(const history::Steps& steps, const TxnRules& rules, Index at) const;
  const HistoryState& now() const { return now_; }
  // Revisions that a restart has left out are missing.
  const std::map<std::int64_t, ModelRevision>& revisions() const { return revisions_; }
  // Of the last entry.
  const std::vector<LeaseEvent>& lease_events() const { return lease_events_; }
  std::size_t stored_changes() const { return stored_.size(); }
  // Whether it stores compacted changes, or exceeds its retention by more than a sixteenth.
  bool IsOverRetention() const;

 private:
  struct StoredChange {
    std::int64_t revision = 0;
    std::uint64_t bytes = 0;
  };

  history::Status RunLone(const history::Step& step, const TxnRules& rules, ModelRequest& done);
  void Configure(const history::Configure& configure, std::int64_t revision);
  std::int64_t Trim(std::uint64_t max_changes);
  std::int64_t DropSpans(std::uint64_t max_spans);
  void CloseSpanIfFull(std::int64_t revision);
  std::uint64_t BytesFrom(std::int64_t revision) const;
  history::Status Grant(const history::Grant& grant, const TxnClock& clock,
                        history::StepResult& result);
  void Renew(std::int64_t lease, const TxnClock& clock);
  void Revoke(std::int64_t lease, ModelRequest& done);
  void AddRevision(const KeyWrites& writes, bool is_ordered);
  void SetRows(KeyValues rows);

  HistoryState now_;
  bool has_changed_ = false;  // since the last `Seal`
  std::int64_t base_ = 0;
  std::uint64_t max_revisions_ = history::State().max_revisions;
  std::uint64_t max_bytes_ = history::State().max_bytes;
  KvLimits limits_;
  std::uint64_t lease_serial_ = 0;
  std::deque<StoredChange> stored_;
  std::uint64_t stored_bytes_ = 0;
  std::deque<std::int64_t> span_starts_;  // the last span is open; empty: spans have not started
  std::uint64_t open_span_changes_ = 0;   // removed ones too
  std::uint64_t min_span_changes_ = 0;
  std::map<std::string, std::optional<ModelRow>> staged_;
  std::map<std::string, std::int64_t> staged_leases_;
  std::map<std::int64_t, ModelRevision> revisions_;
  std::map<Index, HistoryState> states_{{Index(), {}}};  // since that index
  std::vector<LeaseEvent> lease_events_;
  std::vector<LeaseEvent> unsealed_events_;
};

// An `If`, `Read`, `Write` or `Erase`. It changes nothing.
ModelRequest RunKeySteps(const history::Steps& steps, const TxnRules& rules,
                         const HistoryState& state,
                         const std::map<std::int64_t, ModelRevision>& revisions);

}  // namespace quorate::sim
