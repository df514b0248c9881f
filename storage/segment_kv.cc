#include "storage/segment_kv.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/bytes.h"
#include "engine/base/check.h"
#include "engine/base/match.h"
#include "storage/mem_kv.h"

namespace quorate {
namespace {

// Stored: do not renumber.
constexpr std::uint8_t kFormat = 1;
enum class Tag : std::uint8_t { kPut = 1, kDelete = 2, kDeleteRange = 3 };

// check value · bytes of the payload · its place · what was durable · payload · zeros up to the next eighth byte
constexpr std::size_t kHeaderBytes = 24;
constexpr std::size_t kAlignment = 8;

constexpr std::size_t kRowCost = 16;  // beside key and value
constexpr std::size_t kMovedAtOnce = std::size_t{256}
                                     << 10;  // of a segment's rows, with a small write
constexpr std::size_t kMostFree = 4;         // files that are kept for later

std::size_t Aligned(std::size_t bytes) {
  return (bytes + kAlignment - 1) / kAlignment * kAlignment;
}

std::size_t CostOf(std::string_view key, std::size_t value_bytes) {
  return kRowCost + key.size() + value_bytes;
}

absl::Status LossInSegment(std::uint32_t segment, std::uint32_t at, std::string_view what) {
  return absl::DataLossError(
      absl::StrCat("segment ", segment, ", byte ", at, ": ", std::string(what)));
}

// The batch ends with an empty range that holds the segment number. A torn record in a reused file ends with old bytes,
// and its CRC cannot tell two values apart that each end with their own CRC; it does notice another number.
std::string EncodeBatch(const KvBatch& batch, std::uint32_t segment) {
  std::size_t bytes = 16;
  for (const KvChange& change : batch) {
    bytes += std::visit(
        Match{[](const KvPut& put) { return 16 + put.key.size() + put.value.size(); },
              [](const KvDelete& erase) { return 16 + erase.key.size(); },
              [](const KvDeleteRange& range) { return 16 + range.from.size() + range.to.size(); }},
        change);
  }
  std::string payload;
  payload.reserve(bytes);
  Encoder out(payload);
  for (const KvChange& change : batch) {
    std::visit(Match{[&](const KvPut& put) {
                       out.U8(static_cast<std::uint8_t>(Tag::kPut));
                       out.Bytes(put.key);
                       out.Bytes(put.value);
                     },
                     [&](const KvDelete& erase) {
                       out.U8(static_cast<std::uint8_t>(Tag::kDelete));
                       out.Bytes(erase.key);
                     },
                     [&](const KvDeleteRange& range) {
                       out.U8(static_cast<std::uint8_t>(Tag::kDeleteRange));
                       out.Bytes(range.from);
                       out.Bytes(range.to);
                     }},
               change);
  }
  std::string number;
  Encoder(number).U32(segment);
  out.U8(static_cast<std::uint8_t>(Tag::kDeleteRange));
  out.Bytes(number);
  out.Bytes("");
  return payload;
}

}  // namespace

// ---- records --------------------------------------------------------------------------------------------

std::string SegmentKv::EncodeRecord(Position at, Position synced, std::string_view payload) {
  std::string record;
  record.reserve(Aligned(kHeaderBytes + payload.size()));
  Encoder out(record);
  out.U32(0);
  out.U32(static_cast<std::uint32_t>(payload.size()));
  out.U32(at.segment);
  out.U32(at.at);
  out.U32(synced.segment);
  out.U32(synced.at);
  out.Raw(payload);
  std::string check;
  Encoder(check).U32(Crc32c(std::string_view(record).substr(4)));
  record.replace(0, check.size(), check);
  record.resize(Aligned(record.size()));
  return record;
}

// `bytes`: of the segment, from the place on.
std::optional<SegmentKv::Record> SegmentKv::DecodeRecord(std::string_view bytes, Position at) {
  Decoder in(bytes.substr(0, kHeaderBytes));
  const std::uint32_t check = in.U32();
  const std::uint32_t size = in.U32();
  const std::uint32_t segment = in.U32();
  const std::uint32_t place = in.U32();
  Record record;
  record.synced.segment = in.U32();
  record.synced.at = in.U32();
  if (!in.done() || Position{segment, place} != at || size > bytes.size() - kHeaderBytes)
    return std::nullopt;
  if (Crc32c(bytes.substr(4, kHeaderBytes - 4 + size)) != check) return std::nullopt;
  record.payload = bytes.substr(kHeaderBytes, size);
  return record;
}

std::optional<SegmentKv::Head> SegmentKv::DecodeHead(std::string_view payload) {
  Decoder in(payload);
  const std::uint8_t format = in.U8();
  const Head head{in.U32(), in.U32()};
  if (!in.done() || format != kFormat) return std::nullopt;
  return head;
}

// ---- opening --------------------------------------------------------------------------------------------

absl::StatusOr<std::unique_ptr<SegmentKv>> SegmentKv::Open(std::unique_ptr<SegmentFiles> files,
                                                           std::size_t segment_bytes) {
  std::unique_ptr<SegmentKv> kv(new SegmentKv(std::move(files), segment_bytes));
  if (absl::Status status = kv->Recover(); !status.ok()) return kv->Fail(std::move(status));
  return kv;
}

absl::Status SegmentKv::Recover() {
  const absl::StatusOr<std::vector<SegmentFiles::File>> files = files_->List();
  if (!files.ok()) return files.status();
  absl::btree_map<Number, Found> found;
  std::vector<SegmentFiles::File> blank;  // that begin with nothing that is whole
  for (const SegmentFiles::File& file : *files) {
    last_file_ = std::max(last_file_, file.id);
    const std::size_t looked_at = static_cast<std::size_t>(std::min<std::uint64_t>(file.size, 64));
    const absl::StatusOr<std::string> bytes = files_->Read(file.id, 0, looked_at);
    if (!bytes.ok()) return bytes.status();
    Decoder in(*bytes);
    in.U64();
    const Number number = in.U32();
    const std::optional<Record> record =
        in.ok() && number != 0 ? DecodeRecord(*bytes, {number, 0}) : std::nullopt;
    const int format = record ? Decoder(record->payload).U8() : kFormat;
    if (format > kFormat) {
      return absl::FailedPreconditionError(
          absl::StrCat("segment ", number, ": format ", format,
                       " is not supported; this release reads format ", int{kFormat}));
    }
    const std::optional<Head> head = record ? DecodeHead(record->payload) : std::nullopt;
    if (!head) {
      blank.push_back(file);
    } else if (head->oldest == 0 || head->oldest > number) {
      return LossInSegment(number, 0, "malformed");
    } else if (!found.emplace(number, Found{file, *head}).second) {
      return LossInSegment(number, 0, "two files hold this segment");
    }
  }
  const Number last = found.empty() ? 0 : found.rbegin()->first;
  for (const SegmentFiles::File& file : blank) {
    if (absl::Status status = LookForSegmentsAfter(last, file); !status.ok()) return status;
    free_.push_back(file);
  }
  if (found.empty()) return BeginSegment(0);

  oldest_ = found.rbegin()->second.head.oldest;
  for (const auto& [number, one] : found) {
    if (number < oldest_) free_.push_back(one.file);
  }
  for (Number number = oldest_; number <= last; ++number) {
    if (!found.contains(number))
      return LossInSegment(number, 0, "missing, or its header is corrupt");
    // A file has its size before anything stands in it: its end cannot be a torn one.
    if (const std::uint64_t size = found[number].file.size; size < segment_bytes_)
      return LossInSegment(number, static_cast<std::uint32_t>(size), "the file is truncated here");
    segments_.push_back({found[number].file});
  }
  for (Number number = oldest_; number <= last; ++number) {
    const auto next = found.find(number + 1);
    const std::optional<std::uint32_t> end =
        next == found.end() ? std::nullopt : std::optional(next->second.head.end_before);
    if (absl::Status status = Replay(number, end); !status.ok()) return status;
  }
  if (oldest_ < last) {  // a crash may have come before it
    const absl::Status status = PointOnFrom({last - 1, found[last].head.end_before});
    if (!status.ok()) return status;
  }
  Retire();
  return absl::OkStatus();
}

// Of a segment whose beginning is no more to be read.
absl::Status SegmentKv::LookForSegmentsAfter(Number newest, const SegmentFiles::File& blank) const {
  const absl::StatusOr<std::string> bytes =
      files_->Read(blank.id, 0, static_cast<std::size_t>(blank.size));
  if (!bytes.ok()) return bytes.status();
  for (std::size_t at = kAlignment; at + kHeaderBytes <= bytes->size(); at += kAlignment) {
    Decoder in(std::string_view(*bytes).substr(at + 8, 8));
    const Position stated{in.U32(), in.U32()};
    if (stated.segment <= newest || stated.at != at) continue;
    if (DecodeRecord(std::string_view(*bytes).substr(at), stated))
      return LossInSegment(stated.segment, 0, "its header is corrupt");
  }
  return absl::OkStatus();
}

// `end`: where the next segment says that this one ends; nullopt: there is no next one.
absl::Status SegmentKv::Replay(Number number, std::optional<std::uint32_t> end) {
  const SegmentFiles::File& file = SegmentAt(number).file;
  const absl::StatusOr<std::string> bytes =
      files_->Read(file.id, 0, static_cast<std::size_t>(file.size));
  if (!bytes.ok()) return bytes.status();
  Position at{number, 0};
  while (!end || at.at < *end) {
    const std::string_view rest =
        std::string_view(*bytes).substr(std::min<std::size_t>(at.at, bytes->size()));
    const std::optional<Record> record = DecodeRecord(rest, at);
    if (!record && end) return LossInSegment(number, at.at, "checksum mismatch");
    if (!record) return JudgeEnd(*bytes, at);
    if (record->synced.segment > number)
      return LossInSegment(number + 1, 0, "missing, or its header is corrupt");
    const std::uint32_t payload_at = at.at + static_cast<std::uint32_t>(kHeaderBytes);
    if (at.at != 0 && !Apply(record->payload, {number, payload_at}))
      return LossInSegment(number, at.at, "malformed");
    at.at += static_cast<std::uint32_t>(Aligned(kHeaderBytes + record->payload.size()));
  }
  if (at.at == 0 || at.at != *end)
    return LossInSegment(number, *end,
                         "the recorded end of the segment is not at a record boundary");
  return absl::OkStatus();
}

// Where writes would be taken for those that once stood behind them, there must be nothing.
absl::Status SegmentKv::JudgeEnd(std::string_view segment, Position end) {
  end_ = synced_ = end;
  std::size_t wiped_to = end.at;
  for (std::size_t at = end.at; at + kHeaderBytes <= segment.size(); at += kAlignment) {
    const std::optional<Record> record =
        DecodeRecord(segment.substr(at), {end.segment, static_cast<std::uint32_t>(at)});
    if (!record) continue;
    if (record->synced > end)
      return LossInSegment(end.segment, end.at, "corrupt record in data that had been synced");
    wiped_to = at + kHeaderBytes;
  }
  // A process that was killed may have left what was read in the memory of the system only, and one whose sync had failed may
  // have left it there as if it were on the disk. So it is written once more.
  const std::uint32_t file = SegmentAt(end.segment).file.id;
  std::string kept(segment.substr(0, end.at));
  kept.resize(wiped_to, '\0');
  absl::Status status = files_->Write(file, 0, kept);
  return status.ok() ? files_->Sync(file) : status;
}

// ---- reading --------------------------------------------------------------------------------------------

absl::StatusOr<std::string> SegmentKv::ValueAt(const Place& place) const {
  return files_->Read(segments_[place.begin.segment - oldest_].file.id, place.begin.at, place.size);
}

absl::StatusOr<std::optional<std::string>> SegmentKv::Get(std::string_view key) const {
  const auto at = index_.find(key);
  if (at == index_.end()) return std::nullopt;
  absl::StatusOr<std::string> value = ValueAt(at->second);
  if (!value.ok()) return value.status();
  return std::optional<std::string>(*std::move(value));
}

absl::StatusOr<KvPage> SegmentKv::Scan(std::string_view from, std::optional<std::string_view> to,
                                       KvLimit limit) const {
  REQUIRE(limit.rows >= 1);
  KvPage page;
  if (to && *to <= from) return page;
  const auto end = to ? index_.lower_bound(*to) : index_.end();
  std::size_t bytes = 0;
  for (auto at = index_.lower_bound(from); at != end; ++at) {
    if (page.rows.size() == limit.rows || (!page.rows.empty() && bytes >= limit.bytes)) {
      page.more = true;
      return page;
    }
    absl::StatusOr<std::string> value = ValueAt(at->second);
    if (!value.ok()) return value.status();
    bytes += at->first.size() + value->size();
    page.rows.push_back({at->first, *std::move(value)});
  }
  return page;
}

absl::StatusOr<std::unique_ptr<KvReader>> SegmentKv::Pin(std::string_view from,
                                                         std::optional<std::string_view> to) const {
  constexpr KvLimit kAll{.rows = std::numeric_limits<std::size_t>::max(),
                         .bytes = std::numeric_limits<std::size_t>::max()};
  absl::StatusOr<KvPage> page = Scan(from, to, kAll);
  if (!page.ok()) return page.status();
  KvImage rows;
  for (KvRow& row : page->rows)
    rows.emplace_hint(rows.end(), std::move(row.key), std::move(row.value));
  return std::unique_ptr<KvReader>(new MemKv(std::move(rows)));
}

// ---- writing --------------------------------------------------------------------------------------------

absl::Status SegmentKv::Fail(absl::Status status) {
  failed_ = status;
  return status;
}

absl::Status SegmentKv::Write(KvBatch batch) {
  if (!failed_.ok()) return failed_;
  const std::string payload = EncodeBatch(batch, newest());
  const std::size_t live_before = live_;
  absl::Status status = Append(payload);
  // No further write may come after one that frees much, so it finishes the job and gives the files back.
  const std::size_t freed = live_before - std::min(live_before, live_);
  if (status.ok()) status = MoveOldest(std::max({kMovedAtOnce, 2 * payload.size(), freed / 8}));
  if (status.ok() && retired_.size() + free_.size() > MaxSpareFiles() + 1) status = BeginSegment(0);
  return status.ok() ? status : Fail(std::move(status));
}

absl::Status SegmentKv::Append(std::string_view payload) {
  const std::size_t bytes = Aligned(kHeaderBytes + payload.size());
  const std::size_t room = bytes + kHeaderBytes;  // a segment's last record points to the next
  if (end_.at + room > SegmentAt(newest()).file.size) {
    if (absl::Status status = BeginSegment(room); !status.ok()) return status;
  }
  const std::string record = EncodeRecord(end_, synced_, payload);
  absl::Status status = files_->Write(SegmentAt(newest()).file.id, end_.at, record);
  if (!status.ok()) return status;
  const bool applied =
      Apply(payload, {end_.segment, end_.at + static_cast<std::uint32_t>(kHeaderBytes)});
  REQUIRE(applied);
  end_.at += static_cast<std::uint32_t>(bytes);
  return status;
}

// `at`: where the payload stands. false: it is none, and what of it was applied does not count.
bool SegmentKv::Apply(std::string_view payload, Position at) {
  for (Decoder in(payload); !in.done();) {
    const Tag tag = static_cast<Tag>(in.U8());
    const std::string_view key = in.Bytes();
    const std::string_view more = tag == Tag::kDelete ? std::string_view() : in.Bytes();
    if (!in.ok() || tag < Tag::kPut || tag > Tag::kDeleteRange) return false;
    if (tag == Tag::kDeleteRange) {
      if (more <= key) continue;
      const auto begin = index_.lower_bound(key);
      const auto end = index_.lower_bound(more);
      for (auto one = begin; one != end; ++one) Forget(one);
      index_.erase(begin, end);
      continue;
    }
    auto row = index_.lower_bound(key);
    const bool is_there = row != index_.end() && row->first == key;
    if (is_there) Forget(row);
    if (tag == Tag::kDelete) {
      if (is_there) index_.erase(row);
      continue;
    }
    if (!is_there) row = index_.emplace_hint(row, std::string(key), Place());
    const auto offset = static_cast<std::uint32_t>(more.data() - payload.data());
    row->second = {{at.segment, at.at + offset}, static_cast<std::uint32_t>(more.size())};
    const std::size_t cost = CostOf(key, more.size());
    SegmentAt(at.segment).live += cost;
    live_ += cost;
  }
  return true;
}

void SegmentKv::Forget(Index::iterator at) {
  const std::size_t cost = CostOf(at->first, at->second.size);
  SegmentAt(at->second.begin.segment).live -= cost;
  live_ -= cost;
}

absl::Status SegmentKv::Sync() {
  if (!failed_.ok()) return failed_;
  if (synced_ == end_) return absl::OkStatus();
  absl::Status status = files_->Sync(SegmentAt(newest()).file.id);
  if (!status.ok()) return Fail(std::move(status));
  synced_ = end_;
  return status;
}

SegmentKv::~SegmentKv() {
  if (!failed_.ok() || !Sync().ok()) return;
  // The record after the last one vouches for it.
  if (Append({}).ok()) Sync().IgnoreError();
}

// ---- segments -------------------------------------------------------------------------------------------

// The oldest ones that nothing counts of; never the one that is written to.
void SegmentKv::Retire() {
  while (segments_.size() > 1 && segments_.front().live == 0) {
    retired_.push_back(segments_.front().file);
    segments_.pop_front();
    ++oldest_;
    moving_.clear();
  }
}

absl::StatusOr<SegmentFiles::File> SegmentKv::FileOf(std::size_t bytes) {
  const auto fits = std::find_if(free_.begin(), free_.end(), [&](const SegmentFiles::File& file) {
    return file.size >= bytes;
  });
  if (fits != free_.end()) {
    const SegmentFiles::File file = *fits;
    free_.erase(fits);
    return file;
  }
  const SegmentFiles::File file{++last_file_, bytes};
  // A new store has the time; later everybody would wait for it.
  const bool filled = segments_.empty();
  if (absl::Status status = files_->Create(file, filled); !status.ok()) return status;
  return file;
}

// Else a store that has lost its newest file would look like one that ends here. Only once that file is durable.
absl::Status SegmentKv::PointOnFrom(Position end) {
  const SegmentFiles::File& file = SegmentAt(end.segment).file;
  if (end.at + kHeaderBytes > file.size) return absl::OkStatus();  // filled by an earlier release
  const absl::Status status =
      files_->Write(file.id, end.at, EncodeRecord(end, {end.segment + 1, 0}, {}));
  return status.ok() ? files_->Sync(file.id) : status;
}

absl::Status SegmentKv::BeginSegment(std::size_t record_bytes) {
  if (!segments_.empty()) {
    if (absl::Status status = Sync(); !status.ok()) return status;
    Retire();
  }
  const Head head{.oldest = oldest_, .end_before = end_.at};
  std::string payload;
  Encoder out(payload);
  out.U8(kFormat);
  out.U32(head.oldest);
  out.U32(head.end_before);
  if (newest() == std::numeric_limits<Number>::max())
    return absl::ResourceExhaustedError("the log has run out of segment numbers");
  const Position begin{newest() + 1, 0};
  const std::string record = EncodeRecord(begin, synced_, payload);
  const absl::StatusOr<SegmentFiles::File> file =
      FileOf(std::max(segment_bytes_, record.size() + record_bytes));
  if (!file.ok()) return file.status();
  absl::Status status = files_->Write(file->id, 0, record);
  if (status.ok()) status = files_->Sync(file->id);
  if (status.ok() && !segments_.empty()) status = PointOnFrom(end_);
  if (!status.ok()) return status;
  segments_.push_back({*file});
  end_ = synced_ = {begin.segment, static_cast<std::uint32_t>(record.size())};
  free_.insert(free_.end(), retired_.begin(), retired_.end());
  retired_.clear();
  while (free_.size() > MaxSpareFiles()) {
    if (status = files_->Remove(free_.back().id); !status.ok()) return status;
    free_.pop_back();
  }
  return status;
}

std::size_t SegmentKv::MaxSpareFiles() const { return live_ < segment_bytes_ / 16 ? 1 : kMostFree; }

// At most about half of what the segments hold is to be waste. A few long-lived rows must not keep all later segments.
bool SegmentKv::IsOldestWorthMoving() const {
  if (segments_.size() > 3 + 2 * live_ / segment_bytes_) return true;
  return segments_.size() > 2 + live_ / segment_bytes_ &&
         segments_.front().live < segment_bytes_ / 8;
}

// Some rows with each write, more than it brings.
absl::Status SegmentKv::MoveOldest(std::size_t most_bytes) {
  Retire();
  const Number written_last = newest();
  for (std::size_t bytes = 0; bytes < most_bytes && oldest_ < written_last && IsOldestWorthMoving();
       Retire()) {
    if (moving_.empty()) {
      for (const auto& [key, place] : index_) {
        if (place.begin.segment == oldest_) moving_.push_back(key);
      }
    }
    KvBatch batch;
    for (; bytes < most_bytes && !moving_.empty(); moving_.pop_back()) {
      const auto at = index_.find(moving_.back());
      if (at == index_.end() || at->second.begin.segment != oldest_) continue;
      absl::StatusOr<std::string> value = ValueAt(at->second);
      if (!value.ok()) return value.status();
      bytes += CostOf(at->first, value->size());
      batch.push_back(KvPut{at->first, *std::move(value)});
    }
    if (batch.empty()) break;
    if (absl::Status status = Append(EncodeBatch(batch, newest())); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace quorate
