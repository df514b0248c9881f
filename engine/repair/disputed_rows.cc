#include "engine/repair/disputed_rows.h"

#include <array>

#include "engine/rows/row.h"

namespace quorate {
namespace {

using Terms = std::vector<std::uint64_t>;

// Picks one term of each list so that they add up to `total`. It lists the sums of two halves, and looks for a pair.
std::optional<Terms> PickTerms(const std::vector<Terms>& lists, std::uint64_t total) {
  struct Half {
    std::vector<std::size_t> lists = {};
    Terms sums = {0};  // a position has one digit for each list, the last list's lowest
  };
  std::array<Half, 2> halves;
  Terms picked(lists.size());
  for (std::size_t i = 0; i < lists.size(); ++i) {
    if (lists[i].size() == 1) {
      picked[i] = lists[i].front();
      total -= picked[i];
      continue;
    }
    Half& half = halves[halves[0].sums.size() <= halves[1].sums.size() ? 0 : 1];
    if (half.sums.size() * lists[i].size() > DisputedRows::kMaxSumsPerHalf) return std::nullopt;
    half.lists.push_back(i);
    for (const std::uint64_t sum : std::exchange(half.sums, {})) {
      for (const std::uint64_t term : lists[i]) half.sums.push_back(sum + term);
    }
  }
  const auto pick = [&](const Half& half, std::size_t position) {
    for (std::size_t i = half.lists.size(); i-- > 0;) {
      const Terms& terms = lists[half.lists[i]];
      picked[half.lists[i]] = terms[position % terms.size()];
      position /= terms.size();
    }
  };
  std::map<std::uint64_t, std::size_t> first_half;
  for (std::size_t i = 0; i < halves[0].sums.size(); ++i) first_half.emplace(halves[0].sums[i], i);
  for (std::size_t i = 0; i < halves[1].sums.size(); ++i) {
    const auto match = first_half.find(total - halves[1].sums[i]);
    if (match == first_half.end()) continue;
    pick(halves[0], match->second);
    pick(halves[1], i);
    return picked;
  }
  return std::nullopt;
}

}  // namespace

void DisputedRows::OnRemoved(Table table, const MapRow& row) {
  auto found = rows_.find({table, row.key});
  if (found == rows_.end()) {
    if (rows_.size() == kMaxRows || bytes_ + row.key.size() + row.value.size() > kMaxBytes) return;
    found = rows_.try_emplace({table, row.key}).first;
    KeepVersion(found->second, DigestOfMapRow(table, row.key, row.value), row);
  }
  found->second.current = 0;
}

void DisputedRows::OnAdded(Table table, const MapRow& row) {
  const auto found = rows_.find({table, row.key});
  if (found == rows_.end()) return;
  found->second.current = DigestOfMapRow(table, row.key, row.value);
  KeepVersion(found->second, found->second.current, row);
}

void DisputedRows::KeepVersion(Row& row, std::uint64_t digest, const MapRow& version) {
  const std::size_t bytes = version.key.size() + version.value.size();
  if (bytes_ + bytes <= kMaxBytes && row.versions.try_emplace(digest, version.value).second)
    bytes_ += bytes;
}

// A donor that lags far behind lacks most rows, and each would multiply the combinations.
std::vector<MapChange> DisputedRows::FindChanges(std::uint64_t difference) const {
  std::vector<MapChange> changes = Search(difference, false);
  return changes.empty() ? Search(difference, true) : changes;
}

std::vector<MapChange> DisputedRows::Search(std::uint64_t difference, bool may_be_absent) const {
  std::vector<Terms> lists;
  std::uint64_t total = difference;
  for (const auto& [name, row] : rows_) {
    total += row.current;
    Terms& terms = lists.emplace_back();
    for (const auto& [digest, value] : row.versions) terms.push_back(digest);
    if (may_be_absent) terms.push_back(0);
  }
  const std::optional<Terms> picked = PickTerms(lists, total);
  std::vector<MapChange> changes;
  if (!picked) return changes;
  auto term = picked->begin();
  for (const auto& [name, row] : rows_) {
    const std::uint64_t digest = *term++;
    if (digest == row.current) continue;
    changes.push_back({name.first, name.second, std::nullopt});
    if (digest != 0) changes.back().value = row.versions.at(digest);
  }
  return changes;
}

}  // namespace quorate
