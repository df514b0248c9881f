// engine/eventual/merge_feed.h — hands the entries of each log to the state store, in order.
//
// Model: one merge of an origin is in flight at a time, so entries that arrive meanwhile make the next one larger. Entries
//   that are not cached are read from the log store first. An origin has one such read in flight, which also serves peers
//   (entry_sender.h). A pending second merge (coverage.h) comes before the log's new entries.
// Invariants: a merge waits for the write that holds its entries; nothing is merged without a state, or across a gap.
#pragma once
#include <cstddef>
#include <map>
#include <set>
#include <span>

#include "engine/eventual/era_context.h"
#include "engine/eventual/local_state.h"
#include "engine/eventual/log_set.h"

namespace quorate {

class MergeFeed {
 public:
  // The log was recovered, was created, or has skipped entries: nothing of it is in flight.
  void Restart(WriterId origin, OriginSeq merged);
  // The state was replaced or discarded: no merge is in flight.
  void Rewind(const LogSet& logs);
  // At the end of each step. Trims the caches of the logs that cannot be merged.
  void StartMerges(EraContext& context, LogSet& logs, const LocalState& state);
  void OnMerged(WriterId origin) { redoing_.erase(origin); }
  // The log was deleted.
  void Forget(WriterId origin);

  // No effect while another read of the origin is in flight.
  void StartRead(EraContext& context, const LogSet& logs, WriterId origin, OriginSeq first);
  // Whether the entries after `before` are the ones being read. If so, that read ends.
  bool EndRead(WriterId origin, OriginSeq before);
  // The read has failed, and may be started again.
  void RetryRead(WriterId origin) { reading_.erase(origin); }
  // The entry to merge next; 0: a merge is in flight.
  OriginSeq NextOf(WriterId origin, const OriginLog& log, const LocalState& state);
  // Merges entries that were read, if they are the next ones. Requires: there are some.
  void MergeRead(EraContext& context, const LogSet& logs, const LocalState& state, OriginAt before,
                 std::span<const OriginEntry> entries);

  friend bool operator==(const MergeFeed&, const MergeFeed&) = default;

 private:
  void Merge(EraContext& context, const LogSet& logs, OriginAt first,
             std::span<const OriginEntry> entries);

  std::map<WriterId, OriginSeq> handed_out_;     // the end of the last merge
  std::map<WriterId, OriginSeq> reading_;        // the first entry of the read in flight
  std::map<WriterId, std::size_t> merge_sizes_;  // entries in the last merge that was read
  std::set<WriterId> redoing_;                   // a second merge is in flight
};

}  // namespace quorate
