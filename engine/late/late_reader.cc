#include "engine/late/late_reader.h"

#include <algorithm>

namespace quorate {
namespace {

OriginPlace EndOfEntries(OriginPlace place, const std::vector<OriginEntry>& entries) {
  for (const OriginEntry& entry : entries)
    place = {Next(place.seq), entry.stamp, ChainOf(place.chain, Next(place.seq), entry)};
  return place;
}

}  // namespace

bool LatePage::Continues(OriginPlace place) const { return EndOfEntries(place, entries) == end; }

void LateReader::Read(StepContext& step, const LateLogId& id, const OriginLog& log,
                      OriginSeq after) {
  REQUIRE(!is_reading());
  REQUIRE(log.dropped().seq <= after && after < log.last().seq);
  after_ = after;
  end_ = log.last();
  Request(step, id, Next(after));
}

void LateReader::Request(StepContext& step, const LateLogId& id, OriginSeq first) {
  REQUIRE(after_ < first);
  REQUIRE(first <= end_.seq);
  const EraOptions& options = step.options.era;
  const std::size_t count = std::min(options.max_entries, step.options.max_late_page_entries);
  const OriginSeq last = std::min(end_.seq, OriginSeq(first.value() + count - 1));
  probed_ = std::min(last, OriginSeq(first.value() + OriginRead::kEntriesProbed - 1));
  request_ = step.last_port_request = Next(step.last_port_request);
  step.out.Emit(ReadOrigin{request_, id.group, id.era, id.origin, first, last,
                           std::min(options.max_bytes, step.options.max_late_page_bytes)});
}

std::optional<LatePage> LateReader::OnRead(StepContext& step, const OriginLog& log,
                                           const OriginRead& read) {
  REQUIRE(is_reading());
  REQUIRE(Awaits(read));
  request_ = {};
  if (log.dropped().seq > after_) return std::nullopt;
  if (read.entries.empty() && probed_ < end_.seq) {
    Request(step, {read.group, read.era, read.origin}, Next(probed_));
    return std::nullopt;
  }
  OriginPlace end = end_;
  if (!read.entries.empty()) end = read.ok ? EndOfEntries(read.before, read.entries) : read.before;
  return LatePage{end.seq.value() - after_.value() - read.entries.size(), read.entries, end};
}

}  // namespace quorate
