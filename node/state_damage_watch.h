// node/state_damage_watch.h — turns damage in the state store into log events, flushes and inputs for the engine.
//
// Model: the store is rebuilt by the flush that follows the damage (storage/state/rocks_store.h). Each space in use that overlaps a
//   lost range is then reported at every look, until it is dropped: a space that was being received may have become live.
// Threads: the event loop's.
#pragma once
#include <cstdint>
#include <vector>

#include "node/journal.h"
#include "node/stores.h"

namespace quorate {

class StateDamageWatch {
 public:
  // Both must outlive the watch.
  StateDamageWatch(Stores& stores, Journal& journal);

  struct Findings {
    bool needs_flush = false;
    std::vector<MapSpace> damaged;
  };
  // Call it a few times a second.
  Findings Look();
  // Whether a rebuild has left out rows of one of these.
  bool HasLostRowsOf(const std::vector<MapSpace>& spaces) const;
  // Logs what the store has reported. true: it has found damage.
  bool LogEvents();

  std::uint64_t damage_count() const { return damage_count_; }

 private:
  Stores& stores_;
  Journal& journal_;
  std::uint64_t damage_count_ = 0;
};

}  // namespace quorate
