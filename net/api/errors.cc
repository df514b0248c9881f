#include "net/api/errors.h"

#include <algorithm>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "engine/kv/txn.h"

namespace quorate {
namespace {

// Helps to judge whether the outage will pass.
std::string NoLeaderText(const NodeContext& node, GroupId group) {
  const std::optional<GroupDetails> raft = node.view.DetailsOf(group);
  if (!raft) return "";
  const Duration leaderless = node.now.mono - raft->leader_changed_at;
  return absl::StrCat(" voters=", raft->voters_in_reach, "/", raft->configuration.incoming.size(),
                      " leaderless_ms=", std::max<std::int64_t>(leaderless.ns / 1'000'000, 0));
}

Error QuorumAtRiskError(const NodeContext& node) {
  std::string nodes;
  for (const NodeId member : node.view.UnavailableMembers())
    absl::StrAppend(&nodes, nodes.empty() ? "" : ", ", "node ", member.value());
  return GenericError(absl::StrCat(
      "not applied: the remaining members would have no working majority; unreachable or stalled: ",
      nodes, "; restore or remove these first"));
}

// Only a switch to strong refuses writes.
std::string SwitchText(const std::optional<Standing>& standing) {
  return standing ? absl::StrCat(" from=eventual to=strong epoch=", standing->epoch)
                  : " from=eventual to=strong";
}

Error EventualError(const NodeContext& node, GroupId group) {
  const std::string name = NameOfSpace(node, group);
  return Error(
      ErrorCode::kWrongMode,
      absl::StrCat(
          "ns=", name,
          ": not applied: the command or one of its options needs a strong namespace, and this one "
          "is eventual; switch it with NS.MODE ",
          name, " strong, or create another with NS.CREATE name strong"));
}

std::optional<Error> ReplyStatusError(const NodeContext& node, ReplyStatus status) {
  switch (status) {
    case ReplyStatus::kOk:
    case ReplyStatus::kNotFound:
    case ReplyStatus::kConditionFailed:
    case ReplyStatus::kNotANumber:
      return std::nullopt;
    case ReplyStatus::kTooBig:
      return Error(ErrorCode::kTooBig, "not applied: " + LimitsText(node));
    case ReplyStatus::kMalformed:
      return GenericError("not applied: the engine could not decode the command");
    case ReplyStatus::kSessionUnknown:
      return Error(ErrorCode::kSessionLost,
                   "this REQID is too old to deduplicate: not applied now, but an earlier "
                   "attempt may have been; read the key before writing again");
    case ReplyStatus::kWrongEpoch:
      return Error(ErrorCode::kWrongEpoch,
                   "not applied: the namespace has switched modes; check its mode, then run "
                   "NS.USE again or retry");
    case ReplyStatus::kOverQuota:
      return Error(ErrorCode::kOverQuota,
                   "not applied: the write would exceed the namespace's quota; delete keys or "
                   "raise it with NS.QUOTA");
    case ReplyStatus::kNoHistory:
      return HistoryError(history::Status::kNoHistory);
    case ReplyStatus::kLeaseNotFound:
      return HistoryError(history::Status::kLeaseNotFound);
    case ReplyStatus::kLeaseFull:
      return HistoryError(history::Status::kLeaseFull);
  }
  UNREACHABLE("a status is in the list");
}

Error RestoreEndedError() {
  return GenericError("not applied: this restore has ended, or another one has taken over");
}

Error FailureError(const NodeContext& node, const service::Result& result) {
  const std::string in = "ns=" + NameOfSpace(node, result.group);
  switch (result.failure) {
    case service::Failure::kResultLost:
      return Error(
          ErrorCode::kInDoubt,
          absl::StrCat(
              in,
              ": the command was decided, but its result is no longer available; read the keys"));
    case service::Failure::kWatchFailed:
      return ExecAbortedError();
    case service::Failure::kOptionsNeedMode:
      return Error(
          ErrorCode::kWrongMode,
          absl::StrCat(in, ": these options are not supported in the mode given to NS.USE"));
    case service::Failure::kTooFewReachable: {
      const auto& replicas = std::get<service::Replicas>(result.body);
      return Error(ErrorCode::kClusterDown,
                   absl::StrCat("NOQUORUM ", in, " voters=", replicas.count, "/", replicas.voters,
                                ": not applied: too few replicas are reachable; the request needs ",
                                replicas.needed));
    }
    case service::Failure::kContention:
      return Error(ErrorCode::kTryAgain,
                   "CONTENTION: not applied: other clients kept changing the same keys; retry "
                   "later");
    case service::Failure::kRestoring:
      return RestoringError();
    case service::Failure::kRestoreEnded:
      return RestoreEndedError();
    case service::Failure::kNone:
      break;
  }
  UNREACHABLE("the request has failed");
}

}  // namespace

std::optional<Error> KeySizeError(const NodeContext& node, GroupId group, const Txn& txn) {
  const TxnSummary summary = Summarize(txn);
  const auto limit = ExceededLimit(summary, node.settings.engine.kv.txn_sizes());
  if (!limit) return std::nullopt;
  const std::optional<GroupStatus> raft = node.view.StatusOf(group);
  if (summary.writes && raft && raft->mode == Mode::kEventual) return std::nullopt;
  return Error(ErrorCode::kTooBig,
               "not applied: " + ExceededText(*limit, node.settings.engine.kv.txn_sizes()));
}

std::optional<Error> HashWriteError(const NodeContext& node, const service::Result& result) {
  const Outcome& outcome = result.outcome;
  const bool is_eventual = outcome.refusal == Refusal::kWrongMode && outcome.standing &&
                           outcome.standing->mode == Mode::kEventual;
  if ((!is_eventual && outcome.refusal != Refusal::kNeedsQuorum) ||
      node.view.HasLwwHashes(result.group))
    return std::nullopt;
  const std::string name = NameOfSpace(node, result.group);
  const std::string option = absl::StrCat(
      "NS.HASHES ", name,
      " LWW allows it, but each such write then replaces the whole hash or set, so of concurrent "
      "writes through different nodes only the last keeps its fields");
  if (!is_eventual) {
    return Error(ErrorCode::kClusterDown,
                 absl::StrCat("NOQUORUM ns=", name,
                              ": not applied: this node is in fallback, which refuses to write or "
                              "rename a hash or set; try another node. With a quorum, ",
                              option));
  }
  return Error(ErrorCode::kWrongMode,
               absl::StrCat("ns=", name,
                            ": not applied: this eventual namespace refuses to write or rename a "
                            "hash or set; switch it with NS.MODE ",
                            name, " strong. Or ", option));
}

Error RestoringError() {
  return Error(ErrorCode::kLoading,
               "not applied: the namespace is being restored from a backup; if `quorate restore` "
               "was interrupted, run it again");
}

Error HistoryError(history::Status status) {
  switch (status) {
    case history::Status::kOk:
    case history::Status::kMalformed:
      break;
    case history::Status::kNoHistory:
      return Error(ErrorCode::kNoHistory,
                   "the namespace keeps no history; turn it on with SetHistory or NS.HISTORY");
    case history::Status::kLateWrites:
      return GenericError(
          "cannot turn on the history while fallback is allowed or a member owes late writes; deny "
          "fallback, and wait until all members have drained");
    case history::Status::kCompacted:
      return Error(ErrorCode::kCompacted, "the revision has been compacted");
    case history::Status::kFutureRevision:
      return Error(ErrorCode::kFuture, "the namespace has not reached this revision");
    case history::Status::kKeyNotFound:
      return GenericError("the key does not exist");
    case history::Status::kLeaseNotFound:
      return Error(ErrorCode::kNoLease, "the lease does not exist; it may have expired");
    case history::Status::kLeaseExists:
      return Error(ErrorCode::kExists, "a lease with this ID exists already");
    case history::Status::kLeaseFull:
      return Error(ErrorCode::kOverQuota,
                   "the lease has too many keys or bytes; use another lease");
    case history::Status::kTooManyLeases:
      return Error(ErrorCode::kOverQuota,
                   "the namespace has too many leases; revoke some, or share them between keys");
  }
  return GenericError("not applied: the engine could not decode the request");
}

std::optional<Error> CatalogueError(CatalogueStatus status, const CatalogueCommand& command) {
  const auto* const change = std::get_if<ChangeMembers>(&command);
  const ChangeMembers members = change == nullptr ? ChangeMembers{} : *change;
  std::string name;  // or the ID
  if (const auto* const create = std::get_if<CreateNamespace>(&command)) name = create->name;
  if (const auto* const begin = std::get_if<BeginRestore>(&command)) name = begin->name;
  if (const auto* const drop = std::get_if<DropNamespace>(&command))
    name = std::to_string(drop->number.value());
  const auto* const hashes = std::get_if<SetLwwHashes>(&command);
  if (hashes != nullptr) name = std::to_string(hashes->number.value());
  switch (status) {
    case CatalogueStatus::kCreated:
    case CatalogueStatus::kExists:
    case CatalogueStatus::kDropped:
    case CatalogueStatus::kMembersChanged:
    case CatalogueStatus::kCalendarSet:
    case CatalogueStatus::kRestoreEnded:
    case CatalogueStatus::kWasReserved:
    case CatalogueStatus::kLwwHashesSet:
      return std::nullopt;
    case CatalogueStatus::kNoSuchRestore:
      return RestoreEndedError();
    case CatalogueStatus::kNotFound:
      return NoNamespaceError(name);
    case CatalogueStatus::kBadName:
      return GenericError(
          absl::StrCat("invalid namespace name '", ShownText(name),
                       "': use 1 to 64 characters from a-z, 0-9, \".\", \"_\" and \"-\", starting "
                       "with a letter"));
    case CatalogueStatus::kOtherMode:
      return Error(ErrorCode::kExists, "namespace " + name + " exists in the other mode");
    case CatalogueStatus::kNotSupported:
      return GenericError("the default namespace cannot be dropped");
    case CatalogueStatus::kLimit:
      static_assert(kDefaultKvLimits.max_namespaces == 1000);
      return GenericError(
          "cannot create the namespace: the limit of 1000 namespaces is reached; drop one "
          "first");
    case CatalogueStatus::kMalformed:
      if (change == nullptr) return GenericError("malformed catalogue command");
      return GenericError(
          "invalid membership change: a node cannot replace itself, and its address must not be "
          "too long");
    case CatalogueStatus::kForgotten:
      return Error(ErrorCode::kInDoubt,
                   "an earlier attempt of this request may have been applied; check NS.LIST or "
                   "CLUSTER.MEMBERS");
    case CatalogueStatus::kUsedNumber:
      return GenericError(
          absl::StrCat("node ID ", members.add.value(),
                       " belonged to a removed member and cannot be reused; choose a new ID"));
    case CatalogueStatus::kNoSuchMember:
      return GenericError(absl::StrCat("node ", members.remove.value(),
                                       " is not a member; CLUSTER.MEMBERS lists the members"));
    case CatalogueStatus::kLastMember:
      return GenericError(absl::StrCat("cannot remove node ", members.remove.value(),
                                       ": it is the last member; add another member first"));
  }
  UNREACHABLE("a status is in the list");
}

std::optional<Error> CatalogueLoadingError(const NodeContext& node) {
  const std::optional<GroupStatus> system = node.view.StatusOf(kSystemGroup);
  if (!system || !system->is_loading) return std::nullopt;
  return Error(ErrorCode::kLoading,
               "this node is still loading the list of namespaces; retry shortly");
}

Error NoNamespaceError(std::string_view name) {
  return Error(ErrorCode::kNoNamespace,
               absl::StrCat("ns=", ShownText(name),
                            ": namespace does not exist; NS.LIST lists the namespaces"));
}

Error ExecAbortedError() {
  return Error(ErrorCode::kExecAbort, "Transaction discarded because of previous errors.");
}

Error LoginThrottledError() {
  return Error(ErrorCode::kTryAgain,
               "too many failed or pending logins; the password was not checked; retry later");
}

std::string NameOfSpace(const NodeContext& node, GroupId group) { return node.view.NameOf(group); }

std::string ShownText(std::string_view text) {
  constexpr std::size_t kMaxShownBytes = 64;
  return absl::CHexEscape(std::string(text.substr(0, kMaxShownBytes))) +
         (text.size() > kMaxShownBytes ? "..." : "");
}

std::string LimitsText(const NodeContext& node) {
  const KvLimits& limits = node.settings.engine.kv;
  return absl::StrCat("the limits are ", limits.max_key_bytes, " bytes per key, ",
                      limits.max_value_bytes, " bytes per value, and per command or transaction ",
                      limits.max_txn_operations, " keys and conditions, ", limits.max_txn_bytes,
                      " bytes sent, ", kTxnReplyFactor * limits.max_txn_bytes, " returned and ",
                      kTxnReadFactor * limits.max_txn_bytes, " of stored values touched");
}

std::string ExceededText(SizeLimit limit, const SizeLimits& sizes) {
  const auto text = [](const char* what, std::size_t most, const char* unit) {
    return absl::StrCat(what, " exceeds the limit of ", most, " ", unit);
  };
  switch (limit) {
    case SizeLimit::kKey:
      return text("a key", sizes.max_key_bytes, "bytes per key");
    case SizeLimit::kValue:
      return text("a value", sizes.max_value_bytes, "bytes per value (max_value_bytes)");
    case SizeLimit::kOperations:
      return text("the request", sizes.max_batch_operations, "keys and conditions");
    case SizeLimit::kBytesSent:
      return absl::StrCat(text("the request", sizes.max_batch_bytes, "bytes sent"),
                          ", with at most ", sizes.max_value_bytes, " bytes per value");
    case SizeLimit::kBytesReturned:
      return text("the reply", kTxnReplyFactor * sizes.max_batch_bytes, "bytes returned");
  }
  UNREACHABLE("every size limit has a text");
}

std::optional<SizeLimit> ExceededLimit(const TxnSummary& summary, const SizeLimits& sizes) {
  if (!summary.Exceeds(sizes)) return std::nullopt;
  if (summary.longest_key > sizes.max_key_bytes) return SizeLimit::kKey;
  if (summary.longest_value > sizes.max_value_bytes) return SizeLimit::kValue;
  return summary.bytes > sizes.max_batch_bytes ? SizeLimit::kBytesSent : SizeLimit::kOperations;
}

std::optional<SizeLimit> ExceededLimit(const NodeContext& node, const service::Request& request) {
  TxnSummary summary;
  if (const auto* const execute = std::get_if<service::Execute>(&request)) {
    summary = Summarize(*execute->txn);
  } else if (const auto* const watch = std::get_if<service::Watch>(&request)) {
    summary.operations = watch->keys.size();
    for (const std::string& key : watch->keys) {
      summary.bytes += key.size();
      summary.longest_key = std::max(summary.longest_key, key.size());
    }
  }
  return ExceededLimit(summary, node.settings.engine.kv.txn_sizes());
}

Error NamingLimit(const NodeContext& node, Error error, std::optional<SizeLimit> limit) {
  if (error.code != ErrorCode::kTooBig || !limit) return error;
  const std::string exceeded = ExceededText(*limit, node.settings.engine.kv.txn_sizes());
  error.text = absl::StrReplaceAll(error.text, {{LimitsText(node), exceeded}});
  return error;
}

std::optional<Error> ResultError(const NodeContext& node, const service::Result& result,
                                 std::string_view request_id) {
  if (result.failure != service::Failure::kNone) return FailureError(node, result);
  if (result.is_done()) {
    const auto* const txn = std::get_if<TxnResult>(&result.body);
    return txn == nullptr ? std::nullopt : ReplyStatusError(node, txn->status);
  }
  const Outcome& outcome = result.outcome;
  const std::string in = "ns=" + NameOfSpace(node, result.group);
  const std::string named(request_id);
  if (outcome.kind == OutcomeKind::kUnknown) {
    return Error(
        ErrorCode::kInDoubt,
        absl::StrCat(in, named.empty() ? "" : " reqid=", named,
                     ": outcome unknown: the write may have been applied, or may still be applied",
                     named.empty() ? "" : "; retry with the same REQID to apply it only once"));
  }
  if (outcome.refusal == Refusal::kWrongEpoch && !named.empty() && outcome.standing &&
      outcome.standing->mode == Mode::kEventual) {
    return Error(
        ErrorCode::kWrongMode,
        absl::StrCat(in,
                     ": not applied: an eventual namespace does not accept a new REQID; send "
                     "the write without REQID"));
  }
  return RefusalError(node, result.group, outcome.refusal, outcome.standing);
}

Error RefusalError(const NodeContext& node, GroupId group, Refusal refusal,
                   const std::optional<Standing>& standing) {
  const std::string in = "ns=" + NameOfSpace(node, group);
  switch (refusal) {
    case Refusal::kNoLeader:
      return Error(
          ErrorCode::kClusterDown,
          absl::StrCat("NOQUORUM ", in, NoLeaderText(node, group),
                       ": not applied: no leader is available; check that a majority of members "
                       "is up, or try another node"));
    case Refusal::kTimeout:
      return Error(
          ErrorCode::kTryAgain,
          absl::StrCat("TIMEOUT ", in,
                       ": the request timed out and will not be applied; it is safe to retry"));
    case Refusal::kBusy:
      return Error(ErrorCode::kBusy,
                   absl::StrCat(in, " retry_ms=100: not applied: too many requests are in flight",
                                standing && standing->mode == Mode::kEventual
                                    ? ", or this node has restarted too often without a majority"
                                    : "",
                                "; retry later"));
    case Refusal::kNoSpace:
      return Error(ErrorCode::kNoSpace,
                   absl::StrCat(in,
                                ": not applied: this node or the leader is low on disk space; try "
                                "another node, delete keys or free disk space"));
    case Refusal::kTooBig:
      return Error(ErrorCode::kTooBig, absl::StrCat(in, ": not applied: ", LimitsText(node)));
    case Refusal::kNoSuchNamespace:
      return Error(ErrorCode::kNoNamespace,
                   absl::StrCat(in, ": namespace does not exist; NS.LIST lists the namespaces"));
    case Refusal::kMalformed:
      return GenericError(
          absl::StrCat(in, ": not applied: the engine could not decode the request"));
    case Refusal::kStopped:
      return Error(ErrorCode::kStopped,
                   absl::StrCat(in, ": this node has stopped serving requests; try another node"));
    case Refusal::kWrongMode:
      if (standing && standing->mode == Mode::kEventual) return EventualError(node, group);
      return Error(
          ErrorCode::kWrongMode,
          absl::StrCat(in,
                       ": the command or one of its options is not supported in the namespace's "
                       "current mode; NS.INFO shows the mode"));
    case Refusal::kLoading:
      return Error(
          ErrorCode::kLoading,
          absl::StrCat(in,
                       ": this node is still loading its data; retry shortly or try another node"));
    case Refusal::kClockSkewed:
      return Error(
          ErrorCode::kClockSkewed,
          absl::StrCat(in,
                       ": this node's clock is too far from cluster time; try another node and "
                       "check NTP on this one"));
    case Refusal::kTooFew:
      return Error(ErrorCode::kNoReplicas,
                   absl::StrCat(in, ": the namespace has fewer replicas than requested; lower W"));
    case Refusal::kNoReplica:
      return Error(
          ErrorCode::kNoReplica,
          absl::StrCat(in, ": this node has no replica of the namespace; try another node"));
    case Refusal::kBehind:
      return Error(
          ErrorCode::kTryAgain,
          absl::StrCat("BEHIND ", in,
                       ": this node did not catch up with the requested state in time; retry or "
                       "try another node"));
    case Refusal::kWrongEpoch: {
      const std::string now =
          !standing ? std::string()
                    : absl::StrCat(" epoch=", standing->epoch, " mode=", NameOf(standing->mode));
      return Error(ErrorCode::kWrongEpoch,
                   absl::StrCat(in, now,
                                ": the namespace has switched modes; check its mode, then run "
                                "NS.USE again or retry"));
    }
    case Refusal::kSwitching:
      return Error(ErrorCode::kTryAgain,
                   absl::StrCat("SWITCHING ", in, SwitchText(standing),
                                ": the namespace is switching modes; retry shortly"));
    case Refusal::kOverQuota:
      return Error(
          ErrorCode::kOverQuota,
          absl::StrCat(in,
                       ": not applied: the write would exceed the namespace's quota; delete "
                       "keys or raise it with NS.QUOTA"));
    case Refusal::kRemoved:
      return Error(ErrorCode::kLeft,
                   absl::StrCat(in, ": this node was removed from the cluster; use a member"));
    case Refusal::kQuorumAtRisk:
      return QuorumAtRiskError(node);
    case Refusal::kNeedsQuorum:
      return Error(ErrorCode::kClusterDown,
                   absl::StrCat("NOQUORUM ", in,
                                ": not applied: this node is in fallback, which serves only key "
                                "reads, plain puts, deletes and TTL changes; try another node"));
    case Refusal::kFallbackFull:
      return Error(
          ErrorCode::kNoSpace,
          absl::StrCat(in,
                       ": not applied: this node's memory for fallback writes is full; "
                       "restore the quorum, raise fallback_memory_mb or try another node"));
    case Refusal::kLatePending:
      return Error(ErrorCode::kTryAgain,
                   absl::StrCat("BEHIND ", in,
                                ": not applied: late writes that the request must see are not "
                                "decided yet; retry later"));
    case Refusal::kNone:
      break;
  }
  return GenericError(absl::StrCat(in, ": not applied"));
}

}  // namespace quorate
