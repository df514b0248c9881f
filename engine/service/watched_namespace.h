// engine/service/watched_namespace.h — advances the watches on one namespace at this node.
//
// Model: watches that are up to date are *synced*: they share one cursor, so each change is read once. One whose stream is
//   full keeps its own cursor, and catches up by itself later. Watches read this node's applied state, on any replica.
//   Watches that are far behind and see few changes catch up together, in a *sweep*: a second shared cursor, which runs
//   from the oldest of them to the first cursor. Those that it has passed already are queued for the next sweep.
// Invariants: a watch's cursor passes a position only together with the message that holds its changes.
#pragma once
#include <cstddef>
#include <cstdint>
#include <string>

#include <set>
#include "engine/kv/state_machine.h"
#include "engine/service/catch_up_reader.h"
#include "engine/service/watch_index.h"

namespace quorate::service {

// What the watches of a node may still do in this event-loop iteration, and the streams that they have changed.
struct WatchRound {
  MapLimit page;
  std::size_t pages_left = 0;
  std::size_t bytes_left = 0;
  std::set<StreamId> touched = {};

  bool is_spent() const { return pages_left == 0 || bytes_left == 0; }
};

class WatchedNamespace {
  using Place = Watcher::Place;

 public:
  // `owner` names this node's boot and this object, so that no other one accepts its feed's resume tokens.
  WatchedNamespace(GroupId group, std::string owner, CatchUpReader& reader)
      : group_(group), owner_(std::move(owner)), reader_(reader) {}

  history::Feed& feed() { return feed_; }
  // Moves the shared cursor. `Start` and `CatchUp` require `IsFollowing`. false: the state store cannot be read.
  // `date_ms`: by which reads hide expired keys in an eventual era.
  bool Follow(const StateMachine& machine, std::uint64_t date_ms, WatchRound& round);
  // Whether the state is the one that `Follow` has seen.
  bool IsFollowing(const StateMachine& machine) const;
  bool is_behind() const { return next_ <= head_; }
  // Whether `Follow` may have left expired keys unreported.
  bool has_expiries() const { return has_expiries_; }
  // Moves the sweep's cursor. Requires: after `Follow`. false as above.
  bool Sweep(const StateMachine& machine, WatchRound& round);
  // Whether a sweep can go on now.
  bool is_sweeping() const {
    return !reader_.is_waiting() && (!swept_.empty() || !queued_.empty());
  }

  // The watcher is new in its stream.
  void Start(Watcher& watcher, const StateMachine& machine, WatchRound& round);
  // Gives the first of the stream's lagging watchers one page. false as above.
  bool CatchUp(WatchStream& stream, const StateMachine& machine, WatchRound& round);
  void Remove(Watcher& watcher);

  // Whether it has delivered exactly what the shared cursor has passed.
  bool IsLevel(const Watcher& watcher) const {
    return watcher.place == Place::kSynced && watcher.next <= next_;
  }
  // As of the shared cursor. `watcher` may be nullptr.
  WatchMessage Message(WatchMessage::Kind kind, const Watcher* watcher) const;

 private:
  std::string SourceOf(const StateMachine& machine) const;
  void FollowSource(const StateMachine& machine, WatchRound& round);
  absl::StatusOr<history::ChangePage> Read(const StateMachine& machine,
                                           const history::ChangeQuery& query) const;
  // Delivers the next page at `cursor` to `watchers`, and returns those whom it has concerned.
  absl::StatusOr<std::vector<Watcher*>> Dispatch(const StateMachine& machine,
                                                 const WatchIndex& watchers, std::int64_t& cursor,
                                                 std::int64_t last, WatchRound& round);
  void Deliver(Watcher& watcher, std::int64_t next, WatchRound& round);
  void Demote(Watcher& watcher, WatchRound& round);
  void MoveTo(Watcher& watcher, Place place);
  WatchIndex* IndexOf(Place place);
  bool Step(Watcher& watcher, const StateMachine& machine, WatchRound& round);
  bool ListRows(Watcher& watcher, const StateMachine& machine, WatchRound& round);
  void Reset(Watcher& watcher, WatchRound& round);

  const GroupId group_;
  const std::string owner_;
  CatchUpReader& reader_;
  history::Feed feed_;
  WatchIndex synced_;
  WatchIndex swept_;
  WatchIndex queued_;
  // Of the source. Positions of different sources have nothing to do with each other.
  std::string source_;
  bool has_history_ = false;
  bool has_expiries_ = false;
  Standing standing_;
  std::uint64_t date_ms_ =
      0;  // 0 in a strong era, where only the log decides that a key has expired
  std::int64_t oldest_ = 0;
  std::int64_t head_ = 0;
  std::int64_t next_ = 1;  // the shared cursor
  std::int64_t sweep_next_ = 1;
};

}  // namespace quorate::service
