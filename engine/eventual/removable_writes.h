// engine/eventual/removable_writes.h — the logged writes that leave rows for garbage collection.
//
// Model: these are deletes, and writes with a TTL: such a row may become a stub, and needs none once the horizon has
//   passed it.
#pragma once
#include <algorithm>
#include <cstdint>
#include <span>

#include "engine/eventual/entry.h"

namespace quorate {

class RemovableWrites {
 public:
  void OnEntry(Stamp stamp, std::span<const EventualWrite> writes) {
    for (const EventualWrite& write : writes) {
      if (write.value.has_value() && write.expiry_ms == 0) continue;
      ++count_;
      latest_ = std::max(latest_, stamp);
    }
  }
  // Entries up to this timestamp were not decoded here, so any of them may be removable.
  void OnUnknownEntries(Stamp upto) { latest_ = std::max(latest_, upto); }
  // The state was found without tombstones, but its rows up to this timestamp may become stubs.
  void OnRecoveredRows(Stamp upto) { recovered_ = upto; }
  void OnStrip() { OnUnknownEntries(recovered_); }

  Stamp latest() const { return latest_; }
  // In this boot.
  std::uint64_t count() const { return count_; }
  friend bool operator==(const RemovableWrites&, const RemovableWrites&) = default;

 private:
  Stamp latest_;
  Stamp recovered_;
  std::uint64_t count_ = 0;
};

}  // namespace quorate
