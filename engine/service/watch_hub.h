// engine/service/watch_hub.h — implements the watch streams of a node (engine/api/watch.h).
//
// Model: streams take turns, and each `Advance` does a limited amount of work.
// Limits: see `Limits`.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include <set>
#include "engine/service/context.h"
#include "engine/service/watched_namespace.h"

namespace quorate::service {

class WatchHub final : public WatchApi {
 public:
  // The arguments must outlive it.
  WatchHub(const Options& options, const Limits& limits, const Acknowledged& acknowledged)
      : options_(options), limits_(limits), acknowledged_(acknowledged) {}

  StreamId Open(GroupId group, bool needs_leader) override;
  void Close(StreamId id) override;
  void Submit(StreamId id, WatchCommand command) override;
  const WatchMessage* Peek(StreamId id) const override { return streams_.at(id).Peek(); }
  std::optional<WatchMessage> Take(StreamId id, std::size_t max_changes = SIZE_MAX) override;
  bool IsFull(StreamId id) const override;
  std::size_t HeldBytes(StreamId id) const override;
  std::size_t watch_count() const override;

  // For the driver: streams that have new messages or have run commands. Beyond `watch_streams_at_once`, they take turns.
  std::vector<StreamId> TakeReady();

  // ---- for the service
  history::Feed* FeedOf(GroupId group);
  void OnStateChanged(GroupId group);
  void Advance(const Context& context);
  bool HasWork() const {
    return !changed_.empty() || !runnable_.empty() || !ready_.empty() || reader_.HasWork() ||
           progress_from_.has_value();
  }
  MonoTime NextWakeup() const {
    return namespaces_.empty() ? kNever : std::min(tick_at_, reader_.NextWakeup());
  }

 private:
  struct Watched {
    WatchedNamespace watches;
    std::set<StreamId> streams = {};
    std::set<StreamId> waiting = {};  // for the namespace's state to change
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
  void ReportProgress(WatchRound& round);
  void LimitFeeds();

  const Options& options_;
  const Limits& limits_;
  const Acknowledged& acknowledged_;
  CatchUpReader reader_{options_};
  std::map<StreamId, WatchStream> streams_;
  std::map<GroupId, Watched> namespaces_;
  StreamId last_stream_;
  StreamId last_run_;
  StreamId last_ready_;  // of a call of `TakeReady` that has left some
  std::uint64_t feeds_made_ = 0;
  std::set<GroupId> changed_;
  std::set<StreamId> runnable_;
  std::set<StreamId> ready_;
  MonoTime tick_at_;
  MonoTime progress_at_;
  std::optional<StreamId>
      progress_from_;  // the streams from this one on are due for progress messages
};

}  // namespace quorate::service
