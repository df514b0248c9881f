// engine/service/sequences.h — reads and writes of one connection that depend on each other, in one entry.
//
// Model: a pipeline such as SET k, GET k, SET k would need one commit for each pair. Instead, a *sequence* of the
//   connection's next transactions goes into one batch, reads included, which runs them in order. Nothing else of the
//   connection is in flight meanwhile. The batch stops once it has returned as much as the connection can buffer; the
//   rest starts again. If it is refused, its transactions start again separately, so each gets its own answer.
// Invariants: a transaction starts again only after an outcome that says it did not run.
// Limits: those of a batch of writes, whose budget it shares.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include <map>
#include "engine/service/shown_versions.h"
#include "engine/service/writes.h"

namespace quorate::service {

class Sequence {
 public:
  // `reply_space`: what the connection can buffer. `value_bytes`: the expected size of a returned value.
  Sequence(const Context& context, const Scope& scope, std::size_t reply_space,
           std::size_t value_bytes);

  // Whether the request's options allow it to be in any sequence.
  static bool MayContain(const Execute& execute, const TxnSummary& summary);
  // false: it ends before this request. `txns`: more than 1 in a run. Requires: `MayContain`.
  bool TryAdd(const Context& context, const Execute& execute, const TxnSummary& summary,
              const Footprint& footprint, std::size_t txns);

  // Whether it has a read and a write that would otherwise wait for each other.
  bool has_dependency() const { return has_dependency_; }
  std::size_t size() const { return members_.size(); }
  const Footprint& written() const { return written_; }

 private:
  friend class Sequences;

  struct Member {
    bool writes = false;
    bool starts_version = false;
    std::size_t txns = 1;
  };

  bool Suits(const Context& context, const Execute& execute, const TxnSummary& summary,
             std::size_t txns) const;

  Scope scope_;
  WritePath path_;
  bool may_read_;
  std::size_t max_reply_bytes_;
  std::size_t value_bytes_;
  std::uint64_t started_ms_;
  TxnBatchWriter batch_;
  std::vector<Member> members_;
  std::size_t txns_ = 0;
  std::size_t values_ = 0;
  std::size_t refreshes_ = 0;
  KeyLocks reads_;
  KeyLocks writes_;
  Footprint written_;
  ShownVersions shown_;
  bool has_dependency_ = false;
};

class Sequences {
 public:
  // `first`: the ticket of its first transaction.
  void Start(const Context& context, Ticket first, Sequence sequence);
  void OnBudget(const Context& context, Ticket first, bool is_granted);
  void OnOutcome(const Context& context, Ticket first, const Outcome& outcome);

 private:
  std::map<Ticket, std::unique_ptr<Sequence>> started_;
};

}  // namespace quorate::service
