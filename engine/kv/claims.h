// engine/kv/claims.h — which nodes are waiting to commit procedures on contended keys.
//
// Model: a commit that fails its compares logs a claim on its keys. Every replica sees the claims in log order, and its
//   service holds back later writes of these keys (engine/service/claim_wait.h), so the claimant's next attempt succeeds.
//   Claims are hints. They are not stored, and no result of an entry depends on them.
// Limits: one claim for each node, and `max_claims` in all.
#pragma once
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "engine/base/bytes.h"
#include "engine/kv/txn.h"
#include "engine/options.h"

namespace quorate {

struct KeyClaim {
  std::uint64_t node = 0;
  std::uint64_t number = 0;              // its place in the queue, on this replica
  std::uint64_t until_ms = 0;            // in cluster time
  std::vector<std::uint32_t> keys = {};  // sorted checksums; empty: all keys
};

class KeyClaims {
 public:
  // A node that claims again keeps its place.
  void Apply(const ClaimOp& op, std::uint64_t now_ms, const KvLimits& limits) {
    auto own = std::find_if(claims_.begin(), claims_.end(),
                            [&op](const KeyClaim& claim) { return claim.node == op.node; });
    if (op.hold_ms == 0) {
      if (own != claims_.end()) claims_.erase(own);
      return;
    }
    if (own == claims_.end()) {
      if (claims_.size() == limits.max_claims) claims_.erase(claims_.begin());
      own = claims_.insert(claims_.end(), {.node = op.node, .number = ++last_number_});
    }
    own->until_ms = now_ms + op.hold_ms;
    own->keys.clear();
    const std::size_t count = op.keys.size() / sizeof(std::uint32_t);
    Decoder keys(op.keys);
    while (count <= limits.max_claimed_keys && own->keys.size() < count)
      own->keys.push_back(keys.U32());
    std::sort(own->keys.begin(), own->keys.end());
  }

  // In the order of their numbers. Some may have expired.
  const std::vector<KeyClaim>& all() const { return claims_; }

 private:
  std::vector<KeyClaim> claims_;
  std::uint64_t last_number_ = 0;
};

}  // namespace quorate
