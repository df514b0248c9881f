// net/api/management.h — the operations that manage namespaces and the cluster, for every protocol.
//
// Model: arguments and results are typed. What this node can answer by itself is returned at once. Anything else is an
//   `Operation`: the adapter submits its request to the service, and passes the result to `finish`. The adapter has checked
//   the user's permission.
#pragma once
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "engine/history/request.h"
#include "net/api/audit.h"
#include "net/api/errors.h"

namespace quorate::api {

template <class T>
std::expected<T, Error> BodyOf(const NodeContext& node, const service::Result& result) {
  if (const std::optional<Error> error = ResultError(node, result)) return std::unexpected(*error);
  return std::get<T>(result.body);
}

template <class T>
struct Operation {
  service::Request request;
  std::function<std::expected<T, Error>(const NodeContext&, const service::Result&)> finish;
  std::optional<AuditedAction> action = {};  // only if `ActionOf` cannot describe the request

  // nullopt: it is not audited.
  std::optional<AuditedAction> Describe(const NodeContext& node) const {
    return action ? action : ActionOf(node, request);
  }
};

// ---- namespaces.cc
struct Namespace {
  GroupId id;
  std::string name;
  Mode mode = Mode::kStrong;
};
// In this node's catalogue. Every protocol resolves a name here. Errors: NONAMESPACE, LOADING.
std::expected<GroupId, Error> FindNamespace(const NodeContext& node, std::string_view name);
// The adapter then submits service::AwaitCatalogue once, and looks again.
inline bool IsUnknown(const std::expected<GroupId, Error>& found) {
  return !found && found.error().code == ErrorCode::kNoNamespace;
}
// Requires: this node's catalogue has it.
Namespace NamespaceOf(const NodeContext& node, GroupId group);
std::vector<Namespace> ListNamespaces(const NodeContext& node);
Operation<Inspection> Inspect(GroupId group);
Operation<QuotaReply> SetQuota(GroupId group, Quota quota);
// This node's replica, unless it is being repaired.
std::expected<StateSummary, Error> FindReplica(const NodeContext& node, GroupId group);

// ---- history.cc
// This node's replica, once it is up to date.
Operation<StateSummary> ReadReplica(GroupId group);
// A lease that exists already is no error.
Operation<service::Result> WriteToHistory(GroupId group, std::span<const history::Step> request);
Operation<service::Result> SetHistory(const NodeContext& node, GroupId group,
                                      const history::Configure& retention);

// ---- cluster.cc
std::expected<MembershipStatus, Error> ListMembers(const NodeContext& node);
// "?" if it is not known.
std::string PeerAddressOf(const NodeContext& node, NodeId member);

// A new member's peer address, in the form that the catalogue stores. Names are not looked up.
// InvalidArgument: no member could ever connect to it.
absl::StatusOr<std::string> ParsePeerAddress(std::string_view text);

// Creates or drops a namespace, whose ID is the result, or changes the members. Creating succeeds if the namespace exists
// in this mode, and fails with EXISTS if it exists in the other.
Operation<GroupId> ChangeCatalogue(const CatalogueCommand& command);

enum class ClockResetKind : std::uint8_t {
  kKeepTtls,
  kPassTimestamps,  // cluster time jumps past this node's HLC timestamps
};
// The command that sets the calendar from this node's wall clock, if a majority's clocks agree with it.
std::expected<ClockReset, Error> PlanClockReset(const NodeContext& node, ClockResetKind kind);
// Starts a transfer. Without a target, it is to this node, or away from it if it is the leader.
std::optional<Error> TransferLeader(NodeContext& node, GroupId group, NodeId target);

std::vector<const char*> ListActiveAlarms(const NodeContext& node);

}  // namespace quorate::api
