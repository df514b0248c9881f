// storage/log/patient_files.h — tells a bad block of the log from a disk that fails for a while.
//
// Model: recovery and repair drop what they cannot read. If every node did so in an outage of their shared storage, no copy
//   would be left. So a read that fails with Unavailable waits and is repeated, which to the engine is a hung disk. It
//   becomes DataLoss only once it has failed for `kPatience` while a new file beside it could be written and read.
//   Wrong bytes prove no more than an error does: they are read again, past the page cache, for `confirm_for`.
//   An uncached read, which no client waits for, returns Unavailable instead of waiting.
// Threads: one owner.
#pragma once
#include <memory>
#include <optional>
#include <utility>

#include "engine/base/time.h"
#include "storage/log/segment_files.h"

namespace quorate {

class PatientFiles final : public SegmentFiles {
 public:
  static constexpr Duration kPatience = Seconds(30);

  class Disk {
   public:
    virtual ~Disk() = default;
    virtual MonoTime Now() = 0;
    // Between two attempts.
    virtual void Pause() = 0;
    virtual bool ReadsNewFile() = 0;
    virtual std::string PathOf(std::uint32_t id) const = 0;
  };

  PatientFiles(std::unique_ptr<SegmentFiles> files, std::unique_ptr<Disk> disk,
               ReadFaultPolicy policy = {})
      : files_(std::move(files)), disk_(std::move(disk)), policy_(std::move(policy)) {}

  absl::StatusOr<std::string> Read(std::uint32_t id, std::uint64_t at, std::size_t size) override;
  absl::StatusOr<std::string> ReadUncached(std::uint32_t id, std::uint64_t at,
                                           std::size_t size) override;
  absl::StatusOr<std::string> ReadVerified(const Extent& extent, Cache cache,
                                           IsIntact is_intact) override;

  absl::StatusOr<std::vector<File>> List() override { return files_->List(); }
  absl::Status Create(const File& file, bool filled) override {
    return files_->Create(file, filled);
  }
  absl::Status Remove(std::uint32_t id) override { return files_->Remove(id); }
  absl::Status SetAside(std::uint32_t id) override { return files_->SetAside(id); }
  absl::Status Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) override {
    return files_->Write(id, at, bytes);
  }
  absl::Status Sync(std::uint32_t id) override { return files_->Sync(id); }
  void Evict(std::uint32_t id) override { files_->Evict(id); }
  absl::StatusOr<std::uint64_t> Size(std::uint32_t id) override { return files_->Size(id); }
  std::size_t block_bytes() const override { return files_->block_bytes(); }

 private:
  struct Failure {
    MonoTime since;
    MonoTime last_at;
    Extent last;
  };
  // One for all files, so that a recovery waits only once however many blocks are bad.
  struct FaultKind {
    Duration patience;
    std::optional<Failure> failure = std::nullopt;
  };
  using Reader = absl::FunctionRef<absl::StatusOr<std::string>()>;

  // `read` returns Unavailable for a fault of this kind. So does the attempt, until the fault has lasted.
  absl::StatusOr<std::string> Attempt(FaultKind& kind, const Extent& extent, Reader read);

  const std::unique_ptr<SegmentFiles> files_;
  const std::unique_ptr<Disk> disk_;
  const ReadFaultPolicy policy_;
  FaultKind errors_{kPatience};
  FaultKind mismatches_{policy_.confirm_for};
};

}  // namespace quorate
