// engine/api/node_view.h — what protocols can read of their node without a request. engine/service/host_view.h implements it.
//
// Model: each query returns a value, as of the current event-loop iteration. It is this node's view, and may be stale.
// Threads: one.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>
#include "engine/api/status.h"
#include "engine/eventual/token.h"
#include "engine/inspection.h"
#include "engine/map_port.h"
#include "engine/rows/evaluation.h"
#include "engine/version.h"

namespace quorate {

class NodeView {
 public:
  virtual ~NodeView() = default;

  // ---- the node
  virtual NodeId self() const = 0;
  virtual BootNumber boot() const = 0;
  // Cluster time, for new transactions.
  virtual TxnClock clock() const = 0;
  // The cluster time by which reads hide expired keys.
  virtual TxnClock read_clock() const = 0;
  // Every alarm, active or not.
  virtual std::vector<Alarm> Alarms(const ProcessFacts& process) const = 0;
  // nullptr: it is ready.
  virtual const char* WhyNodeNotReady() const = 0;

  // ---- the cluster
  virtual std::uint64_t cluster_name_digest() const = 0;
  virtual ClusterVersion cluster_version() const = 0;
  virtual bool IsLinkedWith(NodeId peer) const = 0;
  // The members that this node does not hear, or whose disk is stalled.
  virtual NodeSet UnavailableMembers() const = 0;
  // nullopt: this node has not been added to the cluster yet.
  virtual std::optional<MembershipStatus> Membership() const = 0;
  // nullopt: no majority has sent its clock recently.
  virtual std::optional<ClockReset> PlanClockReset() const = 0;

  // ---- the catalogue
  // In the order of their IDs.
  virtual std::vector<NamespaceName> Namespaces() const = 0;
  virtual std::optional<GroupId> FindNamespace(std::string_view name) const = 0;
  // The ID, if the catalogue does not have the namespace.
  virtual std::string NameOf(GroupId group) const = 0;
  // nullopt: the catalogue does not have the namespace.
  virtual std::optional<Mode> ModeOf(GroupId group) const = 0;
  virtual bool IsDropped(GroupId group) const = 0;
  virtual bool IsRestoring(GroupId group) const = 0;
  virtual bool HasLwwHashes(GroupId group) const = 0;

  // ---- replication. nullopt: this node has no such group.
  virtual std::vector<GroupId> Groups() const = 0;
  virtual std::optional<GroupStatus> StatusOf(GroupId group) const = 0;
  virtual std::optional<GroupDetails> DetailsOf(GroupId group) const = 0;
  // Also nullopt unless the namespace is eventual.
  virtual std::optional<EraFigures> FiguresOf(GroupId group) const = 0;
  // Also nullopt unless this node leads the group.
  virtual std::optional<SwitchOutlook> OutlookOf(GroupId group) const = 0;
  virtual LateSummary LateOf(GroupId group) const = 0;
  virtual Route RouteOf(GroupId group) const = 0;
  // nullptr: this node's replica is ready.
  virtual const char* WhyNotReady(GroupId group) const = 0;
  // The same for clients that use only eventual namespaces.
  virtual const char* WhyNotReadyForEventual(GroupId group) const = 0;

  // ---- the applied state. nullopt: this node has none; the other functions require that it has one.
  virtual std::optional<StateSummary> StateOf(GroupId group) const = 0;
  // Whether the state includes all eventual writes that the token names.
  virtual bool Includes(GroupId group, const Token& token) const = 0;
  virtual absl::StatusOr<MapPage> Scan(GroupId group, Table table, std::string_view from,
                                       MapLimit limit) const = 0;
  // The stored rows as they are now, for long reads on any thread.
  virtual absl::StatusOr<std::unique_ptr<MapReader>> Pin(GroupId group) const = 0;
};

}  // namespace quorate
