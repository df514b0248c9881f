// sim/machine/sim_files.h — simulated segment files: a page cache over a disk that tears writes.
//
// Model: a process sees each of its file operations at once, but the operations stay *in flight*
//   until `Complete`, because a real node runs them on its log thread. A crash may therefore
//   interrupt any operation in flight. A completed write is in the page cache, and reaches the
//   disk with the next sync of its file. A process kill keeps the page cache. A power failure
//   writes, loses or garbles each dirty sector independently, and may undo a removal.
// Invariants: a crash never changes a synced byte unless a later write changed it.
// Units: operations are counted from 0 over the life of the object. Errors: only injected ones.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "sim/world/choice.h"
#include "storage/segment_files.h"

namespace quorate::sim {

class SimFiles {
 public:
  // Smaller than a real sector, so that the short records of a simulation span several.
  static constexpr std::size_t kSectorBytes = 64;

  struct Counts {
    std::uint64_t operations = 0;  // creations, removals, writes and syncs
    std::uint64_t syncs = 0;
    std::uint64_t reads = 0;
    std::uint64_t reuses = 0;  // writes that changed the start of a file that had been written
  };

  // The handle must not outlive this object, and must not be used after a crash.
  std::unique_ptr<SegmentFiles> Open();

  const Counts& counts() const { return counts_; }
  std::uint64_t completed() const { return counts_.operations - in_flight_.size(); }
  // Completes the first `count` operations. Requires: count <= counts().operations.
  void Complete(std::uint64_t count);
  // Writes all dirty sectors to the disk, as the kernel may at any time.
  void WriteBack();

  // The next operation fails, and so does each later one until a crash. A failed write garbles its
  // range. A failed sync leaves its sectors readable but never writes them, as Linux does.
  void FailNext(absl::Status status) { failure_ = std::move(status); }
  bool has_failed() const { return has_failed_; }

  // Ends the process. The oldest operation in flight may take effect in part; the others are lost.
  // Returns whether a write was torn.
  bool Kill(Choice& choice);
  // Discards the page cache. Returns whether a write was torn. Requires: no operation in flight.
  bool CutPower(Choice& choice);

 private:
  class Handle;
  enum class Kind : std::uint8_t { kCreate, kRemove, kWrite, kSync, kFailedSync };
  struct Operation {
    Kind kind = Kind::kSync;
    std::uint32_t id = 0;
    std::size_t at = 0;  // the offset of a write, or the size of a new file
    std::string bytes{};
  };
  struct File {
    std::string disk;
    std::string cache;
    absl::btree_set<std::size_t> dirty;  // offsets of sectors

    void WriteBack();
  };

  absl::Status Issue(Operation operation);
  void Execute(const Operation& operation);
  void ResetView();

  absl::btree_map<std::uint32_t, std::string> view_;  // as the process sees the files
  std::deque<Operation> in_flight_;
  absl::btree_map<std::uint32_t, File> files_;    // after the completed operations
  absl::btree_map<std::uint32_t, File> removed_;  // since the directory was last synced
  Counts counts_;
  absl::Status failure_;
  bool has_failed_ = false;
};

}  // namespace quorate::sim
