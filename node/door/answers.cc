#include "node/door/answers.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/str_cat.h"
#include "node/door/waits.h"

namespace quorate {
namespace {

// Who has no leader wants to know whether that will pass.
std::string NoLeaderText(const Services& services, GroupId group) {
  const Replica& replica = services.host().replica();
  const Raft* const raft = replica.group(group);
  if (raft == nullptr) return "";
  const Duration leaderless = services.now().mono - raft->leader_changed_at();
  return absl::StrCat(" voters=", replica.VotersInReach(*raft, services.now().mono), "/",
                      raft->configuration().incoming.size(),
                      " leaderless_ms=", std::max<std::int64_t>(leaderless.ns / 1'000'000, 0));
}

// Nobody has to wait for a switch in the other direction.
std::string SwitchText(const Outcome& outcome) {
  return outcome.standing ? absl::StrCat(" from=eventual to=strong epoch=", outcome.standing->epoch)
                          : " from=eventual to=strong";
}

// Empty if the command succeeded.
std::string TextOf(CatalogueStatus status, const CatalogueCommand& command) {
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

}  // namespace

const char* NoSuchSpaceText(const Services& services, const char* otherwise) {
  const Raft* const system = services.host().replica().group(kSystemGroup);
  return system != nullptr && system->replays()
             ? "LOADING this node is still loading the list of namespaces; retry shortly"
             : otherwise;
}

std::string NameOfSpace(const Services& services, GroupId group) {
  if (group == kSystemGroup) return "(catalogue)";
  const auto& known = services.host().replica().catalogue().namespaces();
  const auto at = known.find(group);
  return at == known.end() ? std::to_string(group.value()) : at->second.name;
}

std::string LimitsText(const Services& services) {
  const KvLimits& limits = services.settings().engine.kv;
  return absl::StrCat("the limits are ", limits.max_key_bytes, " bytes per key, ",
                      limits.max_value_bytes, " bytes per value, and ", limits.max_batch_operations,
                      " writes and ", limits.max_batch_bytes, " bytes per transaction");
}

std::string RefusalText(const Services& services, GroupId group, const Outcome& outcome,
                        std::string_view request) {
  const std::string in = " ns=" + NameOfSpace(services, group);
  if (outcome.kind == OutcomeKind::kUnknown) {
    const std::string named(request);
    return absl::StrCat(
        "INDOUBT", in, named.empty() ? "" : " reqid=", named,
        ": outcome unknown: the write may have been applied, or may still be applied",
        named.empty() ? "" : "; retry with the same REQID to apply it only once");
  }
  switch (outcome.refusal) {
    case Refusal::kNoLeader:
      return absl::StrCat("CLUSTERDOWN NOQUORUM", in, NoLeaderText(services, group),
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
                          "another node or free disk space");
    case Refusal::kTooBig:
      return absl::StrCat("TOOBIG", in, ": not applied: ", LimitsText(services));
    case Refusal::kNoSuchNamespace:
      return absl::StrCat("NONAMESPACE", in,
                          ": namespace does not exist; NS.LIST lists the namespaces");
    case Refusal::kMalformed:
      return absl::StrCat("ERR", in, ": not applied: the engine could not decode the request");
    case Refusal::kStopped:
      return absl::StrCat("STOPPED", in,
                          ": this node has stopped serving requests; try another node");
    case Refusal::kWrongMode:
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
      if (!request.empty() && outcome.standing && outcome.standing->mode == Mode::kEventual)
        return absl::StrCat("WRONGMODE", in,
                            ": not applied: an eventual namespace does not accept a new REQID; "
                            "send the write without REQID");
      const std::string now = !outcome.standing
                                  ? std::string()
                                  : absl::StrCat(" epoch=", outcome.standing->epoch,
                                                 " mode=", NameOf(outcome.standing->mode));
      return absl::StrCat(
          "WRONGEPOCH", in, now,
          ": the namespace has switched modes; check its mode, then run NS.USE again or retry");
    }
    case Refusal::kSwitching:
      return absl::StrCat("TRYAGAIN SWITCHING", in, SwitchText(outcome),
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

bool RefuseDuringRepair(const Services& services, const Call& call, GroupId group) {
  const Raft* const raft = services.host().replica().group(group);
  if (raft == nullptr || raft->state_fault() == StateFault::kNone) return false;
  call.Error(RefusalText(services, group,
                         {.kind = OutcomeKind::kNotApplied,
                          .refusal = Refusal::kLoading,
                          .serial = {},
                          .result = {}}));
  return true;
}

std::string FailureText(const Services& services, ReplyStatus status) {
  switch (status) {
    case ReplyStatus::kOk:
    case ReplyStatus::kNotFound:
    case ReplyStatus::kConditionFailed:
    case ReplyStatus::kNotANumber:
      return "";
    case ReplyStatus::kTooBig:
      return "TOOBIG not applied: " + LimitsText(services);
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

void AskRows(Services& services, const Call& call, RequestKind kind, std::string payload,
             OnReply then) {
  ClientRequest request = RequestOf(call, kind, std::move(payload));
  const GroupId group = request.group;
  services.Ask(
      call, std::move(request),
      [&services, group, then = std::move(then)](const Call& back, const Outcome& outcome) {
        if (outcome.kind != OutcomeKind::kDone)
          return back.Error(RefusalText(services, group, outcome));
        const absl::StatusOr<KvReply> reply = DecodeReply(outcome.result.bytes());
        REQUIRE(reply.ok());  // it was written by this node, or came with a checksum
        const std::string failure = FailureText(services, reply->status);
        if (!failure.empty()) return back.Error(failure);
        then(back, *reply);
      });
}

void AskCatalogue(Services& services, const Call& call, const CatalogueCommand& command,
                  OnCatalogueReply then) {
  ClientRequest request;
  request.group = kSystemGroup;
  request.kind = RequestKind::kCatalogue;
  request.payload = Payload(EncodeCatalogueCommand(command));
  services.Ask(
      call, std::move(request),
      [&services, command, then = std::move(then)](const Call& back, const Outcome& outcome) {
        if (outcome.kind != OutcomeKind::kDone)
          return back.Error(RefusalText(services, kSystemGroup, outcome));
        const CatalogueReply reply = DecodeCatalogueReply(outcome.result.bytes()).value();
        const std::string error = TextOf(reply.status, command);
        if (!error.empty()) return back.Error(error);
        // The answer is the leader's, and what the client says next is looked up here.
        const auto is_here = [&services, at = outcome.serial] {
          return services.host().replica().group(kSystemGroup)->applied() >= at;
        };
        services.Await(
            {.call = back,
             .until = services.now().mono + services.settings().engine.election_timeout_max,
             .holds = is_here,
             .reply = [then, reply](const Call& last) { then(last, reply); }});
      });
}

}  // namespace quorate
