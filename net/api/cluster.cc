#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "net/api/management.h"
#include "net/transport/address.h"

namespace quorate::api {
namespace {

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
    const std::string shown(text.substr(0, kMaxPlaceBytes));
    return absl::InvalidArgumentError(
        absl::StrCat("\"", absl::CHexEscape(shown), "\" is not a valid HOST:PORT; ", why));
  };
  if (text.size() > kMaxPlaceBytes)
    return invalid(absl::StrCat("it is longer than ", kMaxPlaceBytes, " bytes"));
  if (!std::all_of(text.begin(), text.end(), absl::ascii_isgraph))
    return invalid("it contains a space, a control character or a character that is not ASCII");
  const absl::StatusOr<Endpoint> endpoint = ParseEndpoint(text);
  if (!endpoint.ok()) return endpoint.status();
  if (const char* const why = WhyNotDiallable(*endpoint)) return invalid(why);
  return Render(*endpoint);
}

std::expected<MembershipStatus, Error> ListMembers(const NodeContext& node) {
  std::optional<MembershipStatus> membership = node.view.Membership();
  if (!membership)
    return std::unexpected(
        Error(ErrorCode::kLoading,
              "this node has not been added to the cluster yet; run CLUSTER.ADD on a member"));
  if (membership->is_removed)
    return std::unexpected(Error(ErrorCode::kLeft,
                                 "this node was removed from the cluster and has no leader; check "
                                 "CLUSTER.MEMBERS on a member, then stop this node"));
  return *std::move(membership);
}

std::string PeerAddressOf(const NodeContext& node, NodeId member) {
  const auto address = node.members.find(member);
  return address == node.members.end() ? "?" : Render(address->second);
}

Operation<GroupId> ChangeCatalogue(const CatalogueCommand& command) {
  return {service::ChangeCatalogue{command},
          [command](const NodeContext& node,
                    const service::Result& result) -> std::expected<GroupId, Error> {
            std::expected<CatalogueReply, Error> reply = BodyOf<CatalogueReply>(node, result);
            if (!reply) return std::unexpected(reply.error());
            if (const auto error = CatalogueError(reply->status, command))
              return std::unexpected(*error);
            return reply->number;
          }};
}

std::expected<ClockReset, Error> PlanClockReset(const NodeContext& node, ClockResetKind kind) {
  std::optional<ClockReset> reset = node.view.PlanClockReset();
  if (!reset)
    return std::unexpected(Error(ErrorCode::kClusterDown,
                                 "NOQUORUM: not applied: no majority has sent its clock lately"));
  if (reset->is_skewed) {
    return std::unexpected(
        Error(ErrorCode::kClockSkewed,
              absl::StrCat("not applied: this node's wall clock differs from the majority's by ",
                           reset->skew.ns / 1'000'000, " ms; correct the wall clocks first")));
  }
  if (kind == ClockResetKind::kPassTimestamps) return *reset;
  constexpr std::int64_t kUsualLeadMs = 1000;
  const std::uint64_t now_ms = node.view.clock().now_ms;
  const auto lead_ms = static_cast<std::int64_t>(reset->calendar.floor_ms - now_ms);
  if (lead_ms > kUsualLeadMs) {
    return std::unexpected(
        Error(ErrorCode::kClockSkewed,
              absl::StrCat("not applied: this node has eventual writes ", lead_ms,
                           " ms in the future; switch their namespace to strong and back (see "
                           "the alarm future_timestamps), or add FORCE to expire keys and locks "
                           "of all namespaces that much early")));
  }
  reset->calendar = {.offset_ms = reset->calendar.offset_ms - lead_ms, .floor_ms = now_ms};
  reset->correction_ms += lead_ms;
  return *reset;
}

std::optional<Error> TransferLeader(NodeContext& node, GroupId group, NodeId target) {
  const std::optional<GroupStatus> raft = node.view.StatusOf(group);
  if (!raft || raft->leader == NodeId()) {
    return Error(ErrorCode::kTryAgain,
                 absl::StrCat("ns=", NameOfSpace(node, group),
                              ": the namespace has no leader; retry after the election"));
  }
  if (target == NodeId() && !raft->leads) target = node.view.self();
  if (Contains(node.view.UnavailableMembers(), target)) {
    return GenericError(absl::StrCat("node ", target.value(),
                                     " is unreachable or its disk is stalled; choose another"));
  }
  node.transfers.push_back({group, target});
  return std::nullopt;
}

std::vector<const char*> ListActiveAlarms(const NodeContext& node) {
  std::vector<const char*> names;
  for (const Alarm& alarm : node.alarms()) {
    if (alarm.is_active) names.push_back(alarm.name);
  }
  return names;
}

}  // namespace quorate::api
