// net/api/outages.h — mode switches, fallback and the late list, for every protocol.
//
// Model: as in management.h. A dry run changes nothing, and fails with the error that the operation would get now.
#pragma once
#include <cstdint>
#include <string>

#include "net/api/management.h"

namespace quorate::api {

enum class RunKind : std::uint8_t { kReal, kDry };

inline constexpr const char* kFallbackWarning =
    "only pinned connections are linearizable while fallback is allowed; pin with NS.USE NAME "
    "strong, or the user name USER@NAME~strong";

inline constexpr std::size_t kMaxAbsentees = 64;  // bounds the work of parsing a request

// Checks the options that do not depend on the namespace.
std::optional<Error> SwitchOptionsError(const service::SwitchNamespace& request);
Operation<SwitchReply> SwitchMode(const service::SwitchNamespace& request);
Operation<Inspection> CheckSwitch(const service::SwitchNamespace& request);
// What unreachable members mean for a switch to the other mode. It may be empty.
std::string SwitchAdvice(const Inspection& seen);
// The recently used commands that a switch to this mode would refuse. None if the namespace is in that mode.
RecentCommands::Refused RefusedAfterSwitch(const NodeContext& node, GroupId group, Mode mode);
// The same for an operator. It may be empty.
std::string SwitchWarning(const NodeContext& node, GroupId group, Mode mode);

// Whether eventual mode and fallback take writes of hashes and sets.
std::expected<Operation<GroupId>, Error> SetHashWrites(const NodeContext& node, SetLwwHashes set);

enum class FallbackAction : std::uint8_t { kAllow, kDeny, kStart };
struct FallbackOrder {
  GroupId group;
  FallbackAction action = FallbackAction::kDeny;
  std::optional<std::uint64_t> after_ms = {};
};
// The result is a warning for the operator.
std::expected<Operation<std::string>, Error> ChangeFallback(const FallbackOrder& order,
                                                            RunKind run);

// `listed`: `ConflictReport::late_listed` of the first page that the operator read. The result is the number of records.
Operation<std::uint64_t> ClearLateWrites(GroupId group, std::uint64_t listed, RunKind run);

// This node's view, with the leader's list of debtors if there is a leader.
LateSummary LateSummaryOf(const NodeContext& node, GroupId group, const Inspection& seen);

}  // namespace quorate::api
