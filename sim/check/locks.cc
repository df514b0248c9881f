#include "sim/check/locks.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::sim {
namespace {

const history::KeyValue* OldestContender(const KeyValues& rows, const std::string& name) {
  const history::KeyValue* oldest = nullptr;
  const std::string prefix = name + '/';
  for (auto row = rows.lower_bound(prefix); row != rows.end() && row->first.starts_with(prefix);
       ++row) {
    if (oldest == nullptr || row->second.created < oldest->created) oldest = &row->second;
  }
  return oldest;
}

// Lock calls are history requests, so only a flush deletes the key in a plain write.
bool WasFlushed(const std::map<std::int64_t, ModelRevision>& revisions, const std::string& key) {
  const auto deletes = [&](const history::Change& change) {
    return change.is_delete && change.row.key == key;
  };
  return std::ranges::any_of(revisions, [&](const auto& one) {
    return !one.second.is_ordered && std::ranges::any_of(one.second.changes, deletes);
  });
}

}  // namespace

// Only one lease can have the oldest key, and a holder without it could be overtaken at any time.
void LockCheck::Verify(const HistoryState& committed,
                       const std::map<std::int64_t, ModelRevision>& revisions) const {
  if (!committed.is_on()) return;
  for (const auto& entry : holders_) {
    const Holder& holder = entry.second;
    if (!committed.leases.contains(holder.lease)) continue;
    const history::KeyValue* const oldest = OldestContender(*committed.rows, holder.name);
    const bool is_first =
        oldest != nullptr && oldest->key == holder.key && oldest->lease == holder.lease;
    verdicts_.Expect(Check::kLockHasOneHolder, is_first || WasFlushed(revisions, holder.key), [&] {
      return absl::StrCat("lock client ", entry.first, " holds ", holder.key,
                          " on a live lease, but ",
                          oldest == nullptr ? "the lock is free" : oldest->key + " is first");
    });
  }
}

}  // namespace quorate::sim
