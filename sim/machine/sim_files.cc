#include "sim/machine/sim_files.h"

#include <algorithm>
#include <string_view>
#include <vector>

namespace quorate::sim {

class SimFiles::Handle final : public SegmentFiles {
 public:
  explicit Handle(SimFiles& files) : files_(files) {}

  absl::StatusOr<std::vector<File>> List() override {
    std::vector<File> list;
    for (const auto& [id, bytes] : files_.view_) list.push_back({id, bytes.size()});
    return list;
  }
  absl::Status Create(const File& file, bool /*filled*/) override {
    absl::Status status = files_.Issue({Kind::kCreate, file.id, file.size});
    if (status.ok()) files_.view_[file.id].assign(file.size, '\0');
    return status;
  }
  absl::Status Remove(std::uint32_t id) override {
    REQUIRE(files_.view_.contains(id));
    absl::Status status = files_.Issue({Kind::kRemove, id});
    if (status.ok()) files_.view_.erase(id);
    return status;
  }
  absl::Status Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) override {
    std::string& content = Content(id, at + bytes.size());
    absl::Status status = files_.Issue({Kind::kWrite, id, at, std::string(bytes)});
    if (!status.ok()) return status;
    if (at == 0 && !content.starts_with(bytes) && content.find_first_not_of('\0') < bytes.size())
      ++files_.counts_.reuses;
    content.replace(at, bytes.size(), bytes);
    return status;
  }
  absl::StatusOr<std::string> Read(std::uint32_t id, std::uint64_t at, std::size_t size) override {
    ++files_.counts_.reads;
    return Content(id, at + size).substr(at, size);
  }
  absl::Status Sync(std::uint32_t id) override {
    REQUIRE(files_.view_.contains(id));
    ++files_.counts_.syncs;
    return files_.Issue({Kind::kSync, id});
  }

 private:
  std::string& Content(std::uint32_t id, std::uint64_t min_size) {
    const auto file = files_.view_.find(id);
    REQUIRE(file != files_.view_.end());
    REQUIRE(min_size <= file->second.size());
    return file->second;
  }

  SimFiles& files_;
};

std::unique_ptr<SegmentFiles> SimFiles::Open() { return std::make_unique<Handle>(*this); }

absl::Status SimFiles::Issue(Operation operation) {
  if (!failure_.ok()) {
    if (std::exchange(has_failed_, true)) return failure_;
    if (operation.kind == Kind::kCreate || operation.kind == Kind::kRemove) return failure_;
    if (operation.kind == Kind::kSync) operation.kind = Kind::kFailedSync;
    for (char& byte : operation.bytes) byte = static_cast<char>(~byte);
  }
  in_flight_.push_back(std::move(operation));
  ++counts_.operations;
  return failure_;
}

void SimFiles::Complete(std::uint64_t count) {
  REQUIRE(count <= counts_.operations);
  for (; completed() < count; in_flight_.pop_front()) Execute(in_flight_.front());
}

void SimFiles::Execute(const Operation& operation) {
  File& file = files_[operation.id];
  switch (operation.kind) {
    case Kind::kCreate:
      file = {std::string(operation.at, '\0'), std::string(operation.at, '\0'), {}};
      removed_.clear();  // a creation syncs the directory
      return;
    case Kind::kRemove:
      removed_[operation.id] = std::move(file);
      files_.erase(operation.id);
      return;
    case Kind::kWrite:
      file.cache.replace(operation.at, operation.bytes.size(), operation.bytes);
      for (std::size_t sector = operation.at / kSectorBytes * kSectorBytes;
           sector < operation.at + operation.bytes.size(); sector += kSectorBytes)
        file.dirty.insert(sector);
      return;
    case Kind::kSync:
      return file.WriteBack();
    case Kind::kFailedSync:
      return file.dirty.clear();
  }
}

void SimFiles::File::WriteBack() {
  for (const std::size_t sector : dirty)
    disk.replace(sector, kSectorBytes, cache, sector, kSectorBytes);
  dirty.clear();
}

void SimFiles::WriteBack() {
  for (auto& [id, file] : files_) file.WriteBack();
}

bool SimFiles::Kill(Choice& choice) {
  bool torn = false;
  if (!in_flight_.empty()) {
    Operation& interrupted = in_flight_.front();
    if (interrupted.kind == Kind::kCreate && choice.Below(2) == 0) {
      interrupted.at = choice.Below(interrupted.at + 1);
      Execute(interrupted);
    } else if (interrupted.kind == Kind::kWrite && !interrupted.bytes.empty()) {
      interrupted.bytes.resize(choice.Below(interrupted.bytes.size()));
      torn = !interrupted.bytes.empty();
      if (torn) Execute(interrupted);
    }
  }
  in_flight_.clear();
  failure_ = absl::OkStatus();
  has_failed_ = false;
  ResetView();
  return torn;
}

bool SimFiles::CutPower(Choice& choice) {
  REQUIRE(in_flight_.empty());
  for (auto& [id, file] : removed_) {
    if (choice.Below(2) == 0) files_.emplace(id, std::move(file));
  }
  removed_.clear();
  // When few sectors are lost, whole records survive behind a torn one.
  const std::uint64_t one_lost_in = std::uint64_t{2} << choice.Below(3);
  bool torn = false;
  for (auto& [id, file] : files_) {
    bool changed = false;
    for (const std::size_t sector : file.dirty) {
      const bool lost = choice.Below(one_lost_in) == 0;
      if (lost && choice.Below(2) == 0) continue;
      for (std::size_t at = sector; at < std::min(sector + kSectorBytes, file.disk.size()); ++at) {
        if (file.disk[at] == file.cache[at]) continue;
        file.disk[at] = lost ? static_cast<char>(choice.Bits()) : file.cache[at];
        changed = true;
      }
    }
    torn = torn || (changed && file.disk != file.cache);
    file.dirty.clear();
    file.cache = file.disk;
  }
  ResetView();
  return torn;
}

void SimFiles::ResetView() {
  view_.clear();
  for (const auto& [id, file] : files_) view_[id] = file.cache;
}

}  // namespace quorate::sim
