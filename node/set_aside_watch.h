// node/set_aside_watch.h — decides when the state stores that were set aside are deleted, or returned to.
//
// Model: they stay until every namespace is whole again. While one is not, and receives no snapshot, they are read again
//   and again. If its state is whole there, the node restarts, which takes it back (node/set_aside.h).
// Limits: reading takes at most a fifth of the time.
// Threads: the event loop's, and one of its own.
#pragma once
#include <cstdint>
#include <map>
#include <vector>

#include "engine/host.h"
#include "node/background_worker.h"
#include "node/journal.h"
#include "node/stores.h"

namespace quorate {

class SetAsideWatch {
 public:
  // The first three must outlive the watch.
  SetAsideWatch(const Settings& settings, Stores& stores, Journal& journal, int wake_fd);

  // Call it a few times a second.
  void Look(const Host& host, MonoTime now);
  bool needs_restart() const { return needs_restart_; }
  // The I/O error or lack of space that keeps the node from a state that it needs; otherwise OK.
  const absl::Status& obstacle() const { return probe_.obstacle; }

 private:
  std::vector<WantedState> FindWantedStates(const Replica& replica);
  void StartProbe(std::vector<WantedState> wanted);
  void Remove();

  const Settings& settings_;
  Stores& stores_;
  Journal& journal_;
  bool has_set_aside_;
  std::uint64_t set_aside_count_ = 0;
  MonoTime probe_at_;                                  // kNever while one runs
  std::map<MapSpace, std::uint64_t> snapshot_chunks_;  // received up to the last probe
  SetAsideProbe probe_;
  bool needs_restart_ = false;

  BackgroundWorker worker_;
};

}  // namespace quorate
