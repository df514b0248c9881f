// storage/recovery/salvage_merge.h — fills the lost ranges of a damaged state with the rows of other copies.
//
// Model: a table is *exact* again if some choice of copies makes it match its digest in the state's meta row. Otherwise each
//   key gets its latest readable version, which may be stale. Sessions and history are of use only if they are exact.
// Errors: the stores'; the first is kept in `status`.
#pragma once
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "storage/recovery/salvage_source.h"

namespace quorate {

class StateMerge {
 public:
  // Both must outlive the merge. `others` are in the order of their positions.
  StateMerge(OverlaidStore& store, const MapSpace& space, std::span<const StateCopy> others)
      : store_(store), space_(space), others_(others) {}

  // Whether the tables now add up to `digest`. If not, they are unchanged.
  bool FillExactly(std::span<const Table> tables, std::uint64_t digest);
  // Lists the keys that it has filled in, and removes them from the store's lost ranges.
  std::vector<std::string> FillRows(Mode mode);
  std::uint64_t DigestOfTables(std::span<const Table> tables);
  const absl::Status& status() const { return status_; }

 private:
  struct Gap {
    Table table;
    std::string from;
    std::optional<std::string> to;
  };

  std::vector<Gap> GapsIn(Table table) const;
  static std::vector<Gap> ReadableParts(const Gap& gap, const StateCopy& other);
  // Writes the rows of `other` that `accepts`.
  void Copy(const Gap& gap, const StateCopy& other, absl::FunctionRef<bool(const MapRow&)> accepts);
  void Replace(const Gap& gap, const StateCopy& other);
  void FillRowsOf(const Gap& gap, Mode mode, std::vector<std::string>& doubts);
  KvDeleteRange KeysOf(const Gap& gap) const;
  std::uint64_t DigestOfGaps(std::span<const Gap> gaps);

  OverlaidStore& store_;
  const MapSpace space_;
  std::span<const StateCopy> others_;
  absl::Status status_;
};

}  // namespace quorate
