// engine/replica/removal.h — tells a removed node that it is no member, and stops it from serving.
//
// Model: no leader replicates to a removed node, so it may never learn of its removal from a log. Any member that hears from
//   it replies with a notice instead. The node then refuses every request, also after a restart, and reports the eventual
//   and late writes that only it holds.
// Invariants: a notice is sent only once the removal cannot be cancelled.
// Source: docs/operate/members.md.
#pragma once
#include <cstdint>

#include <map>
#include "engine/replica/era_table.h"

namespace quorate {

class Removal {
 public:
  explicit Removal(const Recovered& recovered) : is_removed_(recovered.is_removed) {}

  // Whether the node was removed, and that cannot be cancelled.
  static bool IsFinal(const ReplicaContext& context, NodeId node);
  // Sends the peer a notice if it was removed.
  static void NotifyIfRemoved(ReplicaContext& context, const EraTable& eras, NodeId peer);
  // Returns whether this node did not know of its removal before.
  bool OnNotice(ReplicaContext& context, const EraTable& eras, const RemovalNotice& notice);

  const bool& is_removed() const { return is_removed_; }
  // By namespace: how many of this node's writes the member that sent the last notice lacks. Empty until a notice has
  // come in this boot.
  const std::map<GroupId, std::uint64_t>& unreplicated() const { return unreplicated_; }

 private:
  bool is_removed_;
  std::map<GroupId, std::uint64_t> unreplicated_;
};

}  // namespace quorate
