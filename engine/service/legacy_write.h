// engine/service/legacy_write.h — a writing transaction in a strong namespace whose cluster version is too low to log it.
//
// Model: such a cluster has members that cannot apply transactions, or not this one. One that equals an older command is sent as that
//   command. Any other runs optimistically: its keys are read, it is evaluated on this node, and its writes are sent as a
//   `Batch` on the condition that those keys are unchanged. After a conflict it starts again.
//   A delete of more keys than a `Batch` holds runs in parts, and is not atomic.
// Limits: those of a `Batch`. Ranges and counts are refused as malformed. So are leases, and a request ID unless the
//   transaction equals an older command, with `Failure::kNeedsVersion4`.
#pragma once
#include <cstddef>
#include <string>
#include <variant>

#include <map>
#include "engine/service/context.h"

namespace quorate::service {

class LegacyWrite {
 public:
  // The next request for the engine, or the result.
  using Step = std::variant<ClientRequest, Result>;

  // The strings of `txn` must outlive it. The caller adds the request ID to each request.
  LegacyWrite(GroupId group, Txn txn, bool has_request_id)
      : group_(group), whole_(std::move(txn)), has_request_id_(has_request_id) {}
  LegacyWrite(const LegacyWrite&) = delete;
  LegacyWrite& operator=(const LegacyWrite&) = delete;

  // Whether it takes one request, within the limits.
  bool IsDirect(const Context& context) const;
  Step Start(const Context& context);
  // Requires: the outcome is done.
  Step OnReply(const Context& context, const Outcome& outcome);
  bool is_partly_applied() const { return !finished_parts_.results.empty(); }

 private:
  enum class Phase : std::uint8_t { kDirect, kReading, kCommitting };

  ClientRequest StrongRequest(RequestKind kind, std::string payload) const;
  Step ReadKeys(const Context& context);
  Step Commit(const Context& context, const Outcome& read);
  Step FinishPart(const Context& context, const Outcome& outcome, TxnResult part);
  Result Finished(const Outcome& outcome, TxnResult result) const;

  const GroupId group_;
  const Txn whole_;
  const bool has_request_id_;
  Txn part_;  // all of it, unless it is a large delete
  Phase phase_ = Phase::kDirect;
  TxnClock clock_;
  std::size_t attempts_ = 0;
  std::map<std::string_view, bool> needs_value_;  // of the keys that are read
  TxnResult evaluated_;                           // stands if the commit succeeds
  bool needs_written_version_ = false;            // `evaluated_` does
  TxnResult finished_parts_;
};

// Whether it only puts values, without reading any row.
bool IsOnlyPuts(const Txn& txn);
// Whether it equals a command of release 0.1.0.
bool HasLegacyCommand(const Txn& txn);
// The result in the reply to a retry, whose first attempt may have been such a command. nullopt: the
// session has not kept it.
std::optional<TxnResult> ResultOfRetry(const Txn& txn, std::string_view reply);

}  // namespace quorate::service
