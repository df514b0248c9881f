#include "sim/machine/disk_damage.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "sim/machine/real_backends.h"
#include "storage/keys.h"
#include "storage/rows.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kMaxRowsInBlock = 8;
constexpr std::size_t kScrubStepBytes = 2048;

// One of the rows from `first` on, and those after it that share its block.
std::vector<std::string> BlockOf(const KvImage& rows, const std::string& first,
                                 std::uint64_t salt) {
  auto at = rows.lower_bound(first);
  const auto count = static_cast<std::uint64_t>(std::distance(at, rows.end()));
  if (count == 0) return {};
  std::advance(at, static_cast<std::ptrdiff_t>(Below(Mix(salt), count)));
  std::vector<std::string> keys;
  for (std::uint64_t left = 1 + Below(Mix(salt, 1), kMaxRowsInBlock); left > 0 && at != rows.end();
       --left, ++at)
    keys.push_back(at->first);
  return keys;
}

std::vector<std::string> StateBlockOf(const MemKv& map, std::uint64_t salt) {
  std::vector<std::string> keys = BlockOf(map.rows(), MapIdentityKey() + '\0', salt);
  if (keys.empty()) return keys;
  const std::optional<MapSpace> space = ParseMapSpace(keys.front());
  std::erase_if(keys, [&](const std::string& key) { return ParseMapSpace(key) != space; });
  return keys;
}

bool HasOutlines(const KvImage& log) {
  return log.contains(GroupKey(LogTag::kOutline, kSystemGroup));
}

}  // namespace

std::vector<std::string> DiskDamage::KeysAt(StorePart store, std::uint64_t salt) const {
  if (store == StorePart::kMap) return StateBlockOf(disk_.map, salt);
  if (const SegmentBackend* const segments = disk_.segments()) return segments->KeysAt(salt);
  std::vector<std::string> keys = BlockOf(disk_.log.rows(), StoreKey(LogTag::kEntry), salt);
  std::erase_if(keys, IsLogMetadataKey);
  return keys;
}

bool DiskDamage::Strike(StorePart store, std::uint64_t salt) {
  const bool has_hit = store == StorePart::kLog
                           ? StrikeLog(salt)
                           : StrikeRows(disk_.map, StateBlockOf(disk_.map, salt), salt);
  has_struck_ = has_struck_ || has_hit;
  return has_hit;
}

bool DiskDamage::StrikeRows(MemKv& store, const std::vector<std::string>& keys,
                            std::uint64_t salt) {
  bool any = false;
  for (const std::string& key : keys) {
    std::string original = store.rows().at(key);
    if (!store.CorruptRow(key, salt)) continue;
    originals_[{key, store.rows().at(key)}] = std::move(original);
    any = true;
  }
  return any;
}

std::vector<std::string> DiskDamage::UndoIn(KvImage& copy) const {
  std::vector<std::string> keys;
  for (const auto& [bad, original] : originals_) {
    const auto row = copy.find(bad.first);
    if (row == copy.end() || row->second != bad.second) continue;
    row->second = original;
    keys.push_back(bad.first);
  }
  return keys;
}

bool DiskDamage::StrikeLog(std::uint64_t salt) {
  if (!HasOutlines(disk_.log.DurableImage())) return false;
  if (SegmentBackend* const segments = disk_.segments()) return segments->Damage(salt);
  return StrikeRows(disk_.log, KeysAt(StorePart::kLog, salt), salt);
}

DiskDamage::Findings DiskDamage::ScrubStep() {
  const quorate::ScrubStep step = disk_.log_backend().Scrub(kScrubStepBytes);
  pass_has_found_damage_ = pass_has_found_damage_ || !step.damage.ok();
  if (!step.ends_pass) return {.in_log = !step.damage.ok(), .in_states = {}};
  is_scrubbing_ = false;
  Findings found{std::exchange(pass_has_found_damage_, false) || !disk_.log.corrupt_keys().empty(),
                 {}};
  for (const std::string& key : disk_.map.corrupt_keys()) {
    if (const std::optional<MapSpace> space = ParseMapSpace(key)) found.in_states.push_back(*space);
  }
  return found;
}

bool DiskDamage::Remains() const {
  const SegmentBackend* const segments = disk_.segments();
  return !disk_.log.corrupt_keys().empty() || !disk_.map.corrupt_keys().empty() ||
         (segments != nullptr && segments->has_damaged_files());
}

bool DiskDamage::IsInState(GroupId group) const {
  return std::ranges::any_of(disk_.map.corrupt_keys(), [group](const std::string& key) {
    return ParseMapSpace(key).value_or(MapSpace{kSystemGroup, {}}).group == group;
  });
}

std::set<std::string> DiskDamage::BadLogKeys() const {
  std::set<std::string> keys = disk_.log.corrupt_keys();
  if (const SegmentBackend* const segments = disk_.segments())
    keys.insert(segments->bad_keys().begin(), segments->bad_keys().end());
  return keys;
}

}  // namespace quorate::sim
