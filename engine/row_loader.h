// engine/row_loader.h — the port through which rows are read into memory in the background.
//
// Model: a *load* reads some keys or key ranges from the state store's disk. Loads are numbered from 1, and finish in order.
//   A load is only a hint: it changes no result, and a row that it leaves out is read from the disk when it is needed.
// Threads: the host's, except `DirectLoad::Read`.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "engine/base/time.h"
#include "engine/map_port.h"

namespace quorate {

// The first rows of Table::kRow with from <= key < to; `to` empty: no upper bound.
struct RangeToLoad {
  std::string_view from;
  std::string_view to;
  MapLimit limit;
};

// A load for a thread that may wait for the disk itself.
class DirectLoad {
 public:
  virtual ~DirectLoad() = default;
  virtual void Read() = 0;
  virtual void Finish() = 0;
};

class RowLoader {
 public:
  static constexpr std::uint64_t kNoLoad = 0;

  virtual ~RowLoader() = default;
  // These return the load that reads what is not in memory; kNoLoad if there is none to wait for. Keys are of Table::kRow.
  virtual std::uint64_t Load(const MapSpace& space, std::span<const std::string_view> keys,
                             ReadNeed need) = 0;
  virtual std::uint64_t LoadRange(const MapSpace& space, const RangeToLoad& range) = 0;
  virtual std::uint64_t last_finished() const = 0;

  // Calls `read`, during which each read of the state store fails if it needs the disk. Returns false if one has.
  virtual bool TryWithoutDisk(absl::FunctionRef<void()> read) = 0;
  // After that, one of these loads what was missing.
  virtual std::uint64_t LoadMissing() = 0;
  virtual std::unique_ptr<DirectLoad> TakeMissing() = 0;

  // How many rows had to be looked up on the disk so far, and were found there.
  virtual std::uint64_t cache_misses() const = 0;
  virtual std::size_t cache_bytes() const = 0;
};

// Ends the waiting for a loader that hangs. The event loop then reads the disk itself. If that hangs too, the node stops
// responding, and its peers replace it as leader and raise the alarm.
class LoadTimer {
 public:
  explicit LoadTimer(Duration timeout) : timeout_(timeout) {}

  // false once the load has finished, or no load has for the timeout.
  bool MustWait(const RowLoader& loader, std::uint64_t load, MonoTime now) {
    const std::uint64_t finished = loader.last_finished();
    if (load <= finished) return false;
    if (hung_at_ == kNever || finished != finished_) hung_at_ = now + timeout_;
    finished_ = finished;
    return now < hung_at_;
  }
  // After `MustWait` has returned true: when to call it again at the latest.
  MonoTime hung_at() const { return hung_at_; }

 private:
  Duration timeout_;
  std::uint64_t finished_ = 0;
  MonoTime hung_at_ = kNever;
};

}  // namespace quorate
