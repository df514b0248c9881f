#include "engine/eventual/merge_feed.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "engine/eventual/merge_limit.h"

namespace quorate {
namespace {

// Requires: the entry `first` is cached.
std::vector<OriginEntry> NextMergeBatch(const EraOptions& options, const OriginLog& log,
                                        OriginSeq first) {
  std::vector<OriginEntry> entries;
  std::size_t bytes = 0;
  std::uint64_t keys = 0;
  for (OriginSeq at = first; at <= log.last().seq; at = Next(at)) {
    keys += KeyCountOf(log.At(at));
    if ((at > first && keys > options.max_entries) || bytes >= options.max_bytes) break;
    entries.push_back(log.At(at));
    bytes += CostOf(entries.back());
  }
  return entries;
}

}  // namespace

void MergeFeed::Restart(WriterId origin, OriginSeq merged) {
  handed_out_[origin] = merged;
  reading_.erase(origin);
}

void MergeFeed::Rewind(const LogSet& logs) {
  redoing_.clear();
  for (const auto& [origin, log] : logs.all()) handed_out_[origin] = log.merged();
}

void MergeFeed::StartMerges(EraContext& context, LogSet& logs, const LocalState& state) {
  for (auto& [origin, log] : logs.all()) {
    if (!state.has_state() || log.lacks()) {  // until a state arrives, the disk is enough
      log.TrimCache(context.options.cache_entries, context.options.cache_bytes, log.durable());
      continue;
    }
    const OriginSeq first = NextOf(origin, log, state);
    if (first == OriginSeq() || first > log.last().seq) continue;
    if (first <= log.dropped().seq) {  // a peer that was further in the Raft log had compacted them
      context.out.needs_state = true;
    } else if (log.IsCached(first)) {
      Merge(context, logs, {origin, first}, NextMergeBatch(context.options, log, first));
    } else {
      StartRead(context, logs, origin, first);
    }
  }
}

OriginSeq MergeFeed::NextOf(WriterId origin, const OriginLog& log, const LocalState& state) {
  const OriginSeq handed_out = handed_out_[origin];
  INVARIANT(handed_out <= log.last().seq);
  if (handed_out > log.merged() || redoing_.contains(origin)) return {};
  const OriginSeq redo = state.coverage().RedoOf(origin);
  return redo != OriginSeq() ? redo : Next(log.merged());
}

void MergeFeed::Forget(WriterId origin) {
  handed_out_.erase(origin);
  reading_.erase(origin);
  merge_sizes_.erase(origin);
  redoing_.erase(origin);
}

void MergeFeed::StartRead(EraContext& context, const LogSet& logs, WriterId origin,
                          OriginSeq first) {
  if (reading_.contains(origin)) return;
  std::size_t count = context.options.max_entries;
  // What does not fit into the merge would have to be read again.
  if (merge_sizes_.contains(origin) && first == Next(handed_out_[origin]))
    count = std::min(count, 2 * merge_sizes_[origin]);
  const OriginSeq last(std::min(logs.at(origin).last().seq.value(), first.value() + count - 1));
  reading_[origin] = first;
  context.out.reads.push_back({origin, first, last});
}

bool MergeFeed::EndRead(WriterId origin, OriginSeq before) {
  const auto reading = reading_.find(origin);
  if (reading == reading_.end() || reading->second != Next(before)) return false;
  reading_.erase(reading);
  return true;
}

void MergeFeed::MergeRead(EraContext& context, const LogSet& logs, const LocalState& state,
                          OriginAt before, std::span<const OriginEntry> entries) {
  REQUIRE(!entries.empty());
  const OriginLog& log = logs.at(before.origin);
  if (!state.has_state() || NextOf(before.origin, log, state) != Next(before.seq)) return;
  SOMETIMES(!state.is_ready(), "era.replayed");
  const auto batch = PrefixWithinKeys(entries, context.options.max_entries);
  merge_sizes_[before.origin] = batch.size();
  Merge(context, logs, {before.origin, Next(before.seq)}, batch);
}

void MergeFeed::Merge(EraContext& context, const LogSet& logs, OriginAt first,
                      std::span<const OriginEntry> entries) {
  const OriginLog& log = logs.at(first.origin);
  // One merge of a log is in flight at a time, and none leaves a gap.
  INVARIANT(handed_out_[first.origin] <= log.merged() && !redoing_.contains(first.origin));
  INVARIANT(first.seq <= Next(log.merged()));
  OriginSeq last(first.seq.value() + entries.size() - 1);
  if (first.seq <= log.merged()) {
    SOMETIMES(true, "era.merged_again");
    redoing_.insert(first.origin);
    last = std::min(last, log.merged());
    entries = entries.first(last.value() - first.seq.value() + 1);
  } else {
    handed_out_[first.origin] = last;
  }
  context.out.merges.push_back({.origin = first.origin,
                                .first = first.seq,
                                .entries = {entries.begin(), entries.end()},
                                .after = log.WriteOf(last)});
}

}  // namespace quorate
