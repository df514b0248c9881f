#include "engine/service/fallback_gate.h"

#include <string_view>
#include <vector>

namespace quorate::service {
namespace {

bool MayUseFallback(const Catalogue& catalogue, GroupId group, const Execute& execute) {
  return (execute.consistency == Consistency::kDefault ||
          execute.consistency == Consistency::kLocal) &&
         execute.max_lag == Duration() && execute.copies == kOneCopy && !execute.request_id &&
         IsPlain(*execute.txn) &&
         (catalogue.HasLwwHashes(group) || Summarize(*execute.txn).hash_writes == 0);
}

// A range or a procedure can use any key.
bool MayUseFallbackKeys(const Fallback& fallback, GroupId group, const Request& request) {
  if (const auto* const watch = std::get_if<Watch>(&request))
    return fallback.MayHaveWritten(
        group, std::vector<std::string_view>(watch->keys.begin(), watch->keys.end()));
  const auto* const execute = std::get_if<Execute>(&request);
  if (execute == nullptr) return true;
  const TxnSummary summary = Summarize(*execute->txn);
  return summary.has_range || summary.is_history ||
         fallback.MayHaveWritten(group, {summary.keys.data(), summary.keys.size()});
}

// An incoming snapshot may bring one.
bool MayHaveOpenEra(const Raft& raft) { return raft.late().is_open() || raft.incoming(); }

}  // namespace

bool MayAwaitLateWrites(const Replica& replica, GroupId group) {
  const Raft* const raft = replica.group(group);
  return raft != nullptr && raft->mode().mode == Mode::kStrong && MayHaveOpenEra(*raft);
}

bool NamesLateWrites(const Replica& replica, GroupId group, const Payload& token) {
  const Raft* const raft = token.empty() ? nullptr : replica.group(group);
  Token decoded;
  return raft != nullptr && MayHaveOpenEra(*raft) && Decode(token.bytes(), decoded) &&
         LacksLateWrites(*raft, replica.catalogue(), decoded);
}

KeyPath ChooseKeyPath(const Context& context, const Scope& scope, const Request& request,
                      bool may_fall_back, const Payload& seen) {
  const Replica& replica = context.replica();
  // Nothing is decided here any more, and the engine refuses the request at once.
  if (replica.removal().is_removed()) return {};
  const auto* const execute = std::get_if<Execute>(&request);
  switch (scope.required_mode ? FallbackPhase::kOff
                              : replica.fallback().StatusOf(scope.group).phase) {
    case FallbackPhase::kActive:
      if (may_fall_back && execute != nullptr &&
          MayUseFallback(replica.catalogue(), scope.group, *execute))
        return {KeyPath::Kind::kFallback};
      return {KeyPath::Kind::kRefused, Refusal::kNeedsQuorum};
    case FallbackPhase::kDraining:
      if (!MayUseFallbackKeys(replica.fallback(), scope.group, request)) {
        SOMETIMES(true, "fallback.served_during_drain");
        break;
      }
      SOMETIMES(true, "fallback.waited_for_drain");
      return {KeyPath::Kind::kWait, Refusal::kLatePending};
    case FallbackPhase::kBlocked:
      return {KeyPath::Kind::kRefused, Refusal::kNoLeader};
    case FallbackPhase::kOff:
      break;
  }
  if (!NamesLateWrites(replica, scope.group, seen) || !MayAwaitLateWrites(replica, scope.group))
    return {};
  const bool has_quorum = replica.fallback().StatusOf(scope.group).phase != FallbackPhase::kActive;
  return has_quorum ? KeyPath{KeyPath::Kind::kWait, Refusal::kLatePending}
                    : KeyPath{KeyPath::Kind::kRefused, Refusal::kNoLeader};
}

}  // namespace quorate::service
