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

void MergeFeed::Restart(OriginId origin, OriginSeq merged) {
  handed_out_[origin] = merged;
  reading_.erase(origin);
}

void MergeFeed::Rewind(const LogSet& logs) {
  for (const auto& [origin, log] : logs.all()) handed_out_[origin] = log.merged();
}

void MergeFeed::StartMerges(EraContext& context, LogSet& logs, const LocalState& state) {
  for (auto& [origin, log] : logs.all()) {
    if (!state.has_state() || log.lacks()) {  // until a state arrives, the disk is enough
      log.TrimCache(context.options.cache_entries, context.options.cache_bytes, log.durable());
      continue;
    }
    const OriginSeq handed_out = handed_out_[origin];
    INVARIANT(handed_out <= log.last().seq);
    if (handed_out != log.merged() || handed_out == log.last().seq) continue;
    const OriginSeq first = Next(handed_out);
    if (log.IsCached(first)) {
      Merge(context, logs, origin, NextMergeBatch(context.options, log, first));
    } else {
      StartRead(context, logs, origin, first);
    }
  }
}

bool MergeFeed::IsMerging(const LogSet& logs, OriginId origin) const {
  const auto found = handed_out_.find(origin);
  return (found == handed_out_.end() ? OriginSeq() : found->second) != logs.at(origin).merged();
}

void MergeFeed::StartRead(EraContext& context, const LogSet& logs, OriginId origin,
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

bool MergeFeed::EndRead(OriginId origin, OriginSeq before) {
  const auto reading = reading_.find(origin);
  if (reading == reading_.end() || reading->second != Next(before)) return false;
  reading_.erase(reading);
  return true;
}

void MergeFeed::MergeRead(EraContext& context, const LogSet& logs, const LocalState& state,
                          OriginAt before, std::span<const OriginEntry> entries) {
  REQUIRE(!entries.empty());
  if (!state.has_state() || handed_out_[before.origin] != before.seq) return;
  SOMETIMES(!state.is_ready(), "era.replayed");
  const auto batch = PrefixWithinKeys(entries, context.options.max_entries);
  merge_sizes_[before.origin] = batch.size();
  Merge(context, logs, before.origin, batch);
}

void MergeFeed::Merge(EraContext& context, const LogSet& logs, OriginId origin,
                      std::span<const OriginEntry> entries) {
  OriginSeq& last = handed_out_[origin];
  const OriginSeq first = Next(last);
  last = OriginSeq(last.value() + entries.size());
  context.out.merges.push_back({.origin = origin,
                                .first = first,
                                .entries = {entries.begin(), entries.end()},
                                .after = logs.at(origin).WriteOf(last)});
}

}  // namespace quorate
