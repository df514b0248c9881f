// engine/replica/membership_driver.h — brings each group's configuration to the members that the catalogue wants.
//
// Model: a group's leader makes one change per heartbeat. All progress is in the logs, so the next leader can continue.
//   * A new member is a learner first. Once all new members have caught up, one entry promotes them and removes others.
//   * A node joins the system group first and leaves it last, because that group lists the namespaces and members. So
//     each namespace's log records that it has followed the catalogue, even if its members stay the same.
//   * Voters change only once a majority of the wanted members has been heard after the request. One that failed just
//     before it still counts as in contact, and the change could not be taken back.
//   * A leader with an old catalogue never undoes a later change (`Configuration::ordered_at`).
// Eventual eras: a write may be on one replica only, so voters change one at a time. Each change waits until the
//   remaining members hold what any member held once all knew of the previous change. A leaving member loses its vote
//   first, which stops its writes. A member that was declared lost is waited for only while it is reachable and its disk works.
//   Voters that stay are waited for only briefly, because they keep their writes. It is then enough that a majority of
//   the present voters has reported, which covers every quorum write, and that a majority of the next ones holds the result.
// Late writes: a leaving member is excluded from fallback, and stays until it has settled its debts. Those of a member that was
//   removed as lost are cancelled.
// Source: docs/internals/raft.md.
#pragma once
#include <cstdint>
#include <map>
#include <optional>

#include "engine/api/status.h"
#include "engine/replica/era_table.h"
#include "engine/replica/pacer.h"

namespace quorate {

class MembershipDriver {
 public:
  // Whether the group has the members that the catalogue wants, or those of a later catalogue.
  static bool HasWantedMembers(const Catalogue& catalogue, const Raft& raft);

  // Returns whether the catalogue's members have changed since the last call.
  bool OnCatalogueChanged(const Catalogue& catalogue, MonoTime now);
  // Proposes the next change in the groups that this node leads, in at most `groups_at_once`. Once per heartbeat.
  void Drive(ReplicaContext& context, const EraTable& eras);
  void Forget(GroupId group) { handovers_.erase(group); }
  // Any node can tell. nullopt: all of its groups have the wanted members.
  std::optional<PendingChange> Pending(const ReplicaView& view, MonoTime now) const;

 private:
  // What members must hold before the configuration of `epoch` is changed.
  struct Handover {
    std::uint64_t epoch = 0;
    std::uint32_t era = 0;
    NodeSet needed = {};  // the joining and leaving members; one may be lost meanwhile
    MonoTime since = {};
    std::optional<VersionVector> upto =
        {};                // in an eventual era, once enough members have reported
    NodeSet sources = {};  // of `upto`
    Index commit = {};     // in a strong era
  };

  void DriveGroup(ReplicaContext& context, const EraTable& eras, Raft& raft);
  bool HasHeardWantedMajority(const ReplicaContext& context) const;
  void ChangeStrong(ReplicaContext& context, Raft& raft, ChangeConfiguration change);
  bool ReplicasAreReady(const ReplicaContext& context, const EraTable& eras, const Raft& raft,
                        const NodeSet& next_voters);

  std::map<GroupId, Handover> handovers_;  // of groups that this node leads
  Index members_at_;                       // the last `Catalogue::members_at` that was seen
  MonoTime seen_at_;
  Pacer<GroupId> changes_;
};

}  // namespace quorate
