// engine/eventual/merge_feed.h — hands the entries of each log to the state store, in order.
//
// Model: one merge of an origin is in flight at a time, so entries that arrive meanwhile make the next one larger. Entries
//   that are not cached are read from the log store first. An origin has one such read in flight, which also serves peers
//   (entry_sender.h).
// Invariants: a merge waits for the write that holds its entries; nothing is merged without a state, or across a gap.
#pragma once
#include <cstddef>
#include <map>
#include <span>

#include "engine/eventual/era_context.h"
#include "engine/eventual/local_state.h"
#include "engine/eventual/log_set.h"

namespace quorate {

class MergeFeed {
 public:
  // The log was recovered, has skipped entries, or was replaced: nothing of it is in flight.
  void Restart(OriginId origin, OriginSeq merged);
  // The state was replaced or discarded: no merge is in flight.
  void Rewind(const LogSet& logs);
  // At the end of each step. Trims the caches of the logs that cannot be merged.
  void StartMerges(EraContext& context, LogSet& logs, const LocalState& state);
  bool IsMerging(const LogSet& logs, OriginId origin) const;

  // No effect while another read of the origin is in flight.
  void StartRead(EraContext& context, const LogSet& logs, OriginId origin, OriginSeq first);
  // Whether the entries after `before` are the ones being read. If so, that read ends.
  bool EndRead(OriginId origin, OriginSeq before);
  // The read has failed, and may be started again.
  void RetryRead(OriginId origin) { reading_.erase(origin); }
  // Merges entries that were read, if they are the next ones. Requires: there are some.
  void MergeRead(EraContext& context, const LogSet& logs, const LocalState& state, OriginAt before,
                 std::span<const OriginEntry> entries);

  friend bool operator==(const MergeFeed&, const MergeFeed&) = default;

 private:
  void Merge(EraContext& context, const LogSet& logs, OriginId origin,
             std::span<const OriginEntry> entries);

  std::map<OriginId, OriginSeq> handed_out_;     // the end of the last merge
  std::map<OriginId, OriginSeq> reading_;        // the first entry of the read in flight
  std::map<OriginId, std::size_t> merge_sizes_;  // entries in the last merge that was read
};

}  // namespace quorate
