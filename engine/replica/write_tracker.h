// engine/replica/write_tracker.h — the log writes that are not durable yet, and the groups that wait for each.
//
// Invariants: writes are added in the order of their numbers, and become durable in that order.
#pragma once
#include <algorithm>
#include <deque>
#include <optional>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "engine/base/match.h"
#include "engine/effect.h"

namespace quorate {

class WriteTracker {
 public:
  using Groups = absl::InlinedVector<GroupId, 2>;

  void Add(const Persist& persist) {
    Write write{.seq = persist.seq, .groups = {}};
    const auto count = [&write](const auto& entries) {
      for (const auto& entry : entries) write.bytes += entry.payload.size();
    };
    for (const LogRecord& record : persist.records) {
      if (const auto* append = std::get_if<AppendEntries>(&record)) count(append->entries);
      if (const auto* append = std::get_if<AppendOrigin>(&record)) count(append->entries);
      const GroupId group = GroupOf(record);
      if (!std::ranges::contains(write.groups, group)) write.groups.push_back(group);
    }
    pending_.push_back(std::move(write));
  }

  // The payload of the pending writes up to this one.
  std::uint64_t BytesUpTo(PersistSeq upto) const {
    std::uint64_t bytes = 0;
    for (auto write = pending_.begin(); write != pending_.end() && write->seq <= upto; ++write)
      bytes += write->bytes;
    return bytes;
  }
  void SetDurable(PersistSeq upto) { durable_ = upto; }
  // Removes the oldest write if it is durable, and returns its groups.
  std::optional<Groups> PopDurable() {
    if (pending_.empty() || pending_.front().seq > durable_) return std::nullopt;
    Groups groups = std::move(pending_.front().groups);
    pending_.pop_front();
    return groups;
  }

  const PersistSeq& durable() const { return durable_; }
  bool has_pending() const { return !pending_.empty(); }

 private:
  struct Write {
    PersistSeq seq;
    Groups groups;
    std::uint64_t bytes = 0;
  };

  static GroupId GroupOf(const LogRecord& record) {
    return std::visit(Match{
                          [](const BootRecord&) { return kEveryGroup; },
                          [](const SetTimeFloor&) { return kEveryGroup; },
                          [](const MarkRemoved&) { return kEveryGroup; },
                          [](const SetPastBoots&) { return kEveryGroup; },
                          [](const auto& of_group) { return of_group.group; },
                      },
                      record);
  }

  PersistSeq durable_;
  std::deque<Write> pending_;
};

}  // namespace quorate
