// storage/state/readable_scan.h — scans the state store and steps over the key ranges that cannot be read.
//
// Model: when a scan fails with DataLoss, shorter scans find where the damage begins and ends. They bisect the key space, with
//   keys read as fractions in base 256.
// Invariants: each key is either covered by a scan that succeeded or reported as lost, so an older version of a row never
//   takes the place of an unreadable one. A lost range may include readable rows at its ends.
// Limits: keys below "\xff". A lost range costs up to 3,000 scans. Its ends are exact in their first 128 bytes; that halves
//   after every 64 ranges, which bounds their number.
// Errors: the reader's, except DataLoss. Threads: one.
#pragma once
#include <cstddef>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "storage/kv.h"
#include "storage/state/lost_ranges.h"

namespace quorate {

class ReadableScan {
 public:
  // `reader` must outlive the scan.
  ReadableScan(const KvReader& reader, std::string from)
      : reader_(reader), next_(std::move(from)) {}

  // The next readable rows; none at the end. Near damage it can return fewer than `limit` allows.
  absl::StatusOr<std::vector<KvRow>> Next(KvLimit limit);
  // Continues at `key`, unless the scan is past it.
  void SkipTo(const std::string& key);
  // The ranges that were stepped over so far.
  const LostRanges& lost() const { return lost_; }

 private:
  // Appends one page of the rows below `to` and moves past them.
  absl::Status ReadUpTo(const std::string& to, KvLimit limit, std::vector<KvRow>& rows);
  // Reads until `rows` is full, or else up to the damage and then steps over it.
  absl::Status ApproachDamage(KvLimit limit, std::vector<KvRow>& rows);
  absl::StatusOr<std::string> FindEndOfDamage() const;
  absl::StatusOr<bool> IsReadable(const std::string& key) const;
  std::size_t precision_bytes() const;

  const KvReader& reader_;
  std::string next_;
  LostRanges lost_;
};

}  // namespace quorate
