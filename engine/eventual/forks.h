// engine/eventual/forks.h — the origin logs of an era that differ between this node and a peer.
//
// Model: a log forks when its origin returns with an old copy of its disk and reuses sequence numbers. Each side of a fork
//   finds it again every few seconds, so a fork that is not found any more is forgotten.
// Source: docs/internals/adr/0020-forked-origins.md.
#pragma once
#include <optional>
#include <utility>

#include <map>
#include "engine/eventual/message.h"

namespace quorate {

class Forks {
 public:
  struct Fork {
    MonoTime found_at;
    std::optional<OriginTip> peers_tip;  // nullopt: the peer has not sent one since
    bool is_beyond_repair = false;
    OriginSeq common;  // both branches have the entries up to here, of which some are unreadable
    friend bool operator==(const Fork&, const Fork&) = default;
  };
  using Table = std::map<std::pair<NodeId, OriginId>, Fork>;

  // How a peer's log that ends at `tip` relates to this node's.
  enum class Relation : std::uint8_t { kSame, kForked, kUnknown };
  static Relation Compare(const OriginLog& log, const OriginPlace& tip);

  // Returns whether it is new.
  bool Add(NodeId peer, OriginId origin, MonoTime now);
  void SetTip(NodeId peer, const OriginTip& tip);
  void SetBeyondRepair(NodeId peer, OriginId origin);
  void SetCommon(NodeId peer, OriginId origin, OriginSeq upto);
  void Remove(NodeId peer, OriginId origin) { table_.erase({peer, origin}); }
  void RemovePeer(NodeId peer);
  void RemoveOrigin(OriginId origin);
  void RemoveFoundBefore(MonoTime time);

  bool empty() const { return table_.empty(); }
  bool Has(OriginId origin) const;
  bool Has(NodeId peer, OriginId origin) const { return table_.contains({peer, origin}); }
  const Table& table() const { return table_; }
  friend bool operator==(const Forks&, const Forks&) = default;

 private:
  Table table_;
};

}  // namespace quorate
