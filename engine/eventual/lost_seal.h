// engine/eventual/lost_seal.h — sealed entries that this replica's state has, and its leader's snapshots lack.
//
// Model: after an unnoticed restore, a majority can continue without a seal that was committed. The sealed logs are deleted, so
//   those entries never spread again, and a snapshot would overwrite their last copy.
// Source: docs/internals/old-disks.md.
#pragma once
#include <algorithm>
#include <memory>

#include "engine/eventual/vector.h"

namespace quorate {

class LostSeal {
 public:
  // Compares a complete snapshot with the table of `own`. It keeps a table that does not fit, because a stopped era forgets its own.
  bool Lacks(const VersionVector& snapshot, const VersionVector& own) {
    if (table_ == nullptr) table_ = own.sealed();
    if (table_ == nullptr) return false;
    const auto lacked = std::ranges::find_if(table_->ends.ends(), [&](const OriginEnd& end) {
      return !snapshot.Holds({end.origin, end.place.seq});
    });
    if (lacked == table_->ends.ends().end()) {
      *this = {};
      return false;
    }
    lacked_ = {lacked->origin, lacked->place.seq};
    refused_seal_ = snapshot.seal();
    return true;
  }
  // Judges a snapshot whose table has not arrived yet, which saves its transfer.
  bool StillLacks(const VersionVector& snapshot) const {
    return table_ != nullptr && snapshot.seal() == refused_seal_ && !snapshot.Holds(lacked_);
  }

 private:
  std::shared_ptr<const SealedLogs> table_;
  OriginAt lacked_;
  Index refused_seal_;
};

}  // namespace quorate
