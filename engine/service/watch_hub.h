// engine/service/watch_hub.h — the watch streams of a node, as protocol adapters use them.
//
// Model: an adapter submits commands on a stream and takes its messages. A stream's commands run in order. Streams take
//   turns, and each `Advance` does a limited amount of work. A kEnded for kWholeStream is a stream's last message.
// Limits: see `Limits`. The adapter stops submitting while a stream is full, and closes streams that hold too much.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "absl/container/btree_set.h"
#include "engine/service/context.h"
#include "engine/service/watched_namespace.h"

namespace quorate::service {

class WatchHub {
 public:
  // The arguments must outlive it.
  WatchHub(const Limits& limits, const Acknowledged& acknowledged)
      : limits_(limits), acknowledged_(acknowledged) {}

  // ---- for adapters. A stream must be open.
  // `needs_leader`: the stream ends if a strong namespace has had no leader for a while, so that its client moves on.
  StreamId Open(GroupId group, bool needs_leader);
  void Close(StreamId id);
  void Submit(StreamId id, WatchCommand command);
  // The next message, until the hub is next changed. nullptr: there is none.
  const WatchMessage* Peek(StreamId id) const { return streams_.at(id).Peek(); }
  // A message with more than `max_changes` is taken in parts (WatchStream::PopPart).
  std::optional<WatchMessage> Take(StreamId id, std::size_t max_changes = SIZE_MAX);
  bool IsFull(StreamId id) const;
  std::size_t HeldBytes(StreamId id) const;
  // Streams that have new messages, or have run commands, since the last call.
  std::vector<StreamId> TakeReady();
  std::size_t watch_count() const;

  // ---- for the service
  history::Feed* FeedOf(GroupId group);
  void OnStateChanged(GroupId group);
  void Advance(const Context& context);
  bool HasWork() const { return !changed_.empty() || !runnable_.empty() || !ready_.empty(); }
  MonoTime NextWakeup() const { return namespaces_.empty() ? kNever : tick_at_; }

 private:
  struct Watched {
    WatchedNamespace watches;
    absl::btree_set<StreamId> streams = {};
    absl::btree_set<StreamId> waiting = {};  // for the namespace's state to change
    MonoTime unused_since = kNever;
  };

  // nullptr: the state cannot be watched now. If it cannot be for long, this ends the namespace's streams.
  const StateMachine* MachineOf(const Context& context, GroupId group, WatchRound& round);
  Watched& WatchedOf(const Context& context, GroupId group);
  void Follow(const Context& context, GroupId group, WatchRound& round);
  void Run(const Context& context, WatchStream& stream, WatchRound& round);
  void RunCommand(WatchStream& stream, WatchedNamespace& watches, const StateMachine& machine,
                  WatchRound& round);
  void Add(WatchStream& stream, AddWatch spec, WatchedNamespace& watches,
           const StateMachine& machine, WatchRound& round) const;
  void End(WatchStream& stream, WatchEnd why, WatchRound& round);
  void EndAll(GroupId group, WatchEnd why, WatchRound& round);
  void Detach(WatchStream& stream);
  void Tick(const Context& context, WatchRound& round);
  void ReportProgress(Watched& watched, WatchRound& round);
  void LimitFeeds();

  const Limits& limits_;
  const Acknowledged& acknowledged_;
  std::map<StreamId, WatchStream> streams_;
  std::map<GroupId, Watched> namespaces_;
  StreamId last_stream_;
  StreamId last_run_;
  std::uint64_t feeds_made_ = 0;
  absl::btree_set<GroupId> changed_;
  absl::btree_set<StreamId> runnable_;
  absl::btree_set<StreamId> ready_;
  MonoTime tick_at_;
  MonoTime progress_at_;
};

}  // namespace quorate::service
