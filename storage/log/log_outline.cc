#include "storage/log/log_outline.h"

#include <algorithm>
#include <utility>

#include "engine/base/bytes.h"
#include "engine/raft/codec.h"

namespace quorate {

Term LogOutline::TermAt(Index index) const {
  const auto after = std::upper_bound(terms.begin(), terms.end(), index,
                                      [](Index at, const TermRun& run) { return at < run.first; });
  return after == terms.begin() ? Term() : std::prev(after)->term;
}

bool LogOutline::Append(Index index, const Entry& entry) {
  const bool begins_run = terms.empty() || terms.back().term != entry.term;
  if (begins_run) terms.push_back({index, entry.term});
  if (entry.kind != EntryKind::kConfiguration) return begins_run;
  absl::StatusOr<Configuration> configuration = DecodeConfiguration(entry.payload.bytes());
  if (configuration.ok()) configurations.push_back({index, *std::move(configuration)});
  return true;
}

void LogOutline::Keep(Index start, Index last) {
  const Term first_term = TermAt(Next(start));
  std::erase_if(terms,
                [&](const TermRun& run) { return run.first <= Next(start) || run.first > last; });
  if (start < last) terms.insert(terms.begin(), {Next(start), first_term});
  std::erase_if(configurations, [&](const PlacedConfiguration& placed) {
    return placed.index <= start || placed.index > last;
  });
}

std::string LogOutline::Encode() const {
  std::string content;
  Encoder out(content);
  out.Varint(terms.size());
  for (const TermRun& run : terms) EncodeEntryId({run.first, run.term}, out);
  out.Varint(configurations.size());
  for (const PlacedConfiguration& placed : configurations) {
    out.Varint(placed.index.value());
    EncodeConfiguration(placed.configuration, out);
  }
  return content;
}

std::optional<LogOutline> LogOutline::Decode(std::string_view content, EntryId start, Index last) {
  constexpr std::size_t kMinItemBytes = 2;
  Decoder in(content);
  LogOutline outline;
  EntryId previous = start;
  for (std::uint64_t left = in.CountOf(kMinItemBytes); left > 0 && in.ok(); --left) {
    const EntryId run = DecodeEntryId(in);
    const bool follows = outline.terms.empty()
                             ? run.index == Next(start.index) && run.term >= start.term
                             : run.index > previous.index && run.term > previous.term;
    if (!follows || run.index > last) in.Fail();
    outline.terms.push_back({run.index, run.term});
    previous = run;
  }
  Index placed = start.index;
  for (std::uint64_t left = in.CountOf(kMinItemBytes); left > 0 && in.ok(); --left) {
    const Index index(in.Varint());
    if (index <= std::exchange(placed, index) || index > last) in.Fail();
    outline.configurations.push_back({index, DecodeConfiguration(in)});
  }
  if (!in.done() || outline.terms.empty() != (last == start.index)) return std::nullopt;
  return outline;
}

}  // namespace quorate
