// engine/request/fallback_overlay.h — the last undecided fallback write of each key.
//
// Model: it indexes the undecided entries of this node's logs, oldest boot first, up to `last`. A put that has expired becomes a
//   delete, which needs no memory for its value.
// Invariants: a key stays until the last entry that has it is decided or compacted. It keeps its base for as long, because the
//   overlay hides what is applied under it.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "engine/eventual/entry.h"
#include "engine/eventual/vector.h"

namespace quorate {

class FallbackOverlay {
 public:
  struct Copies {
    Payload writes;         // of an origin entry; empty: there are none
    OriginAt upto;          // the entries that they come from end here
    std::size_t bytes = 0;  // of the overlay that they cover
  };

  // An entry without writes records that an operator has started fallback. Requires: last < at.
  void Add(OriginAt at, const OriginEntry& entry);
  // The last entry puts this key, of which neither the overlay nor the applied state had a value.
  void MarkNew(std::string_view key) { rows_.at(key).new_in = outage_; }
  // The entries so far may reach the Raft log.
  void OnLeader() { ++outage_; }
  // The entries up to `at` are unreadable.
  void SkipTo(OriginAt at) { last_ = std::max(last_, at); }
  void DropTo(OriginAt at);
  // Frees the values of at most `max_rows` puts that have expired.
  void Expire(std::uint64_t now_ms, std::size_t max_rows);

  // It points into the overlay.
  std::optional<EventualWrite> Find(std::string_view key) const;
  bool Contains(std::string_view key) const { return rows_.contains(key); }
  // By how much `bytes` would grow if the entry were added; 0 if it would not.
  std::size_t GrowthBy(const Payload& writes) const;
  // Repeats the writes of the entries after `after`, at most up to `upto`: one entry, or as many as fit `max_bytes`. It leaves out new
  // keys that have expired: nothing of them has left this node, and they hide no stored value.
  Copies Copy(OriginAt after, OriginAt upto, std::size_t max_bytes) const;

  OriginAt last() const { return last_; }
  // The last entry that records a start; {}: it has none.
  OriginAt start() const { return start_; }
  std::size_t keys() const { return rows_.size(); }
  std::size_t bytes() const { return bytes_; }
  // Of `bytes`, those of the keys that have expired since they were last written or copied.
  std::size_t expired_bytes() const { return expired_bytes_; }

 private:
  struct Row {
    Payload write;  // encoded as a copy; all views of the key point into it
    OriginAt at;
    std::uint64_t new_in = 0;  // an outage
    bool has_expired = false;
  };
  using Rows = std::map<std::string_view, Row>;

  void Insert(Row row);
  Row Take(Rows::iterator row);

  Rows rows_;
  std::set<std::pair<OriginAt, std::string_view>> by_entry_;
  std::set<std::pair<std::uint64_t, std::string_view>> by_expiry_;  // of puts
  OriginAt last_;
  OriginAt start_;
  std::uint64_t outage_ = 1;
  std::size_t bytes_ = 0;
  std::size_t expired_bytes_ = 0;
};

}  // namespace quorate
