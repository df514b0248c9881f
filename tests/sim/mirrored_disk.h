// tests/sim/mirrored_disk.h — the two sets of simulated files under a `MirroredKv`.
//
// Model: file operations complete one at a time, in order across both sets, as on the log thread.
//   A hook runs before each one. After `StopProcess` the next operation stays in flight and fails.
#pragma once
#include <functional>
#include <memory>
#include <utility>

#include "sim/machine/sim_files.h"
#include "storage/keys.h"
#include "storage/log/mirrored_kv.h"

namespace quorate::sim {

class MirroredDisk {
 public:
  SimFiles main;
  SimFiles mirror;
  MirroredKv::Options options{.segment_bytes = 2048, .mirror_segment_bytes = 2048};
  std::function<void()> before_operation;

  absl::StatusOr<std::unique_ptr<MirroredKv>> Open() {
    return MirroredKv::Open(std::make_unique<Files>(*this, main),
                            std::make_unique<Files>(*this, mirror), options);
  }
  // The files as a kill would leave them.
  MirroredDisk Copy() const {
    MirroredDisk copy = *this;
    copy.before_operation = nullptr;
    return copy;
  }
  void StopProcess() { is_stopped_ = true; }
  bool is_stopped() const { return is_stopped_; }
  void Kill(std::unique_ptr<MirroredKv>& kv, Choice& choice) {
    is_stopped_ = has_interrupted_ = true;
    kv.reset();
    main.Kill(choice);
    mirror.Kill(choice);
    is_stopped_ = has_interrupted_ = false;
  }
  std::uint64_t operations() const { return main.counts().operations + mirror.counts().operations; }
  std::uint64_t changes() const {
    return operations() - main.counts().syncs - mirror.counts().syncs;
  }

 private:
  class Files final : public SegmentFiles {
   public:
    Files(MirroredDisk& disk, SimFiles& files)
        : disk_(disk), files_(files), handle_(files.Open()) {}

    absl::StatusOr<std::vector<File>> List() override { return handle_->List(); }
    absl::Status Create(const File& file, bool filled) override {
      return Run([&] { return handle_->Create(file, filled); });
    }
    absl::Status Remove(std::uint32_t id) override {
      return Run([&] { return handle_->Remove(id); });
    }
    absl::Status Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) override {
      return Run([&] { return handle_->Write(id, at, bytes); });
    }
    absl::Status Sync(std::uint32_t id) override {
      return Run([&] { return handle_->Sync(id); });
    }
    absl::StatusOr<std::string> Read(std::uint32_t id, std::uint64_t at,
                                     std::size_t size) override {
      return handle_->Read(id, at, size);
    }
    std::size_t block_bytes() const override { return handle_->block_bytes(); }

   private:
    absl::Status Run(absl::FunctionRef<absl::Status()> operation) {
      if (disk_.has_interrupted_) return absl::AbortedError("killed");
      if (disk_.before_operation) disk_.before_operation();
      absl::Status status = operation();
      disk_.has_interrupted_ = disk_.is_stopped_;
      if (disk_.is_stopped_) return absl::AbortedError("killed");
      files_.Complete(files_.counts().operations);
      return status;
    }

    MirroredDisk& disk_;
    SimFiles& files_;
    std::unique_ptr<SegmentFiles> handle_;
  };

  bool is_stopped_ = false;
  bool has_interrupted_ = false;
};

inline std::string TestMetadataKey(std::uint64_t n) {
  if (n % 2 == 0) return GroupKey(LogTag::kHardState, GroupId(static_cast<std::uint32_t>(n)));
  return EntryKey(kSystemGroup, Generation{1}, Index(n));
}
inline std::string TestEntryKey(std::uint64_t n) {
  return EntryKey(GroupId{1}, Generation{1}, Index(n));
}

// Requires: every row is readable.
inline KvImage AllRows(const Kv& kv) {
  const KvPage page = kv.Scan("", std::nullopt, {1'000'000, 1'000'000'000}).value();
  KvImage rows;
  for (const KvRow& row : page.rows) rows[row.key] = row.value;
  return rows;
}

inline KvImage MetadataOf(KvImage rows) {
  std::erase_if(rows, [](const auto& row) { return !IsLogMetadataKey(row.first); });
  return rows;
}

}  // namespace quorate::sim
