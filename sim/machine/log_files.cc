#include "sim/machine/log_files.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

namespace quorate::sim {
namespace {

// Large enough for the metadata of a small cluster, and small enough to be cleaned in a short run.
constexpr std::size_t kMirrorSegmentBytes = 8192;

}  // namespace

class LogFiles::Handle final : public SegmentFiles {
 public:
  Handle(LogFiles& owner, Set set) : owner_(owner), set_(set), files_(owner.FilesOf(set).Open()) {}

  absl::StatusOr<std::vector<File>> List() override { return files_->List(); }
  absl::Status Create(const File& file, bool filled) override {
    return Record([&] { return files_->Create(file, filled); });
  }
  absl::Status Remove(std::uint32_t id) override {
    return Record([&] { return files_->Remove(id); });
  }
  absl::Status Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) override {
    return Record([&] { return files_->Write(id, at, bytes); });
  }
  absl::Status Sync(std::uint32_t id) override {
    return Record([&] { return files_->Sync(id); });
  }
  absl::StatusOr<std::string> Read(std::uint32_t id, std::uint64_t at, std::size_t size) override {
    return files_->Read(id, at, size);
  }
  absl::StatusOr<std::string> ReadUncached(std::uint32_t id, std::uint64_t at,
                                           std::size_t size) override {
    return files_->ReadUncached(id, at, size);
  }
  std::size_t block_bytes() const override { return files_->block_bytes(); }

 private:
  absl::Status Record(absl::FunctionRef<absl::Status()> operation) {
    const std::uint64_t before = owner_.issued();
    absl::Status status = operation();
    if (owner_.issued() > before) owner_.in_flight_.push_back(set_);
    return status;
  }

  LogFiles& owner_;
  const Set set_;
  const std::unique_ptr<SegmentFiles> files_;
};

LogFiles::LogFiles() {
  main_.KeepLostFilesOpen();
  mirror_.KeepLostFilesOpen();
}

absl::StatusOr<std::unique_ptr<MirroredKv>> LogFiles::Open(std::size_t segment_bytes) {
  return MirroredKv::Open(
      std::make_unique<Handle>(*this, Set::kMain), std::make_unique<Handle>(*this, Set::kMirror),
      {.segment_bytes = segment_bytes, .mirror_segment_bytes = kMirrorSegmentBytes});
}

void LogFiles::Complete(std::uint64_t count) {
  for (; completed() < count; in_flight_.pop_front()) {
    SimFiles& files = FilesOf(in_flight_.front());
    files.Complete(files.completed() + 1);
  }
}

bool LogFiles::has_mirror_operation_in_flight() const {
  return std::ranges::contains(in_flight_, Set::kMirror);
}

void LogFiles::WriteBack() {
  main_.WriteBack();
  mirror_.WriteBack();
}

// Only the oldest operation has begun.
bool LogFiles::Kill(Choice& choice) {
  if (!in_flight_.empty()) (in_flight_.front() == Set::kMain ? mirror_ : main_).CancelInFlight();
  in_flight_.clear();
  const bool is_torn = main_.Kill(choice);
  mirror_.Kill(choice);
  return is_torn;
}

bool LogFiles::CutPower(Choice& choice) {
  const bool is_torn = main_.CutPower(choice);
  mirror_.CutPower(choice);
  return is_torn;
}

}  // namespace quorate::sim
