// node/restored_mark.h — the operator's mark on a cluster that was restored as a whole, and the count of such restores.
//
// Model: DATA/RESTORED makes the cluster restart its histories (`RecoveredGroup::is_restored`). It then becomes DATA/restores, which
//   holds how often that has happened. Only nodes with equal counts link (net/peer/link.h), so a restored cluster never meets the
//   one that it was copied from. The mark counts as one more, and one rename replaces it, so a crash changes no count.
// Threads: any; all calls block.
#pragma once
#include <cstdint>
#include <string>

#include "absl/status/statusor.h"

namespace quorate {

struct RestoredMark {
  bool is_set = false;
  std::uint32_t restores = 0;  // this one included
};

absl::Status MarkRestored(const std::string& data);
absl::StatusOr<RestoredMark> ReadRestoredMark(const std::string& data);
// Removes the mark, and keeps its count.
void UnmarkRestored(const std::string& data, std::uint32_t restores);
// For a new member, which learns the count from its peers. false: the file could not be written.
bool StoreRestores(const std::string& data, std::uint32_t restores);

}  // namespace quorate
