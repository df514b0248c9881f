// engine/repair/skipped_writes.h — takes the writes that this node's logs have skipped from a peer's rows.
//
// Model: after an adoption, the state lacks the adopted branch. The rows of the other branch do no harm, because their republished
//   copies replace them. One scan of a peer's state turns each row of the skipped origins back into a write, to be merged as usual.
//   A write that is no row any more has lost to another one, so the new state must then merge all that the peer has.
// Requires: the peer has applied no more of the Raft log than this node.
// Source: docs/internals/adr/0020-forked-origins.md.
#pragma once
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "engine/rebuild_step.h"
#include "engine/repair/row_pages.h"
#include "engine/rows/meta.h"

namespace quorate {

class SkippedWrites {
 public:
  SkippedWrites(std::vector<OriginId> origins, const KvMeta& own);

  const std::vector<OriginId>& origins() const { return origins_; }
  // Empty: the scan is over.
  Payload NextRange() const { return range_ ? EncodeRowRange(*range_) : Payload(); }
  // false: it is malformed, or has unreadable rows.
  bool AddPage(std::string_view bytes);
  // Some writes of the last page.
  std::optional<rebuild::Merge> TakeWrites();
  // What a state at `own` holds after it has merged the writes of one at `peers`.
  VersionVector Combine(const VersionVector& own, const VersionVector& peers) const;

 private:
  std::vector<OriginId> origins_;
  std::uint32_t era_;
  Stamp horizon_;  // this node has merged the writes up to here, and may have collected them
  std::optional<RowRange> range_ = RowRange{Table::kRow};
  std::map<OriginId, std::vector<OriginEntry>> writes_;
};

}  // namespace quorate
