#include "node/api/errors.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/kv/txn_evaluator.h"
#include "node/replica_health.h"

namespace quorate {
namespace {

// Helps to judge whether the outage will pass.
std::string NoLeaderText(const NodeContext& node, GroupId group) {
  const Replica& replica = node.replica();
  const Raft* const raft = replica.group(group);
  if (raft == nullptr) return "";
  const Duration leaderless = node.now.mono - raft->leader_changed_at();
  return absl::StrCat(" voters=", replica.VotersInReach(*raft, node.now.mono), "/",
                      raft->configuration().incoming.size(),
                      " leaderless_ms=", std::max<std::int64_t>(leaderless.ns / 1'000'000, 0));
}

// Only a switch to strong refuses writes.
std::string SwitchText(const std::optional<Standing>& standing) {
  return standing ? absl::StrCat(" from=eventual to=strong epoch=", standing->epoch)
                  : " from=eventual to=strong";
}

std::string EventualText(const NodeContext& node, GroupId group) {
  const std::string name = NameOfSpace(node, group);
  return absl::StrCat(
      "WRONGMODE ns=", name,
      ": not applied: the command or one of its options needs a strong namespace, and this one "
      "is eventual; switch it with NS.MODE ",
      name, " strong, or create another with NS.CREATE name strong");
}

std::string StatusText(const NodeContext& node, ReplyStatus status) {
  switch (status) {
    case ReplyStatus::kOk:
    case ReplyStatus::kNotFound:
    case ReplyStatus::kConditionFailed:
    case ReplyStatus::kNotANumber:
      return "";
    case ReplyStatus::kTooBig:
      return "TOOBIG not applied: " + LimitsText(node);
    case ReplyStatus::kMalformed:
      return "ERR not applied: the engine could not decode the command";
    case ReplyStatus::kSessionUnknown:
      return "SESSIONLOST this REQID is too old to deduplicate: not applied now, but an earlier "
             "attempt may have been; read the key before writing again";
    case ReplyStatus::kWrongEpoch:
      return "WRONGEPOCH not applied: the namespace has switched modes; check its mode, then run "
             "NS.USE again or retry";
    case ReplyStatus::kOverQuota:
      return "OVERQUOTA not applied: the write would exceed the namespace's quota; delete keys or "
             "raise it with NS.QUOTA";
  }
  UNREACHABLE("a status is in the list");
}

std::string FailureText(const NodeContext& node, const service::Result& result) {
  const std::string in = " ns=" + NameOfSpace(node, result.group);
  switch (result.failure) {
    case service::Failure::kResultLost:
      return absl::StrCat(
          "INDOUBT", in,
          ": the command was decided, but its result is no longer available; read the keys");
    case service::Failure::kWatchFailed:
      return kExecAborted;
    case service::Failure::kOptionsNeedMode:
      return absl::StrCat("WRONGMODE", in,
                          ": these options are not supported in the mode given to NS.USE");
    case service::Failure::kTooFewReachable: {
      const auto& replicas = std::get<service::Replicas>(result.body);
      return absl::StrCat(
          "CLUSTERDOWN NOQUORUM", in, " voters=", replicas.count, "/", replicas.voters,
          ": not applied: too few replicas are reachable; the request needs ", replicas.needed);
    }
    case service::Failure::kContention:
      return "TRYAGAIN CONTENTION: not applied: other clients kept changing the same keys; retry "
             "later";
    case service::Failure::kPartlyApplied:
      return absl::StrCat("INDOUBT", in,
                          ": some of the keys may have been deleted; repeat the command");
    case service::Failure::kNeedsUpgrade:
      return "TRYAGAIN UPGRADE: not applied: this command needs cluster version 3; finish "
             "upgrading all members";
    case service::Failure::kNone:
      break;
  }
  UNREACHABLE("the request has failed");
}

}  // namespace

std::string CatalogueErrorText(CatalogueStatus status, const CatalogueCommand& command) {
  const auto* const change = std::get_if<ChangeMembers>(&command);
  const ChangeMembers members = change == nullptr ? ChangeMembers{} : *change;
  switch (status) {
    case CatalogueStatus::kCreated:
    case CatalogueStatus::kExists:
    case CatalogueStatus::kDropped:
    case CatalogueStatus::kMembersChanged:
    case CatalogueStatus::kCalendarSet:
      return "";
    case CatalogueStatus::kNotFound:
      return "NONAMESPACE namespace does not exist; NS.LIST lists the namespaces";
    case CatalogueStatus::kBadName:
      return "ERR invalid namespace name: use 1 to 64 characters from a-z, 0-9, \".\", \"_\" and "
             "\"-\", starting with a letter";
    case CatalogueStatus::kOtherMode:
      // `quorate dev up` and `quorate verify` match the text up to "already".
      return "ERR it is there already: a namespace with this name exists in the other mode; use "
             "NS.MODE to switch it";
    case CatalogueStatus::kNotSupported:
      return "ERR the default namespace cannot be dropped";
    case CatalogueStatus::kLimit:
      static_assert(Catalogue::kMaxNamespaces == 1000);
      return "ERR cannot create the namespace: the limit of 1000 namespaces is reached; drop one "
             "first";
    case CatalogueStatus::kMalformed:
      return change == nullptr ? "ERR malformed catalogue command"
                               : "ERR invalid membership change: a node cannot replace itself, and "
                                 "its address must not be too long";
    case CatalogueStatus::kForgotten:
      return "INDOUBT an earlier attempt of this request may have been applied; check NS.LIST or "
             "CLUSTER.MEMBERS";
    case CatalogueStatus::kUsedNumber:
      return absl::StrCat("ERR node ID ", members.add.value(),
                          " belonged to a removed member and cannot be reused; choose a new ID");
    case CatalogueStatus::kNoSuchMember:
      return absl::StrCat("ERR node ", members.remove.value(),
                          " is not a member; CLUSTER.MEMBERS lists the members");
    case CatalogueStatus::kLastMember:
      return absl::StrCat("ERR cannot remove node ", members.remove.value(),
                          ": it is the last member; add another member first");
  }
  UNREACHABLE("a status is in the list");
}

const char* NoSuchSpaceText(const NodeContext& node, const char* otherwise) {
  const Raft* const system = node.replica().group(kSystemGroup);
  return system != nullptr && system->replays()
             ? "LOADING this node is still loading the list of namespaces; retry shortly"
             : otherwise;
}

std::string NameOfSpace(const NodeContext& node, GroupId group) {
  return NameOfGroup(node.replica(), group);
}

std::string LimitsText(const NodeContext& node) {
  const KvLimits& limits = node.settings.engine.kv;
  std::string text =
      absl::StrCat("the limits are ", limits.max_key_bytes, " bytes per key, ",
                   limits.max_value_bytes, " bytes per value, and per command or transaction ",
                   limits.max_txn_operations, " keys and conditions, ", limits.max_txn_bytes,
                   " bytes sent, ", kTxnReplyFactor * limits.max_txn_bytes, " returned and ",
                   kTxnReadFactor * limits.max_txn_bytes, " of stored values touched");
  if (node.replica().cluster_version() >= kClusterVersion3) return text;
  return absl::StrCat(text, "; until every member is upgraded, strong transactions are limited to ",
                      limits.max_batch_operations, " writes and ", limits.max_batch_bytes,
                      " bytes");
}

std::string ErrorText(const NodeContext& node, const service::Result& result,
                      std::string_view request_id) {
  if (result.failure != service::Failure::kNone) return FailureText(node, result);
  if (result.is_done()) {
    if (const auto* const txn = std::get_if<TxnResult>(&result.body))
      return StatusText(node, txn->status);
    const auto* const reply = std::get_if<KvReply>(&result.body);
    return reply == nullptr ? "" : StatusText(node, reply->status);
  }
  const Outcome& outcome = result.outcome;
  const std::string in = " ns=" + NameOfSpace(node, result.group);
  const std::string named(request_id);
  if (outcome.kind == OutcomeKind::kUnknown) {
    return absl::StrCat(
        "INDOUBT", in, named.empty() ? "" : " reqid=", named,
        ": outcome unknown: the write may have been applied, or may still be applied",
        named.empty() ? "" : "; retry with the same REQID to apply it only once");
  }
  if (outcome.refusal == Refusal::kWrongEpoch && !named.empty() && outcome.standing &&
      outcome.standing->mode == Mode::kEventual) {
    return absl::StrCat("WRONGMODE", in,
                        ": not applied: an eventual namespace does not accept a new REQID; send "
                        "the write without REQID");
  }
  return RefusalText(node, result.group, outcome.refusal, outcome.standing);
}

std::string RefusalText(const NodeContext& node, GroupId group, Refusal refusal,
                        const std::optional<Standing>& standing) {
  const std::string in = " ns=" + NameOfSpace(node, group);
  switch (refusal) {
    case Refusal::kNoLeader:
      return absl::StrCat("CLUSTERDOWN NOQUORUM", in, NoLeaderText(node, group),
                          ": not applied: no leader is available; check that a majority of members "
                          "is up, or try another node");
    case Refusal::kTimeout:
      return absl::StrCat("TRYAGAIN TIMEOUT", in,
                          ": the request timed out and will not be applied; it is safe to retry");
    case Refusal::kBusy:
      return absl::StrCat(
          "BUSY", in, " retry_ms=100: not applied: too many requests are in flight; retry later");
    case Refusal::kNoSpace:
      return absl::StrCat("NOSPACE", in,
                          ": not applied: this node or the leader is low on disk space; try "
                          "another node, delete keys or free disk space");
    case Refusal::kTooBig:
      return absl::StrCat("TOOBIG", in, ": not applied: ", LimitsText(node));
    case Refusal::kNoSuchNamespace:
      return absl::StrCat("NONAMESPACE", in,
                          ": namespace does not exist; NS.LIST lists the namespaces");
    case Refusal::kMalformed:
      return absl::StrCat("ERR", in, ": not applied: the engine could not decode the request");
    case Refusal::kStopped:
      return absl::StrCat("STOPPED", in,
                          ": this node has stopped serving requests; try another node");
    case Refusal::kWrongMode:
      if (standing && standing->mode == Mode::kEventual) return EventualText(node, group);
      return absl::StrCat("WRONGMODE", in,
                          ": the command or one of its options is not supported in the namespace's "
                          "current mode; NS.INFO shows the mode");
    case Refusal::kLoading:
      return absl::StrCat(
          "LOADING", in,
          ": this node is still loading its data; retry shortly or try another node");
    case Refusal::kClockSkewed:
      return absl::StrCat("CLOCKSKEWED", in,
                          ": this node's clock is too far from cluster time; try another node and "
                          "check NTP on this one");
    case Refusal::kTooFew:
      return absl::StrCat("NOREPLICAS", in,
                          ": the namespace has fewer replicas than requested; lower W");
    case Refusal::kNoReplica:
      return absl::StrCat("NOREPLICA", in,
                          ": this node has no replica of the namespace; try another node");
    case Refusal::kBehind:
      return absl::StrCat("TRYAGAIN BEHIND", in,
                          ": this node did not catch up with the requested state in time; retry or "
                          "try another node");
    case Refusal::kWrongEpoch: {
      const std::string now =
          !standing ? std::string()
                    : absl::StrCat(" epoch=", standing->epoch, " mode=", NameOf(standing->mode));
      return absl::StrCat(
          "WRONGEPOCH", in, now,
          ": the namespace has switched modes; check its mode, then run NS.USE again or retry");
    }
    case Refusal::kSwitching:
      return absl::StrCat("TRYAGAIN SWITCHING", in, SwitchText(standing),
                          ": the namespace is switching modes; retry shortly");
    case Refusal::kOverQuota:
      return absl::StrCat("OVERQUOTA", in,
                          ": not applied: the write would exceed the namespace's quota; delete "
                          "keys or raise it with NS.QUOTA");
    case Refusal::kNone:
      break;
  }
  return absl::StrCat("ERR", in, ": not applied");
}

}  // namespace quorate
