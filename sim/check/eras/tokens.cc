#include "sim/check/eras/tokens.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "engine/kv/txn.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {
namespace {

std::set<std::string> KeysOfBlindTxns(std::string_view command) {
  std::set<std::string> keys;
  TxnBatch batch;
  if (!DecodeTxnBatch(TxnBatchOf(command).value_or(""), batch)) return keys;
  for (const Txn& txn : batch.txns) {
    const TxnShape shape = ShapeOf(txn);
    if (shape.is_blind) keys.insert(shape.keys.begin(), shape.keys.end());
  }
  return keys;
}

}  // namespace

void EraTokenCheck::CheckEra(const EraReplica& replica, std::uint32_t seen_era) {
  verdicts_.Expect(Check::kSeenIsShown, seen_era <= replica.id.era, [&] {
    return absl::StrCat(replica.Prefix(), "answers a client that has seen era ", seen_era);
  });
}

void EraTokenCheck::CheckRead(const EraReplica& replica, const VersionVector& seen,
                              const VersionVector* floor, const VersionVector& shown) {
  verdicts_.Expect(Check::kSeenIsShown, shown.Covers(seen), [&] {
    return absl::StrCat(replica.Prefix(), "shows ", Render(shown), " to a client that has seen ",
                        Render(seen));
  });
  const bool has_floor =
      floor == nullptr || shown.Covers(record_.holders.Surviving(replica.id, *floor));
  verdicts_.Expect(Check::kQuorumRead, has_floor, [&] {
    return absl::StrCat(replica.Prefix(), "shows ", Render(shown),
                        " to a quorum read that arrived when ", Render(*floor),
                        " was acknowledged by a majority");
  });
}

void EraTokenCheck::CheckBlindWrites(const EraReplica& replica, std::string_view command,
                                     OriginAt dot, const VersionVector& seen) {
  if (seen.empty()) return;
  const WritesByKey& writes = replica.era.entries.writes;
  for (const std::string& key : KeysOfBlindTxns(command)) {
    const auto of_key = writes.find(key);
    if (of_key == writes.end()) continue;
    const auto own = std::ranges::find(of_key->second, dot, &CreatedWrite::dot);
    if (own == of_key->second.end()) continue;
    for (const CreatedWrite& other : of_key->second) {
      if (other.dot == dot || !seen.Holds(other.dot)) continue;
      verdicts_.Expect(Check::kSeenIsShown, replica.era.Sees(*own, other), [&] {
        return absl::StrCat(replica.Prefix(), "does not see ", Show(other.dot), " for ", Show(dot),
                            ", whose client had seen it");
      });
    }
  }
}

void EraTokenCheck::CheckWrite(const EraReplica& replica, OriginAt dot, const VersionVector& seen,
                               const VersionVector& shown) {
  verdicts_.Expect(Check::kSeenIsShown, shown.Covers(seen), [&] {
    return absl::StrCat(replica.Prefix(), "answers a client that has seen ", Render(seen), " with ",
                        Render(shown));
  });
  const CreatedEntries& entries = replica.era.entries;
  const Stamp stamp = entries.Find(dot)->stamp;
  for (const OriginAt& last : seen.origins()) {
    const CreatedEntry* const earlier = entries.Find(last);
    if (earlier == nullptr) continue;
    verdicts_.Expect(Check::kSeenIsShown, earlier->stamp < stamp, [&] {
      return absl::StrCat(replica.Prefix(), "timestamps ", Show(dot), " before ", Show(last),
                          ", which its client had seen");
    });
  }
}

}  // namespace quorate::sim
