// sim/check/fences.h — switches from eventual to strong: what members say of the fence, against what they do behind it.
//
// Model: a member *binds* itself by saying since which entry of the namespace's log it takes no writes. From then on, over
//   crashes too, what it says that it holds grows only by what others have said who are bound by the same fence, by what a cut
//   names, or a state that was sent to somebody stands for, until it has applied how that attempt ended. A cut is made once all members are bound by the fence in force, and leaves out
//   nothing that they held then. The era ends once all have said, behind that fence, that they have merged exactly its cut.
//   Who leads needs nobody's word for itself, but has given it: its peers hear of it before they hear of the next step. Only
//   the one voter of an era decides without them.
// Reported ids: SW-3.
// Threads: one. Errors: violations go to `Verdicts`.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "engine/eventual/message.h"
#include "engine/mode/mode.h"
#include "engine/raft/configuration.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class Fences {
 public:
  explicit Fences(Verdicts& verdicts) : verdicts_(verdicts) {}

  // A node has applied the namespace's log up to this mode; `now`: and up to this configuration.
  void OnMode(NodeId node, GroupId group, const ModeState& mode, const Configuration& now);
  // What a node says that it holds has left it.
  void OnSaid(NodeId node, GroupId group, std::uint32_t era, const EraHave& said);
  // So has a state that stands for these entries.
  void OnStateSent(GroupId group, std::uint32_t era, const VersionVector& merged);
  // The node has forgotten its reports.
  void OnRestored(NodeId node, GroupId group, std::uint32_t era);
  void OnEnded(GroupId group, std::uint32_t era, const VersionVector& cut);

 private:
  struct Word {
    Index fence;                       // 0: none yet
    VersionVector held;                // when it was first given
    std::vector<VersionVector> still;  // each that it has reported as merged
  };
  struct Attempt {
    std::uint32_t epoch = 0;
    std::optional<VersionVector> cut;
    NodeSet absent;  // they are not bound, and their reports do not count
  };
  struct Switches {  // of one era
    std::map<NodeId, Word> words;
    std::map<NodeId, std::uint32_t> epochs;  // the latest that each node has come to
    std::map<Index, Attempt> attempts;       // by fence
    VersionVector states;                    // that were sent
    NodeSet restored;
    std::uint64_t members_epoch = 0;  // of the latest configuration that some node has come to
    std::size_t members = 0;
    std::size_t needed = 0;  // so many of them have to give their word
  };

  Verdicts& verdicts_;
  std::map<std::pair<GroupId, std::uint32_t>, Switches> eras_;
};

}  // namespace quorate::sim
