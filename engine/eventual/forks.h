// engine/eventual/forks.h — the origin logs of an era that differ between this node and a peer.
//
// Model: a log *forks* if its writer reuses sequence numbers. That takes a machine that is resumed with its memory, or an old
//   disk before release 0.6.0. Nothing repairs a fork: the writer's node stops, and the others raise an alarm. Meanwhile they
//   keep the log, compare no rows, and complete no switch.
// Source: docs/internals/adr/0020-one-log-per-boot.md.
#pragma once
#include <set>
#include <utility>

#include "engine/eventual/era_context.h"
#include "engine/eventual/origin_log.h"

namespace quorate {

class Forks {
 public:
  // Forgets the forks of former members.
  void SetPeers(const NodeSet& peers);
  void Add(EraContext& context, NodeId peer, WriterId writer);
  // Adds or removes a fork, if the end of the peer's log tells.
  void Compare(EraContext& context, NodeId peer, const OriginTip& tip, const OriginLog& log);

  bool empty() const { return forks_.empty(); }
  bool Has(WriterId writer) const;
  bool HasPeer(NodeId peer) const;
  bool Has(NodeId peer, WriterId writer) const { return forks_.contains({peer, writer}); }
  friend bool operator==(const Forks&, const Forks&) = default;

 private:
  std::set<std::pair<NodeId, WriterId>> forks_;
};

}  // namespace quorate
