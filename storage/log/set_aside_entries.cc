#include "storage/log/set_aside_entries.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "storage/keys.h"
#include "storage/log/log_image.h"
#include "storage/log/segment_survey.h"
#include "storage/mem_kv.h"

namespace quorate {
namespace {

bool IsListedEntry(const LogImage& image, std::string_view row_key, std::string_view value) {
  const std::optional<LogKey> key = ParseLogKey(row_key);
  const std::optional<std::string_view> content =
      Unseal(row_key, value, SeedOf(image.recovered.identity));
  if (!key || !content) return false;
  const std::vector<RecoveredGroup>& groups = image.recovered.groups;
  const auto group = std::ranges::find(groups, key->group, &RecoveredGroup::group);
  if (group == groups.end()) return false;
  if (key->tag == LogTag::kOriginEntry) {
    return std::ranges::any_of(group->origins, [&key](const RecoveredOrigin& log) {
      return log.era == key->era && log.origin == key->origin && log.dropped.seq < key->seq &&
             key->seq <= log.last.seq;
    });
  }
  if (key->tag != LogTag::kEntry || key->generation != group->start.generation ||
      key->index <= group->start.entry.index || key->index > group->last)
    return false;
  const std::optional<EntryRow> row = DecodeEntryRow(*content);
  const LogOutline& outline = image.outlines[static_cast<std::size_t>(group - groups.begin())];
  return row && row->entry.term == outline.TermAt(key->index);
}

// The last value of each in the file.
KvImage FindListedEntries(const LogImage& image, std::string_view file) {
  KvImage rows;
  std::uint32_t segment = 0;  // a reused file ends with the records of older ones
  for (std::size_t at = 0; at < file.size();) {
    const std::optional<SegmentRecord> record = SegmentRecordAt(file, at);
    at = record ? record->end() : at + kRecordAlignment;
    if (!record || record->position.segment < segment) continue;
    segment = record->position.segment;
    if (record->position.at == 0) continue;
    Decoder in(record->payload);
    while (const std::optional<EncodedChange> change = DecodeSegmentChange(in)) {
      if (change->tag == ChangeTag::kPut && IsListedEntry(image, change->key, change->argument))
        rows[std::string(change->key)] = change->argument;
    }
  }
  return rows;
}

absl::Status WriteLackingEntries(const LogImage& image, const KvImage& rows, Kv& log) {
  KvBatch batch;
  for (const auto& [key, value] : rows) {
    const absl::StatusOr<std::optional<std::string>> stored = log.Get(key);
    if (!stored.ok()) return stored.status();
    if (!*stored || !IsListedEntry(image, key, **stored)) batch.emplace_back(KvPut{key, value});
  }
  if (batch.empty()) return absl::OkStatus();
  const absl::Status written = log.Write(std::move(batch));
  return written.ok() ? log.Sync() : written;
}

}  // namespace

absl::Status TakeBackEntries(SegmentFiles& set_aside, Kv& log) {
  const absl::StatusOr<LogImage> image = ReadLogImage(log);
  if (!image.ok() || image->damage.ok())
    return absl::OkStatus();  // opening the log reports an error
  const absl::StatusOr<std::vector<SegmentFiles::File>> files = set_aside.List();
  if (!files.ok()) return files.status();
  for (auto file = files->rbegin(); file != files->rend(); ++file) {
    const absl::StatusOr<FileImage> content = ReadFileImage(set_aside, file->id, file->size);
    if (!content.ok()) return content.status();
    absl::Status status =
        WriteLackingEntries(*image, FindListedEntries(*image, content->bytes), log);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace quorate
