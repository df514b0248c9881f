#include "engine/kv/tombstone_runs.h"

#include <algorithm>
#include <utility>

#include "engine/rows/row.h"

namespace quorate {

const std::string* TombstoneRuns::EndOfRunAt(std::string_view key) const {
  for (const Run& run : runs_) {
    if (run.from <= key && key <= run.to) return &run.to;
  }
  return nullptr;
}

void TombstoneRuns::Add(std::string_view from, std::string_view to) {
  to = to.substr(0, max_key_bytes_);  // a prefix sorts earlier
  if (from.size() > max_key_bytes_ || to <= from) return;
  Run added{std::string(from), std::string(to)};
  std::erase_if(runs_, [&added](const Run& run) {
    if (run.to < added.from || added.to < run.from) return false;
    added = {std::min(added.from, run.from), std::max(added.to, run.to)};
    return true;
  });
  if (runs_.size() == max_runs_) runs_.erase(runs_.begin());
  runs_.push_back(std::move(added));
}

void TombstoneRuns::OnWrite(std::span<const MapChange> changes) {
  for (Run& run : runs_) {
    for (const MapChange& change : changes) {
      if (change.table != Table::kRow || !change.value || change.key < run.from ||
          change.key >= run.to)
        continue;
      if (RowView row; !DecodeRow(*change.value, row) || !row.tombstone())
        run.to = change.key.substr(0, max_key_bytes_);
    }
  }
  std::erase_if(runs_, [](const Run& run) { return run.to <= run.from; });
}

}  // namespace quorate
