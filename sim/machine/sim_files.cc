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
    for (const auto& [id, bytes] : files_.view_) {
      if (!files_.lost_.contains(id)) list.push_back({id, bytes.size()});
    }
    return list;
  }
  absl::Status Create(const File& file, bool /*filled*/) override {
    absl::Status status = files_.Issue({Kind::kCreate, file.id, file.size});
    if (!status.ok()) return status;
    files_.view_[file.id].assign(file.size, '\0');
    files_.lost_.erase(file.id);
    files_.truncated_.erase(file.id);
    Heal(file.id, 0, file.size);
    return status;
  }
  absl::Status Remove(std::uint32_t id) override {
    REQUIRE(files_.view_.contains(id) || files_.lost_.contains(id));
    absl::Status status = files_.Issue({Kind::kRemove, id});
    if (status.ok()) files_.view_.erase(id);
    return status;
  }
  absl::Status Write(std::uint32_t id, std::uint64_t at, std::string_view bytes) override {
    if (IsGone(id)) return absl::DataLossError("the file is missing");
    std::string& content = Content(id, at + bytes.size());
    absl::Status status = files_.Issue({Kind::kWrite, id, at, std::string(bytes)});
    if (!status.ok()) return status;
    if (at == 0 && !content.starts_with(bytes) && content.find_first_not_of('\0') < bytes.size())
      ++files_.counts_.reuses;
    content.resize(std::max<std::size_t>(content.size(), at + bytes.size()));
    content.replace(at, bytes.size(), bytes);
    Heal(id, at, bytes.size());
    return status;
  }
  absl::StatusOr<std::string> Read(std::uint32_t id, std::uint64_t at, std::size_t size) override {
    ++files_.counts_.reads;
    return ReadUncached(id, at, size);
  }
  absl::StatusOr<std::string> ReadUncached(std::uint32_t id, std::uint64_t at,
                                           std::size_t size) override {
    if (IsGone(id)) return absl::DataLossError("the file is missing");
    const std::string& content = Content(id, at + size);
    if (at + size > content.size()) return absl::DataLossError("the file was truncated");
    const auto sector = files_.unreadable_.lower_bound({id, at / kSectorBytes * kSectorBytes});
    if (size > 0 && sector != files_.unreadable_.lower_bound({id, at + size}))
      return absl::DataLossError("unreadable sector");
    return content.substr(at, size);
  }
  std::size_t block_bytes() const override { return kSectorBytes; }
  absl::Status Sync(std::uint32_t id) override {
    REQUIRE(files_.view_.contains(id) || files_.lost_.contains(id));
    ++files_.counts_.syncs;
    return files_.Issue({Kind::kSync, id});
  }

 private:
  bool IsGone(std::uint32_t id) const {
    return files_.lost_.contains(id) && !files_.view_.contains(id);
  }
  void Heal(std::uint32_t id, std::size_t at, std::size_t size) {
    if (size == 0) return;
    auto& sectors = files_.unreadable_;
    sectors.erase(sectors.lower_bound({id, at / kSectorBytes * kSectorBytes}),
                  sectors.lower_bound({id, at + size}));
  }
  std::string& Content(std::uint32_t id, std::uint64_t min_size) {
    const auto file = files_.view_.find(id);
    REQUIRE(file != files_.view_.end());
    REQUIRE(min_size <= file->second.size() || files_.truncated_.contains(id));
    return file->second;
  }

  SimFiles& files_;
};

std::unique_ptr<SegmentFiles> SimFiles::Open() { return std::make_unique<Handle>(*this); }

std::string_view SimFiles::Content(std::uint32_t file) const {
  return view_.contains(file) ? view_.at(file) : std::string_view();
}

SimFiles::Extent SimFiles::LastWrite() const {
  const auto last =
      std::ranges::find(in_flight_.rbegin(), in_flight_.rend(), Kind::kWrite, &Operation::kind);
  return last == in_flight_.rend() ? Extent() : Extent{last->id, last->at, last->bytes};
}

bool SimFiles::Holds(const Extent& extent) const {
  const std::string_view content = Content(extent.file);
  return extent.at <= content.size() && content.substr(extent.at).starts_with(extent.bytes);
}

absl::Status SimFiles::Issue(Operation operation) {
  if (!failure_.ok()) {
    if (std::exchange(has_failed_, true)) return failure_;
    if (operation.kind == Kind::kCreate || operation.kind == Kind::kRemove) return failure_;
    if (operation.kind == Kind::kSync) operation.kind = Kind::kFailedSync;
    // As in a power cut, records that a recovery writes again in place stay intact.
    std::string_view old = Content(operation.id);
    old.remove_prefix(std::min<std::size_t>(operation.at, old.size()));
    std::for_each(std::ranges::mismatch(operation.bytes, old).in1, operation.bytes.end(),
                  [](char& byte) { byte = static_cast<char>(~byte); });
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
  if (operation.kind != Kind::kCreate && !files_.contains(operation.id)) return;  // it was lost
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
      file.cache.resize(std::max(file.cache.size(), operation.at + operation.bytes.size()));
      file.disk.resize(file.cache.size());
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
  for (const auto& [id, file] : files_) {
    view_[id] = file.cache;
    lost_.erase(id);
  }
}

// ---- damage --------------------------------------------------------------------------------------

std::optional<SimFiles::Damage> SimFiles::Inject(Choice& choice) {
  return Inject(static_cast<DamageKind>(choice.Below(kDamageKinds)), choice);
}

std::optional<SimFiles::Damage> SimFiles::Inject(DamageKind kind, Choice& choice) {
  const std::optional<std::uint32_t> picked = PickFile(choice);
  if (!picked) return std::nullopt;
  const std::uint32_t id = *picked;
  const std::size_t size = view_.at(id).size();
  const std::size_t at = PickOffset(id, choice);
  const std::size_t sector = at / kSectorBytes * kSectorBytes;
  switch (kind) {
    case DamageKind::kFlipBit: {
      const auto flipped = static_cast<char>(view_.at(id)[at] ^ (1 << choice.Below(8)));
      Overwrite(id, at, std::string(1, flipped));
      return Damage{kind, id, at, 1};
    }
    case DamageKind::kUnreadableSector:
      unreadable_.insert({id, sector});
      [[fallthrough]];
    case DamageKind::kZeroSector:
      Overwrite(id, sector, std::string(kSectorBytes, '\0'));
      break;
    case DamageKind::kMisdirect:
      Overwrite(id, sector, PickSector(sector, choice));
      break;
    case DamageKind::kLoseFile:
      files_.erase(id);
      lost_.insert(id);
      if (choice.Below(2) == 0 && !keeps_lost_files_open_) view_.erase(id);
      return Damage{kind, id, 0, size};
    case DamageKind::kTruncate:
      Truncate(id, at);
      return Damage{kind, id, at, size - at};
  }
  return Damage{kind, id, sector, std::min(kSectorBytes, size - sector)};
}

// Only files whose creation has completed.
std::optional<std::uint32_t> SimFiles::PickFile(Choice& choice) const {
  std::vector<std::uint32_t> ids;
  for (const auto& [id, bytes] : view_) {
    const bool is_pending = std::ranges::any_of(in_flight_, [id = id](const Operation& operation) {
      return operation.kind == Kind::kCreate && operation.id == id;
    });
    if (!bytes.empty() && files_.contains(id) && !is_pending) ids.push_back(id);
  }
  if (ids.empty()) return std::nullopt;
  return ids[choice.Below(ids.size())];
}

// The first and the last bytes written are favored: a header, and a last record.
std::size_t SimFiles::PickOffset(std::uint32_t id, Choice& choice) const {
  const std::string& bytes = view_.at(id);
  const std::size_t last = bytes.find_last_not_of('\0');
  const std::uint64_t aim = choice.Below(8);
  if (last == std::string::npos || aim == 0) return choice.Below(bytes.size());
  const std::size_t near = std::min(last + 1, kSectorBytes);
  if (aim == 1) return choice.Below(near);
  if (aim == 2) return last - choice.Below(near);
  return choice.Below(last + 1);
}

// Half are from the victim's offset, where records look most plausible.
std::string SimFiles::PickSector(std::size_t victim_at, Choice& choice) const {
  const std::optional<std::uint32_t> id = PickFile(choice);
  if (!id) return {};
  const std::string& bytes = view_.at(*id);
  const bool is_aligned = choice.Below(2) == 0 && victim_at < bytes.size();
  const std::size_t at = is_aligned ? victim_at : PickOffset(*id, choice);
  return bytes.substr(at / kSectorBytes * kSectorBytes, kSectorBytes);
}

void SimFiles::Overwrite(std::uint32_t id, std::size_t at, std::string_view bytes) {
  File& file = files_.at(id);
  for (std::string* const copy : {&view_.at(id), &file.cache, &file.disk}) {
    if (at >= copy->size()) continue;
    const std::string_view part = bytes.substr(0, copy->size() - at);
    copy->replace(at, part.size(), part);
  }
}

void SimFiles::Truncate(std::uint32_t id, std::size_t size) {
  File& file = files_.at(id);
  for (std::string* const copy : {&view_.at(id), &file.cache, &file.disk})
    copy->resize(std::min(size, copy->size()));
  file.dirty.erase(file.dirty.lower_bound(size), file.dirty.end());
  truncated_.insert(id);
}

}  // namespace quorate::sim
