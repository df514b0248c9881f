#include "storage/log/entry_survey.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

constexpr std::uint32_t kUnreadable = std::numeric_limits<std::uint32_t>::max();

}  // namespace

EntrySurvey::EntrySurvey(LogImage& image, std::uint32_t seed) : image_(image), seed_(seed) {
  for (std::size_t i = 0; i < image.recovered.groups.size(); ++i) {
    const RecoveredGroup& group = image.recovered.groups[i];
    const auto add = [&](std::uint32_t era, WriterId origin, auto start, auto last) {
      if (start == last) return;
      logs_[{group.group, era, origin}] = {i, start.value(),
                                           std::vector(last.value() - start.value(), kUnreadable)};
    };
    add(0, WriterId(), group.start.entry.index, group.last);
    for (const RecoveredOrigin& origin : group.origins)
      add(origin.era, origin.origin, origin.dropped.seq, origin.last.seq);
  }
}

void EntrySurvey::OnRow(const LogKey& key, const KvRow& row) {
  const bool is_raft = key.tag == LogTag::kEntry;
  const std::uint64_t number = is_raft ? key.index.value() : key.seq.value();
  const auto found = logs_.find({key.group, key.era, key.origin});
  if (found == logs_.end() || is_raft != (key.origin == WriterId()))
    return image_.leftover_keys.push_back(row.key);
  Log& log = found->second;
  if (number <= log.start || number > log.start + log.sizes.size() ||
      (is_raft && key.generation != image_.recovered.groups[log.group].start.generation))
    return image_.leftover_keys.push_back(row.key);
  log.sizes[number - log.start - 1] =
      static_cast<std::uint32_t>(SizeOf(log, key, row).value_or(kUnreadable));
}

std::optional<std::size_t> EntrySurvey::SizeOf(const Log& log, const LogKey& key,
                                               const KvRow& row) const {
  const std::optional<std::string_view> content = Unseal(row.key, row.value, seed_);
  if (!content) return std::nullopt;
  if (key.tag == LogTag::kOriginEntry) {
    const std::optional<OriginEntryRow> entry = DecodeOriginEntry(*content);
    return entry ? std::optional(entry->entry.payload.size()) : std::nullopt;
  }
  const std::optional<EntryRow> entry = DecodeEntryRow(*content);
  if (!entry || entry->entry.term != image_.outlines[log.group].TermAt(key.index))
    return std::nullopt;
  return entry->entry.payload.size();
}

absl::Status EntrySurvey::Finish() {
  for (auto& [id, log] : logs_) {
    const auto& [group, era, origin] = id;
    const auto first = std::find(log.sizes.begin(), log.sizes.end(), kUnreadable);
    if (first != log.sizes.end()) {
      const std::string name =
          group == kSystemGroup ? "system group" : absl::StrCat("group ", group.value());
      absl::Status damage = absl::DataLossError(absl::StrCat(
          "log store: ", name,
          origin == WriterId() ? "" : absl::StrCat(", era ", era, ", origin ", Render(origin)),
          ", entry ", log.start + 1 + static_cast<std::uint64_t>(first - log.sizes.begin()),
          ": missing or corrupt (", std::count(first, log.sizes.end(), kUnreadable), " of ",
          log.sizes.size(), " entries are)"));
      if (group == kSystemGroup) return damage;
      image_.damage.Update(damage);
      std::replace(first, log.sizes.end(), kUnreadable, std::uint32_t{0});
    }
    image_.sizes.push_back({group, era, origin, std::move(log.sizes)});
  }
  // As the rows are ordered: Raft logs first.
  std::stable_partition(image_.sizes.begin(), image_.sizes.end(),
                        [](const RecoveredSizes& log) { return log.origin == WriterId(); });
  image_.recovered.has_unreadable_entries = !image_.damage.ok();
  return absl::OkStatus();
}

}  // namespace quorate
