#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "net/api/management.h"
#include "net/transport/tcp.h"

namespace quorate::api {
namespace {

// After a forced new cluster, the catalogue's members are outdated until the next change.
bool HasForcedMembers(const Replica& replica) {
  return replica.group(kSystemGroup)->configuration().ordered_at > replica.catalogue().members_at();
}

// By the system group, which a member joins first and leaves last.
MemberState StateOfMember(const Replica& replica, NodeId node) {
  const MemberMap& wanted = replica.catalogue().members();
  if (!HasForcedMembers(replica) && !wanted.empty() && !wanted.contains(node))
    return MemberState::kLeaving;
  const bool votes = Contains(replica.group(kSystemGroup)->configuration().incoming, node);
  return votes ? MemberState::kMember : MemberState::kJoining;
}

bool IsNameCharacter(unsigned char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_'; }

// RFC 1123, but with underscores, which container runtimes use.
bool IsHostName(std::string host) {
  constexpr std::size_t kMaxNameBytes = 253;
  constexpr std::size_t kMaxLabelBytes = 63;
  if (host.ends_with('.')) host.pop_back();
  const std::vector<std::string> labels = absl::StrSplit(host, '.');
  const auto is_label = [](const std::string& label) {
    return !label.empty() && label.size() <= kMaxLabelBytes &&
           std::all_of(label.begin(), label.end(), IsNameCharacter);
  };
  const bool is_mistyped_ipv4 = host.find_first_not_of("0123456789.") == std::string::npos;
  return host.size() <= kMaxNameBytes && !host.starts_with('-') && !is_mistyped_ipv4 &&
         std::all_of(labels.begin(), labels.end(), is_label);
}

// nullptr: a member could connect to it.
const char* WhyNotDiallable(Endpoint endpoint) {
  if (endpoint.port == 0) return "the port must be from 1 to 65535";
  // The zone of an IPv6 address names an interface, which this machine need not have.
  const std::size_t zone = endpoint.host.find('%');
  if (endpoint.host.find(':') < zone && zone < endpoint.host.size() - 1) endpoint.host.resize(zone);
  const std::optional<Address> numeric = NumericAddress(endpoint);
  if (!numeric)
    return IsHostName(endpoint.host) ? nullptr : "the host is neither a name nor an IP address";
  const std::string text = Render(*numeric);
  if (text.starts_with("0.0.0.0:") || text.starts_with("[::]:"))
    return "the host is a wildcard; give an address that the other members can reach";
  return nullptr;
}

}  // namespace

absl::StatusOr<std::string> ParsePeerAddress(std::string_view text) {
  const auto invalid = [text](const std::string& why) {
    const std::string shown(text.substr(0, Catalogue::kMaxPlaceBytes));
    return absl::InvalidArgumentError(
        absl::StrCat("\"", absl::CHexEscape(shown), "\" is not a valid HOST:PORT; ", why));
  };
  if (text.size() > Catalogue::kMaxPlaceBytes)
    return invalid(absl::StrCat("it is longer than ", Catalogue::kMaxPlaceBytes, " bytes"));
  if (!std::all_of(text.begin(), text.end(), absl::ascii_isgraph))
    return invalid("it contains a space, a control character or a character that is not ASCII");
  const absl::StatusOr<Endpoint> endpoint = ParseEndpoint(text);
  if (!endpoint.ok()) return endpoint.status();
  if (const char* const why = WhyNotDiallable(*endpoint)) return invalid(why);
  return Render(*endpoint);
}

Expected<Membership> ListMembers(const NodeContext& node) {
  const Replica& replica = node.replica();
  const Raft* const system = replica.group(kSystemGroup);
  if (system == nullptr || !system->configuration().IsValid())
    return Error(ErrorCode::kLoading,
                 "this node has not been added to the cluster yet; run CLUSTER.ADD on a member");
  if (replica.removal().is_removed() ||
      (StateOfMember(replica, replica.self()) == MemberState::kLeaving &&
       system->leader() == NodeId()))
    return Error(ErrorCode::kLeft,
                 "this node was removed from the cluster and has no leader; check "
                 "CLUSTER.MEMBERS on a member, then stop this node");
  NodeSet known = system->configuration().Members();
  for (const auto& wanted : replica.catalogue().members()) {
    if (!HasForcedMembers(replica)) Insert(known, wanted.first);
  }
  Membership membership;
  for (const NodeId id : known) {
    const auto address = node.members.find(id);
    membership.members.push_back({id, address == node.members.end() ? "?" : Render(address->second),
                                  StateOfMember(replica, id)});
  }
  for (const auto& [group, raft] : replica.groups()) {
    if (!replica.HasWantedMembers(raft)) membership.behind.push_back(group);
  }
  return membership;
}

Operation<GroupId> ChangeCatalogue(const CatalogueCommand& command) {
  return {service::ChangeCatalogue{command},
          [command](const NodeContext& node, const service::Result& result) -> Expected<GroupId> {
            Expected<CatalogueReply> reply = BodyOf<CatalogueReply>(node, result);
            if (!reply.ok()) return reply.error();
            if (const auto error = CatalogueError(reply->status, command)) return *error;
            return reply->number;
          }};
}

Expected<ClockReset> PlanClockReset(const NodeContext& node) {
  const Replica& replica = node.replica();
  const Now now = node.now;
  if (replica.cluster_version() < kClusterVersion2) {
    return GenericError(
        "CLUSTER.RESETCLOCK requires cluster version 2, and the cluster is at version 1; "
        "upgrade and start every member");
  }
  const std::optional<Duration> median = replica.clock().MedianError(now);
  if (!median)
    return Error(ErrorCode::kClusterDown,
                 "NOQUORUM: not applied: no majority has sent its clock lately");
  const Duration apart = replica.clock().OwnError(now) - *median;
  if (std::max(apart, Duration() - apart) > ClusterClock::kMaxSkew) {
    return Error(ErrorCode::kClockSkewed,
                 absl::StrCat("not applied: this node's wall clock differs from the majority's by ",
                              apart.ns / 1'000'000, " ms; correct the wall clocks first"));
  }
  const SetCalendar calendar = replica.CalendarFromWallClock(now);
  return ClockReset{calendar, replica.catalogue().calendar().offset_ms - calendar.offset_ms};
}

std::optional<Error> TransferLeader(NodeContext& node, GroupId group, NodeId target) {
  const Raft* const raft = node.replica().group(group);
  if (raft == nullptr || raft->leader() == NodeId()) {
    return Error(ErrorCode::kTryAgain,
                 absl::StrCat("ns=", NameOfSpace(node, group),
                              ": the namespace has no leader; retry after the election"));
  }
  if (target == NodeId() && !raft->leads()) target = node.replica().self();
  if (Contains(node.replica().UnavailableMembers(node.now.mono), target)) {
    return GenericError(absl::StrCat("node ", target.value(),
                                     " is unreachable or its disk is stalled; choose another"));
  }
  node.inputs.emplace_back(TransferLeadership{group, target});
  return std::nullopt;
}

std::vector<GroupStatus> ListGroups(const NodeContext& node) {
  std::vector<GroupStatus> groups;
  for (const auto& [group, raft] : node.replica().groups()) {
    groups.push_back({NameOfSpace(node, group), raft.leader(), raft.term(), raft.commit(),
                      raft.applied(), HealthOf(node.replica(), raft)});
  }
  return groups;
}

std::vector<const char*> ListActiveAlarms(const NodeContext& node) {
  std::vector<const char*> names;
  for (const Alarm& alarm : node.alarms()) {
    if (alarm.is_active) names.push_back(alarm.name);
  }
  return names;
}

}  // namespace quorate::api
