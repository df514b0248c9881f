// sim/check/switch_marks.h — what may come between the steps of a switch, and is worth having been in: marks.
//
// Model: of each namespace, how far every node has come with its log's mode, what each node's disk was told to hold of every
//   origin's log, and when a switch to strong was asked for and given up. Of each node, when it heard nobody for so long that
//   it was *cut off*. From these the moments are told that no single node can know of.
// Marks: mode.became_eventual and mode.fenced, for schedules to wait for; mode.asked_again_behind_a_lost_leader,
//   mode.cut_off_behind_the_fence, mode.entry_of_a_dropped_namespace, mode.last_holder_lost,
//   mode.put_of_a_key_deleted_since, mode.writes_of_who_was_cut_off.
// Invariants: looks only; nothing is judged by it. Names of marks are stored in scenarios.
// Units: virtual nanoseconds of true time. Threads: one.
// Cost: O(1) for each group that a step touches and for each frame; else O(what is written).
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/catalogue.h"
#include "engine/eventual/message.h"
#include "engine/mode/mode.h"
#include "engine/options.h"
#include "engine/raft/types.h"
#include "engine/record.h"

namespace quorate::sim {

class SwitchMarks {
 public:
  explicit SwitchMarks(const Options& options)
      : patience_ns_(options.election_timeout_max.ns), long_ns_(options.era.fenced_most.ns) {}

  // When the events happen that follow.
  void OnTime(std::int64_t now_ns) { now_ns_ = now_ns; }
  void OnBoot(NodeId node) { heard_ns_[node] = now_ns_; }
  // Somebody's frame has come to this node.
  void OnHeard(NodeId node);
  // The namespaces that it knows.
  void OnNames(NodeId node, const Catalogue& catalogue);
  // It has come to this mode as it applies the namespace's log. What it replays after a crash is no news.
  void OnMode(NodeId node, GroupId group, const ModeState& mode);
  // It is about to apply this entry.
  void OnApply(NodeId node, GroupId group, Index at, const Entry& entry);
  // It writes entries of an origin to its disk: its own, or what another node has sent.
  void OnWrite(NodeId node, const AppendOrigin& append);
  // This has come to it.
  void OnGossip(NodeId node, GroupId group, const EraGossip& gossip);
  // It died; `leads`: nobody has led the group in a later term.
  void OnCrash(NodeId node, GroupId group, bool leads);

 private:
  struct Place {  // of a node in a namespace's log
    Mode mode = Mode::kStrong;
    std::uint32_t era = 0;
    std::uint32_t epoch = 0;
    Phase phase = Phase::kSteady;
    Index change;
    std::map<std::string, std::uint32_t> deleted;  // keys → the strong era that has done it
  };
  struct Attempt {  // to become strong
    std::uint32_t era = 0;
    Index change;
    std::int64_t asked_ns = 0;
    std::int64_t given_up_ns = 0;
  };
  struct Log {  // of an origin, in an era
    NodeId maker;
    std::vector<std::int64_t> made_ns;  // by number, from 1
    std::map<NodeId, OriginSeq> held;
    OriginSeq spread;  // so far somebody else holds it
  };
  struct Lost {  // the first one to know of the end of a strong era
    std::uint32_t epoch = 0;
    Index at;
  };
  struct Namespace {
    std::map<NodeId, Place> places;
    VersionVector cut;  // of the latest drain
    Attempt attempt;    // the latest one
    std::optional<Attempt> given_up;
    std::map<Index, std::uint32_t> endings;  // entries that ask for eventual → the epoch they end
    std::optional<Lost> lost;
  };
  struct Silence {
    std::int64_t from_ns = 0;
    std::int64_t until_ns = 0;
    bool Covers(const Attempt& attempt) const {
      return from_ns <= attempt.given_up_ns && attempt.given_up_ns <= until_ns;
    }
  };
  struct Names {
    std::map<std::string, GroupId> now;
    GroupId greatest;
  };
  using LogId = std::tuple<GroupId, std::uint32_t, WriterId>;

  void NoteAttempt(Namespace& name_space, const ModeState& mode) const;
  void NoteDeletes(Place& place, const Entry& entry) const;
  Silence SilenceOf(NodeId node) const;
  bool IsMadeAgain(NodeId node, GroupId group) const;

  const std::int64_t patience_ns_;  // who hears nobody for longer is cut off,
  const std::int64_t long_ns_;      // and for long, if no fence lasts as long
  std::int64_t now_ns_ = 0;
  std::map<NodeId, std::int64_t> heard_ns_;
  std::map<NodeId, Silence> silences_;  // the latest of each node
  std::map<NodeId, Names> names_;
  std::map<GroupId, std::string> name_of_;  // of dropped ones, too
  std::map<GroupId, Namespace> namespaces_;
  std::map<LogId, Log> logs_;
};

}  // namespace quorate::sim
