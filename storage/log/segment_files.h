// storage/log/segment_files.h — the files that a segment store is made of, by number.
//
// Model: files of a fixed size that are filled once and written over and over: what is synced there needs no word of the
//   file system's own. Interface, because a disk that forgets, tears and fails is an input, too.
// Errors: FailedPrecondition for a folder of an earlier release, ResourceExhausted when there is no space, Unavailable when another process has the folder open, else Internal.
//   DataLoss means damage: a block that stays unreadable (patient_files.h), a read beyond the end, or a missing file.
// Threads: none; one owner.
#pragma once
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "engine/base/time.h"

namespace quorate {

class SegmentFiles {
 public:
  struct File {
    std::uint32_t id = 0;
    std::uint64_t size = 0;
  };
  struct Extent {
    std::uint32_t id = 0;
    std::uint64_t at = 0;
    std::size_t size = 0;
  };
  enum class Cache : std::uint8_t { kUse, kBypass };
  using IsIntact = absl::FunctionRef<bool(std::string_view)>;
  static constexpr const char* kMismatch = "checksum mismatch";

  virtual ~SegmentFiles() = default;
  // By id. The listed files survive a crash, even one whose `Create` was interrupted.
  virtual absl::StatusOr<std::vector<File>> List() = 0;
  // Zeros. Once this returns OK the file and all of its space are there after a crash, too. `filled`: they are written now,
  // which takes its time, and spares the first writes to the file the word of the file system.
  virtual absl::Status Create(const File& file, bool filled) = 0;
  // OK if the file is already missing.
  virtual absl::Status Remove(std::uint32_t id) = 0;
  // Like `Remove`, for a damaged file, which may be kept elsewhere in case it reads again (set_aside_entries.h).
  virtual absl::Status SetAside(std::uint32_t id) { return Remove(id); }
  // Both require: within the file.
  virtual absl::Status Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) = 0;
  virtual absl::StatusOr<std::string> Read(std::uint32_t id, std::uint64_t at,
                                           std::size_t size) = 0;
  // What was written to the file is durable when this returns OK.
  virtual absl::Status Sync(std::uint32_t id) = 0;
  // A hint: drops what is synced of the file from the page cache.
  virtual void Evict(std::uint32_t /*id*/) {}
  // Like `Read`, but from the disk rather than the page cache, where that is possible.
  virtual absl::StatusOr<std::string> ReadUncached(std::uint32_t id, std::uint64_t at,
                                                   std::size_t size) {
    return Read(id, at, size);
  }
  // `Read` or `ReadUncached` of bytes that have a checksum. DataLoss with the message `kMismatch` if they are wrong.
  virtual absl::StatusOr<std::string> ReadVerified(const Extent& extent, Cache cache,
                                                   IsIntact is_intact) {
    absl::StatusOr<std::string> bytes = cache == Cache::kUse
                                            ? Read(extent.id, extent.at, extent.size)
                                            : ReadUncached(extent.id, extent.at, extent.size);
    if (bytes.ok() && !is_intact(*bytes)) return absl::DataLossError(kMismatch);
    return bytes;
  }
  // The size of the file in the directory. DataLoss if it was removed, even while it is open.
  virtual absl::StatusOr<std::uint64_t> Size(std::uint32_t id) {
    const absl::StatusOr<std::vector<File>> files = List();
    if (!files.ok()) return files.status();
    for (const File& file : *files) {
      if (file.id == id) return file.size;
    }
    return absl::DataLossError("the file is missing");
  }
  // The unit in which reads fail.
  virtual std::size_t block_bytes() const { return 4096; }
};

// What writable files do about failed and wrong reads (patient_files.h).
struct ReadFaultPolicy {
  Duration confirm_for = {};  // how long a checksum must stay wrong to count as damage
  std::function<void(const absl::Status&)> report = nullptr;  // each fault, on the reading thread
};

enum class FolderAccess : std::uint8_t {
  kWrite,  // made if it is not there; only one process can have it open
  kReadOnly,  // stays as it is, and may be where nobody can write; what is written is so in memory only
};
absl::StatusOr<std::unique_ptr<SegmentFiles>> OpenSegmentFiles(
    const std::string& folder, FolderAccess access = FolderAccess::kWrite,
    const ReadFaultPolicy& faults = {});
// Whether there are any, here or in the mirror, or what an earlier release kept in their place. FailedPrecondition: nobody can tell, as the folder
// cannot be looked into.
absl::StatusOr<bool> HoldsSegments(const std::string& folder);
// DataLoss, with their names, if files of another node's log are among this node's. `seed`: of this node's identity.
absl::Status CheckNoForeignSegments(const std::string& folder, std::uint32_t seed);
// Whether a new file in the directory can be written and reads back right, past the page cache where that is possible.
bool ReadsNewSegment(const std::string& folder);
// Deletes the files that were set aside. Requires: the log lacks no entry. Threads: any.
void RemoveSetAsideSegments(const std::string& folder);

}  // namespace quorate
