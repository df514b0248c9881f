// node/monitor/switch_log.h — logs the mode switches of namespaces, and counts those that are aborted.
//
// Model: every member logs a switch as it applies it. Replaying the log after a restart logs nothing.
// Threads: one.
#pragma once
#include <cstdint>
#include <map>

#include "engine/replica.h"
#include "node/journal.h"

namespace quorate {

class SwitchLog {
 public:
  explicit SwitchLog(Journal& journal) : journal_(journal) {}

  // After a step that may have changed the group.
  void Look(const Replica& replica, const Raft& raft, MonoTime now);
  void ForgetDropped(const Replica& replica);

  // Since the start, except those that an operator has cancelled.
  std::uint64_t aborted(GroupId group) const;

 private:
  struct Seen {
    ModeState mode;
    Index last_at_boot;
    bool replays = false;
    MonoTime started_at = kNever;
    MonoTime fenced_at = kNever;
    std::uint64_t aborted = 0;
  };

  void LogChange(const std::string& name, const ModeState& mode, MonoTime now, Seen& seen);

  Journal& journal_;
  std::map<GroupId, Seen> groups_;
};

}  // namespace quorate
