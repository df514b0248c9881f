// node/member_book.h — where the members reach each other: what the settings say, and what the cluster has decided since.
//
// Model: members come and go while the cluster runs (CLUSTER.ADD, CLUSTER.REMOVE, CLUSTER.REPLACE). Each node writes down who is there and
//   where, in DATA/members, since after a restart it has to reach the others before it can hear from them who they are. A member that
//   nobody was told a place for stands where the settings say. If the two differ, that is logged, and both are dialled. In a
//   cluster that was ever restored the settings win, because the recorded addresses may be those of the cluster that it was copied from.
// Errors: a member without any place is left out, and the journal says so. A file that cannot be read or written is an error of its
//   folder; the cluster's log has the same in it.
// Threads: one.
#pragma once
#include <string>

#include <map>
#include "engine/replica.h"
#include "node/background_worker.h"
#include "node/journal.h"
#include "node/settings.h"

namespace quorate {

using MemberPlaces = std::map<NodeId, Endpoint>;

class MemberBook {
 public:
  // The references must outlive it. `worker` writes the file.
  MemberBook(const Settings& settings, bool is_restored, Journal& journal,
             BackgroundWorker& worker);

  // This node's own among them, if it is a member.
  const MemberPlaces& places() const { return places_; }
  // Who there is as far as this node knows. true: it was others, or elsewhere.
  // A new member learns only from its peers whether the cluster was restored.
  bool Follow(const Replica& replica, bool is_restored);

 private:
  // By number; "": where the settings say.
  using Known = std::map<NodeId, std::string>;

  void Take(const Known& known);
  void Write() const;

  const Settings& settings_;
  Journal& journal_;
  BackgroundWorker& worker_;
  Known known_;
  MemberPlaces places_;
  bool is_restored_;
  std::uint64_t epoch_ = 0;  // of the system group's configuration,
  Index ordered_at_;         // and of the catalogue's members, as it was followed last
};

}  // namespace quorate
