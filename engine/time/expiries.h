// engine/time/expiries.h — for each namespace with TTLs: when its next key expires, and how far its log has expired keys.
//
// Model: filled from what the state machines report. A namespace without TTLs has no entry and costs nothing.
// Units: milliseconds of cluster time.
#pragma once
#include <cstdint>
#include <map>
#include <optional>

#include "engine/effect.h"

namespace quorate {

class Expiries {
 public:
  // 0: no key of the namespace has a TTL.
  void SetNext(GroupId group, std::uint64_t next_ms);
  std::uint64_t NextOf(GroupId group) const;
  const std::map<GroupId, std::uint64_t>& next() const { return next_; }
  void Forget(GroupId group);

  // These entries are handed to a state machine.
  void OnApply(const Apply& apply);
  // The group has applied up to `applied`. Returns the time of an Expire entry that this completes.
  std::optional<std::uint64_t> OnApplied(GroupId group, Index applied);
  // Whether the applied state of a strong namespace may show a key that expired by `time_ms`.
  bool IsOverdue(GroupId group, std::uint64_t time_ms) const;

  void SetHasHistory(GroupId group);
  bool HasHistory(GroupId group) const;

  // The write after which a restart replays the group's last Expire entry; 0: none is needed.
  void SetWrite(GroupId group, PersistSeq write) { logged_[group].write = write; }
  PersistSeq WriteOf(GroupId group) const;

 private:
  struct Logged {
    Index applying;  // an Expire entry that is being applied; 0: none
    std::uint64_t applying_ms = 0;
    std::uint64_t applied_ms = 0;
    PersistSeq write;
    bool has_history = false;
  };

  std::map<GroupId, std::uint64_t> next_;
  std::map<GroupId, Logged> logged_;
};

}  // namespace quorate
