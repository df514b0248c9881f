// node/state_read_watch.h — follows the read errors, wrong reads and failed compactions of the state store.
//
// Model: while reads fail, the store repeats them in the background and finds the unreadable key ranges. The host is told
//   which states they hit, and decides whether to give those up (engine/host/fault_handler.h). Only then may the store be
//   rebuilt without them. Its old files are set aside (node/set_aside_watch.h).
// Threads: the event loop's, and one of its own.
#pragma once
#include "engine/host.h"
#include "node/background_worker.h"
#include "node/journal.h"
#include "node/stores.h"

namespace quorate {

class StateReadWatch {
 public:
  // The first three must outlive the watch.
  StateReadWatch(const Settings& settings, Stores& stores, Journal& journal, int wake_fd);

  struct Findings {
    StoreFaults faults;
    bool needs_flush = false;
  };
  // Call it a few times a second.
  Findings Look(const Host& host, MonoTime now);

 private:
  void LogChanges(const RocksStore::Health& health, MonoTime now);
  // Returns whether a rebuild is due.
  bool FollowReadErrors(const Host& host, const RocksStore::Health& health, MonoTime now);

  const Settings& settings_;
  Stores& stores_;
  Journal& journal_;
  MonoTime failing_since_ = kNever;
  bool is_compaction_failing_ = false;
  bool is_checking_ = false;  // the worker has a job

  BackgroundWorker worker_;
};

}  // namespace quorate
