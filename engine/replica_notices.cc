// What a node tells every peer once a second, and acts on: cluster time (cluster_clock.h) and the cluster version
// that it supports (version.h).
#include <algorithm>

#include "engine/replica.h"

namespace quorate {

void Replica::SendNotices(StepContext& context, const PeerLink& link) {
  // Until the catalogue is replayed, neither the calendar offset nor the version is known.
  if (link.session == LinkSession() || groups_.at(kSystemGroup).replays()) return;
  const auto send = [&](Message message) {
    context.out.Emit(Send{.to = link.node,
                          .session = link.session,
                          .after = boot_write_,
                          .message = {kEveryGroup, std::move(message)}});
  };
  send(clock_.NoticeAt(context.now));
  if (cluster_version() < options_.max_cluster_version)
    send(VersionNotice{options_.max_cluster_version});
}

// ---- cluster time ----------------------------------------------------------------------------------------------

void Replica::OnClockNotice(StepContext& context, NodeId from, const ClockNotice& notice) {
  if (clock_.verified() && !notice.agreed)
    SendNotices(context, {from, peers_.BootOf(from), peers_.SessionOf(from)});
  clock_.Observe(from, notice, context.now);
}

void Replica::FollowCalendar(MonoTime now) {
  clock_.SetCalendarOffset(Milliseconds(catalogue_.calendar().offset_ms), now);
  clock_.RaiseFloor(catalogue_.calendar().floor_ms, now);
}

void Replica::UpdateClock(StepContext& context) {
  const Raft& system = groups_.at(kSystemGroup);
  if (context.now.mono < clock_.NextWakeup() || system.replays()) return;
  if (!clock_.Update(system.configuration().Members(), context.now)) return;
  for (const PeerLink& link : peers_.links()) SendNotices(context, link);
  // A node that restarts alone counts the TTLs of eventual keys on from its floor.
  for (const auto& one : expiries_.next()) {
    if (era(one.first) != nullptr) RefreshTimeFloor(context);
  }
  if (acts_as_verified_) return;
  acts_as_verified_ = clock_.verified();
  if (acts_as_verified_) {
    expiry_wakeup_ = context.now.mono;
    ExpireRows(context);
    for (const auto& one : expiries_.next()) Touch(one.first);
  }
  Forwarding::Context forwarding = ForwardingAt(context);
  forwarding_.OnClockChanged(forwarding);
}

// A floor on the disk shows that the cluster is at version 2, even before the catalogue is replayed.
bool Replica::WritesTimeFloor() const {
  return cluster_version() >= kClusterVersion2 || time_floor_.time_ms() != 0;
}

void Replica::RefreshTimeFloor(StepContext& context) {
  if (clock_.verified() && WritesTimeFloor()) time_floor_.Refresh(context);
}

SetCalendar Replica::CalendarFromWallClock(Now now) const {
  std::uint64_t time_ms = MillisOf(clock_.DateAt(now));
  for (const auto& [key, slot] : eras_)
    time_ms = std::max(time_ms, MillisOf(slot.era.clock().last()));
  return {.offset_ms = static_cast<std::int64_t>(time_ms - MillisOf(now.wall)),
          .floor_ms = time_ms};
}

// ---- the cluster version ---------------------------------------------------------------------------------------

ClusterVersion Replica::VersionSupportedBy(NodeId node) const {
  const ClusterVersion announced = node == identity_.node
                                       ? options_.max_cluster_version
                                       : peer_versions_.SupportedBy(node, peers_);
  return std::max(announced, cluster_version());
}

// Members that are being added or removed count, too. So do those of an entry that is not applied yet.
void Replica::RaiseClusterVersion(StepContext& context) {
  ClusterVersion version = options_.max_cluster_version;
  if (version <= cluster_version()) return;
  Raft& system = groups_.at(kSystemGroup);
  if (!system.leads() || system.applied() < system.log().last().index || space_ == Space::kLow)
    return;
  const auto limit_by = [&](NodeId node) { version = std::min(version, VersionSupportedBy(node)); };
  // A node that was forced into a new cluster still has the members of the old one in its catalogue.
  if (system.configuration().ordered_at <= catalogue_.members_at()) {
    for (const auto& member : catalogue_.members()) limit_by(member.first);
  }
  for (const NodeId node : system.configuration().Members()) limit_by(node);
  if (version <= cluster_version()) return;
  SOMETIMES(system.log().last().index > Index(1), "version.raised_late");
  system.ProposeOwn(context, EntryKind::kClusterVersion, Payload(EncodeClusterVersion(version)));
}

}  // namespace quorate
