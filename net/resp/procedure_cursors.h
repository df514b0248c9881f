// net/resp/procedure_cursors.h — the SCAN cursors of one script or MULTI.
//
// Model: a script may page through many cursors, so they stay private while it runs. The last two of each scan are then
//   shared like those of a plain SCAN (scan_cursors.h). They replace no earlier cursor, because the run may not count.
// Threads: the script thread.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include <map>
#include "engine/api/procedure.h"
#include "net/resp/scan_cursors.h"

namespace quorate {

class ProcedureCursors {
 public:
  // Both must outlive the procedure's runs.
  ProcedureCursors(ScanCursors& numbers, SharedCache& cache) : numbers_(numbers), cache_(cache) {}

  // nullopt: this node does not know the cursor.
  std::optional<std::string> PositionOf(service::ProcedureRows& rows, std::uint64_t cursor) const {
    if (const auto own = issued_.find(cursor); own != issued_.end()) return own->second.position;
    SharedCache::Value entry;
    rows.WithLoopPaused([&] { entry = cache_.Find(ScanCursors::KeyOf(rows.group(), cursor)); });
    if (entry == nullptr) return std::nullopt;
    return std::string(ScanCursors::PositionIn(*entry));
  }
  // Returns the cursor for the position `next`. `from`: the cursor that the scan was given.
  std::uint64_t Issue(std::uint64_t from, std::string_view next) {
    if (const auto last = issued_.find(from); last != issued_.end())
      issued_.erase(std::uint64_t{last->second.from});
    if (issued_.size() == kMaxCursors) issued_.erase(issued_.begin());
    return issued_.try_emplace(numbers_.NextNumber(), Issued{from, std::string(next)}).first->first;
  }
  // At the end of a run, because the next script of the round may find a cursor in a key.
  void Share(service::ProcedureRows& rows) {
    if (issued_.empty()) return;
    rows.WithLoopPaused([&] {
      for (const auto& [cursor, issued] : issued_)
        ScanCursors::Keep(cache_, rows.group(), 0, cursor, issued.position);
    });
    issued_.clear();
  }

 private:
  static constexpr std::size_t kMaxCursors = 256;

  struct Issued {
    std::uint64_t from = 0;
    std::string position;
  };

  ScanCursors& numbers_;
  SharedCache& cache_;
  std::map<std::uint64_t, Issued> issued_;
};

}  // namespace quorate
