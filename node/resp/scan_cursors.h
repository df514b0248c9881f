// node/resp/scan_cursors.h — where the scans of clients have come to.
//
// Model: SCAN gives its client a number to go on by, and a namespace is in the order of its keys: so the node keeps the next
//   key under that number. A scan has two places: the last one, and the one before, should the reply have been lost. The oldest
//   scans go when there are too many; a client whose number is not known any more starts over. Numbers stay below 2^53, for
//   clients whose numbers are floating-point.
// Limits: kMost. Errors: none. Threads: one.
#pragma once
#include <cstdint>
#include <optional>
#include <string>

#include "absl/container/btree_map.h"
#include "engine/base/prf.h"
#include "engine/base/strong.h"
#include "engine/base/time.h"

namespace quorate {

class ScanCursors {
 public:
  static constexpr std::size_t kMost = 10'000;

  // Numbers begin anywhere: one of another node or life, taken for this one's, would skip keys in silence.
  ScanCursors(NodeId node, WallTime started)
      : last_(Mix(Mix(node.value()) ^ static_cast<std::uint64_t>(started.ns)) >> 12) {}

  // `from`: by which number the client had come; 0 = this is the scan's first page.
  std::uint64_t Keep(GroupId group, std::uint64_t from, std::string next) {
    const auto before = kept_.find(from);
    if (before != kept_.end()) kept_.erase(before->second.before);
    kept_[++last_] = Place{group, from, std::move(next)};
    if (kept_.size() > kMost) kept_.erase(kept_.begin());
    return last_;
  }
  std::optional<std::string> Find(GroupId group, std::uint64_t cursor) const {
    const auto at = kept_.find(cursor);
    if (at == kept_.end() || at->second.group != group) return std::nullopt;
    return at->second.next;
  }

 private:
  struct Place {
    GroupId group;
    std::uint64_t before = 0;
    std::string next;
  };
  std::uint64_t last_;
  absl::btree_map<std::uint64_t, Place> kept_;
};

}  // namespace quorate
