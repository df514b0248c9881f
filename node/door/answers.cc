#include "node/door/answers.h"

#include <algorithm>
#include <utility>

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

const char* TextOf(CatalogueStatus status) {
  switch (status) {
    case CatalogueStatus::kCreated:
    case CatalogueStatus::kExists:
    case CatalogueStatus::kDropped:
    case CatalogueStatus::kMembersChanged:
      return nullptr;
    case CatalogueStatus::kNotFound:
      return "NONAMESPACE there is no such namespace: NS.LIST has them";
    case CatalogueStatus::kBadName:
      return "ERR a namespace's name has 1 to 64 of a-z, 0-9, \".\", \"_\" and \"-\", a letter "
             "first";
    case CatalogueStatus::kOtherMode:
      return "ERR it is there already, in the other mode: NS.MODE switches it";
    case CatalogueStatus::kNotSupported:
      return "ERR the default namespace stays";
    case CatalogueStatus::kLimit:
      static_assert(Catalogue::kMaxNamespaces == 1000);
      return "ERR there are 1000 namespaces, as many as there may be";
    case CatalogueStatus::kMalformed:
      return "ERR that makes no sense";
    case CatalogueStatus::kForgotten:
      return "INDOUBT an earlier copy of this request may have been applied: see NS.LIST, or "
             "CLUSTER.MEMBERS";
    case CatalogueStatus::kUsedNumber:
      return "ERR that number was a member's, and stands for a disk that is gone: take one that "
             "nobody ever had";
    case CatalogueStatus::kNoSuchMember:
      return "ERR there is no such member: CLUSTER.MEMBERS has them";
    case CatalogueStatus::kLastMember:
      return "ERR somebody has to stay";
  }
  UNREACHABLE("a status is in the list");
}

}  // namespace

const char* NoSuchSpaceText(const Services& services, const char* otherwise) {
  const Raft* const system = services.host().replica().group(kSystemGroup);
  return system != nullptr && system->replays()
             ? "LOADING this node is still reading which namespaces there are"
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
  return absl::StrCat("a key has at most ", limits.max_key_bytes, " bytes, a value ",
                      limits.max_value_bytes, ", a transaction ", limits.max_batch_operations,
                      " writes and ", limits.max_batch_bytes, " bytes");
}

std::string RefusalText(const Services& services, GroupId group, const Outcome& outcome,
                        std::string_view request) {
  const std::string in = " ns=" + NameOfSpace(services, group);
  if (outcome.kind == OutcomeKind::kUnknown) {
    const std::string named(request);
    return absl::StrCat("INDOUBT", in, named.empty() ? "" : " reqid=", named,
                        ": it may have been applied, or may still be",
                        named.empty() ? "" : "; again with the same REQID it is applied once");
  }
  switch (outcome.refusal) {
    case Refusal::kNoLeader:
      return absl::StrCat("CLUSTERDOWN NOQUORUM", in, NoLeaderText(services, group),
                          ": no leader, and no majority that could elect one");
    case Refusal::kTimeout:
      return absl::StrCat("TRYAGAIN TIMEOUT", in, ": not applied in time, and will not be");
    case Refusal::kBusy:
      return absl::StrCat("BUSY", in, " retry_ms=100: too much is under way");
    case Refusal::kNoSpace:
      return absl::StrCat("NOSPACE", in,
                          ": not applied: the disk is full, here or where it is led; ask another "
                          "node, or make room");
    case Refusal::kTooBig:
      return absl::StrCat("TOOBIG", in, ": not applied: ", LimitsText(services));
    case Refusal::kNoSuchNamespace:
      return absl::StrCat("NONAMESPACE", in, ": there is none");
    case Refusal::kMalformed:
      return absl::StrCat("ERR", in, ": the engine could not read the request");
    case Refusal::kStopped:
      return absl::StrCat("STOPPED", in, ": this node has stopped serving; ask another one");
    case Refusal::kWrongMode:
      return absl::StrCat("WRONGMODE", in, ": this command has no meaning in the namespace's mode");
    case Refusal::kLoading:
      return absl::StrCat("LOADING", in, ": this node is still reading what it holds");
    case Refusal::kClockSkewed:
      return absl::StrCat("CLOCKSKEWED", in,
                          ": this node's clock is too far from the others'; ask another one");
    case Refusal::kTooFew:
      return absl::StrCat("NOREPLICAS", in, ": the namespace has not so many replicas");
    case Refusal::kNoReplica:
      return absl::StrCat("NOREPLICA", in, ": this node holds nothing of it; ask another one");
    case Refusal::kBehind:
      return absl::StrCat("TRYAGAIN BEHIND", in,
                          ": what the token has seen did not come to this node in time");
    case Refusal::kWrongEpoch: {
      if (!request.empty() && outcome.standing && outcome.standing->mode == Mode::kEventual)
        return absl::StrCat(
            "WRONGMODE", in,
            ": not applied: an eventual namespace takes no new REQID; send the write without");
      const std::string now = !outcome.standing
                                  ? std::string()
                                  : absl::StrCat(" epoch=", outcome.standing->epoch,
                                                 " mode=", NameOf(outcome.standing->mode));
      return absl::StrCat("WRONGEPOCH", in, now, ": the namespace has switched its mode");
    }
    case Refusal::kSwitching:
      return absl::StrCat("TRYAGAIN SWITCHING", in, SwitchText(outcome),
                          ": the namespace is switching its mode");
    case Refusal::kOverQuota:
      return absl::StrCat("OVERQUOTA", in, ": the namespace may not grow so far");
    case Refusal::kNone:
      break;
  }
  return absl::StrCat("ERR", in, ": not applied");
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
      return "ERR not applied: the engine could not read the command";
    case ReplyStatus::kSessionUnknown:
      return "SESSIONLOST this REQID is too old to be known: not applied now, but an earlier copy "
             "may have been; read, then decide";
    case ReplyStatus::kWrongEpoch:
      return "WRONGEPOCH not applied: the namespace has switched its mode";
    case ReplyStatus::kOverQuota:
      return "OVERQUOTA not applied: the namespace may not grow so far";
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
  services.Ask(call, std::move(request),
               [&services, then = std::move(then)](const Call& back, const Outcome& outcome) {
                 if (outcome.kind != OutcomeKind::kDone)
                   return back.Error(RefusalText(services, kSystemGroup, outcome));
                 const CatalogueReply reply = DecodeCatalogueReply(outcome.result.bytes()).value();
                 if (const char* const text = TextOf(reply.status)) return back.Error(text);
                 // The answer is the leader's, and what the client says next is looked up here.
                 const auto is_here = [&services, at = outcome.serial] {
                   return services.host().replica().group(kSystemGroup)->applied() >= at;
                 };
                 services.Await({.call = back,
                                 .until = services.now().mono +
                                          services.settings().engine.election_timeout_max,
                                 .holds = is_here,
                                 .reply = [then, reply](const Call& last) { then(last, reply); }});
               });
}

}  // namespace quorate
