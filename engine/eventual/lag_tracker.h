// engine/eventual/lag_tracker.h — which entries each member of an era lacks, and when the oldest of them was written.
//
// Model: a node knows when the entries were written that it has appended since its boot, and what the members hold that it has
//   heard since. Peers relay the rest (`MemberProgress`). A timestamp that nobody knows is replaced by a later one, because an
//   earlier one may precede a long idle time.
// Invariants: it serves reports only. No decision about a log may rest on a relayed claim.
// Source: docs/internals/eventual.md.
#pragma once
#include <map>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "engine/eventual/message.h"
#include "engine/eventual/timeline.h"

namespace quorate {

class LagTracker {
 public:
  // The origin's log begins at this place, after a boot or a seal.
  void Reset(WriterId origin, const OriginPlace& last);
  void OnAppended(WriterId origin, OriginSeq first, std::span<const OriginEntry> entries,
                  std::size_t coarsen_every);
  void OnHave(NodeId from, const EraHave& message);
  // The log was deleted.
  void Forget(WriterId origin);
  // Forgets what peers have said of the logs that are sealed in this vector.
  void OnSealed(const VersionVector& known);

  bool HasHeard(NodeId member) const { return heard_.contains(member); }
  // `reported`: what the member itself has told this node. nullopt: nothing is known of the member.
  std::optional<OriginSeq> Held(NodeId member, OriginAt reported) const;
  // When the first entry after `held` was written. nullopt: unknown.
  std::optional<Stamp> OldestMissing(NodeId member, WriterId origin,
                                     std::optional<OriginSeq> held) const;

  friend bool operator==(const LagTracker&, const LagTracker&) = default;

 private:
  struct Origin {
    OriginPlace start;
    Timeline appended = {};
    OriginPlace tip = {};  // the first one that a peer has reported beyond the log
    friend bool operator==(const Origin&, const Origin&) = default;
  };
  struct Relayed {
    OriginSeq held;
    Stamp oldest_missing;
    OriginSeq upto;  // what the sender held; the timestamp says nothing about later entries
    friend bool operator==(const Relayed&, const Relayed&) = default;
  };

  std::map<WriterId, Origin> origins_;
  std::set<NodeId> heard_;
  std::map<std::pair<NodeId, WriterId>, Relayed> relayed_;
};

}  // namespace quorate
