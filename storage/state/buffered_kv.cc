#include "storage/state/buffered_kv.h"

#include <algorithm>
#include <limits>

#include "absl/container/inlined_vector.h"
#include "engine/base/match.h"
#include "storage/keys.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxPrefetchBytes = std::size_t{4} << 20;
constexpr std::size_t kMaxReadAheadBytes = std::size_t{16} << 20;

std::optional<std::string> CopyOfValue(const PackedRow& row) {
  const OptionalBytes value = row.value();
  return value ? std::optional<std::string>(std::in_place, *value) : std::nullopt;
}

absl::StatusOr<std::optional<std::string>> GetThrough(const WriteLayers& layers,
                                                      const KvReader& disk, std::string_view key) {
  for (const auto& layer : layers) {
    if (const PackedRow* const row = layer->Find(key)) return CopyOfValue(*row);
    if (layer->Drops(key)) return std::nullopt;
  }
  return disk.Get(key);
}

bool IsRangeOfRows(std::string_view from, std::string_view to) {
  const std::string_view table = TablePrefixOf(from);
  return table.ends_with(static_cast<char>(Table::kRow)) &&
         (to.starts_with(table) || to == AfterPrefix(std::string(table)));
}

}  // namespace

BufferedKv::BufferedKv(Kv& disk, std::size_t cache_bytes)
    : disk_(disk),
      read_ahead_(disk, std::min(4 * cache_bytes, kMaxReadAheadBytes)),
      cache_(cache_bytes),
      open_(std::make_shared<WriteLayer>(1)) {}

BufferedKv::~BufferedKv() { Sync().IgnoreError(); }

// ---- reading --------------------------------------------------------------------------------------------

template <class T>
absl::StatusOr<T> BufferedKv::Noted(absl::StatusOr<T> read) const {
  if (read.ok() || absl::IsAborted(read.status()) || NeedsDisk(read.status())) return read;
  const std::lock_guard<std::mutex> lock(mutex_);
  read_failure_ = read.status();
  return read;
}

absl::Status BufferedKv::read_failure() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return read_failure_;
}

class BufferedKv::PinnedLayers final : public KvReader {
 public:
  PinnedLayers(const BufferedKv& owner, WriteLayers layers, std::unique_ptr<KvReader> disk)
      : owner_(owner), layers_(std::move(layers)), disk_(std::move(disk)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return owner_.Noted(GetThrough(layers_, *disk_, key));
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return owner_.Noted(ScanThrough(layers_, *disk_, from, to, limit));
  }

 private:
  const BufferedKv& owner_;
  WriteLayers layers_;
  std::unique_ptr<KvReader> disk_;
};

absl::StatusOr<std::optional<std::string>> BufferedKv::Get(std::string_view key) const {
  if (const PackedRow* const row = cache_.Find(key, HashOfKey(key))) return CopyOfValue(*row);
  return GetUncached(key, ReadNeed::kValue);
}

absl::StatusOr<LentRow> BufferedKv::Lend(std::string_view key, ReadNeed need,
                                         std::string& copy) const {
  if (const PackedRow* const row = cache_.Find(key, HashOfKey(key))) return LentRow{row->value()};
  if (need == ReadNeed::kSummary) {
    if (const OptionalBytes summary = cache_.FindSummary(key))
      return LentRow{.bytes = summary, .is_summary = true};
  }
  return LendCopy(GetUncached(key, need), copy);
}

// If the cache has no row of a key, neither has a layer, so a sync that runs meanwhile does not change what the disk has under it.
absl::StatusOr<std::optional<std::string>> BufferedKv::GetUncached(std::string_view key,
                                                                   ReadNeed need) const {
  if (IsSpanKey(key)) {
    const WriteLayers layers = LayersNow();
    return Noted(GetThrough(layers, read_ahead_.Under(layers.back()->number()), key));
  }
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (IsDropped(key)) return std::nullopt;
    AdoptSynced();
  }
  absl::StatusOr<std::optional<std::string>> value = Noted(read_ahead().Get(key));
  if (!value.ok() || !value->has_value()) return value;
  if (on_miss_) on_miss_(key, need);
  cache_.AddRead(key, **value);
  cache_.Evict();
  return value;
}

// Absent keys are cached too, so that their `Get` does not ask the disk again.
void BufferedKv::Prefetch(std::span<const std::string_view> keys, ReadNeed need) const {
  std::vector<std::string_view> missing = cache_.Prefetch(keys, need);
  if (missing.empty()) return;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::erase_if(missing, [this](std::string_view key) { return IsDropped(key); });
    AdoptSynced();
  }
  read_ahead().GetMany(
      missing, max_prefetch_bytes(),
      [&](std::string_view key, OptionalBytes value) { AddPrefetched(key, value, need); });
  cache_.Evict();
}

void BufferedKv::AddPrefetched(std::string_view key, OptionalBytes value, ReadNeed need) const {
  if (IsSpanKey(key)) return;
  if (value && on_miss_) on_miss_(key, need);
  cache_.AddRead(key, value).is_prefetched = true;
}

std::size_t BufferedKv::max_prefetch_bytes() const {
  return std::min(cache_.max_bytes() / 16, kMaxPrefetchBytes);
}

std::uint32_t BufferedKv::FirstUnsyncedLayer() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  AdoptSynced();
  return ended_.empty() ? open_->number() : ended_.front()->number();
}

// Requires: no layer has a row of the key.
bool BufferedKv::IsDropped(std::string_view key) const {
  return open_->Drops(key) || std::any_of(ended_.begin(), ended_.end(),
                                          [&](const auto& layer) { return layer->Drops(key); });
}

WriteLayers BufferedKv::LayersNow() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  WriteLayers layers;
  layers.reserve(1 + ended_.size());
  layers.push_back(open_);
  layers.insert(layers.end(), ended_.rbegin(), ended_.rend());
  return layers;
}

absl::StatusOr<KvPage> BufferedKv::Scan(std::string_view from, std::optional<std::string_view> to,
                                        KvLimit limit) const {
  const bool may_cache = to && from < *to && IsRangeOfRows(from, *to);
  if (may_cache) {
    KvPage page;
    const auto add = [&page](const PackedRow& row) {
      page.rows.push_back({std::string(row.key()), std::string(row.value().value_or(""))});
    };
    if (const std::optional<bool> more =
            VisitCachedPage(from, *to, limit, &RowCache::Expect, add)) {
      page.more = *more;
      return page;
    }
  }
  const WriteLayers layers = LayersNow();
  KvRow next;
  absl::StatusOr<KvPage> page = Noted(
      ScanThrough(layers, read_ahead_.Under(layers.back()->number()), from, to, limit, &next));
  if (!may_cache || !page.ok()) return page;
  // With the row after it, the same page can tell next time that there are more.
  const std::string end = page->more ? next.key + '\0' : std::string(*to);
  if (page->more) page->rows.push_back(std::move(next));
  CachePage({std::string(from), end}, page->rows);
  if (page->more) page->rows.pop_back();
  return page;
}

// Rows lie anywhere in memory, so they are prefetched in batches. These grow, because many scans need only a few.
bool BufferedKv::ForEachKnownKey(
    std::string_view from, std::string_view to, WantedKeys is_wanted, ExpectRows expect,
    absl::FunctionRef<bool(std::string_view, std::uint32_t)> visit) const {
  constexpr std::size_t kMaxBatch = 64;
  absl::InlinedVector<std::string_view, kMaxBatch> keys;
  std::size_t batch = 4;
  bool continues = true;
  const auto visit_batch = [&] {
    const std::span<const std::uint32_t> hashes = (cache_.*expect)(keys);
    for (std::size_t i = 0; i < keys.size() && continues; ++i)
      continues = visit(keys[i], hashes[i]);
    keys.clear();
    batch = std::min(2 * batch, kMaxBatch);
    return continues;
  };
  const bool is_known = known_.ForEach(from, to, [&](std::string_view key) {
    if (is_wanted(key)) keys.push_back(key);
    return keys.size() < batch || visit_batch();
  });
  return !visit_batch() || is_known;
}

bool BufferedKv::LendRows(std::string_view from, std::string_view to, WantedKeys is_wanted,
                          LentRowVisitor visit) const {
  bool continues = true;
  const auto lend = [&](std::string_view key, std::uint32_t hash) {
    PackedRow* const row = cache_.Find(key, hash);
    const OptionalBytes value = row == nullptr ? std::nullopt : row->value();
    if (!value) return continues = false;
    bool is_verified = row->is_verified;
    continues = visit(key, *value, is_verified);
    row->is_verified = is_verified;
    return continues;
  };
  return ForEachKnownKey(from, to, is_wanted, &RowCache::ExpectHeaders, lend) && continues;
}

std::optional<bool> BufferedKv::VisitCachedPage(
    std::string_view from, std::string_view to, KvLimit limit, ExpectRows expect,
    absl::FunctionRef<void(const PackedRow&)> visit) const {
  KvLimit page;
  bool has_rows = true;
  bool more = false;
  const bool is_known =
      ForEachKnownKey(from, to, AnyKey, expect, [&](std::string_view key, std::uint32_t hash) {
        more = page.rows == limit.rows || (page.rows > 0 && page.bytes >= limit.bytes);
        if (more) return false;
        const PackedRow* const row = cache_.Find(key, hash);
        const OptionalBytes value = row == nullptr ? std::nullopt : row->value();
        has_rows = value.has_value();
        if (!value) return false;
        page = {page.rows + 1, page.bytes + key.size() + value->size()};
        visit(*row);
        return true;
      });
  SOMETIMES(is_known && has_rows && page.rows > 0, "buffer.scan_from_cache");
  return is_known && has_rows ? std::optional(more) : std::nullopt;
}

std::optional<KvLimit> BufferedKv::SegmentToLoad() const {
  const KvLimit limit{KnownRanges::kNewSegmentKeys, max_prefetch_bytes() / 16};
  if (limit.bytes == 0 || !known_.HasSpaceFor(limit.bytes, cache_.max_bytes() / 2))
    return std::nullopt;
  return limit;
}

void BufferedKv::CachePage(const KvDeleteRange& range, std::span<const KvRow> rows) const {
  const bool is_known = known_.Add(range, rows, cache_.max_bytes() / 2);
  cache_.SetOtherBytes(known_.bytes());
  if (!is_known) return;
  for (const KvRow& row : rows) {
    if (cache_.Peek(row.key, HashOfKey(row.key)) == nullptr) cache_.AddRead(row.key, row.value);
  }
  cache_.Evict();
}

absl::StatusOr<std::unique_ptr<KvReader>> BufferedKv::Pin(
    std::string_view from, std::optional<std::string_view> to) const {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    EndLayer();
  }
  // The layers first: what the disk is given meanwhile is seen in both, and is the same.
  WriteLayers layers = LayersNow();
  layers.erase(layers.begin());
  absl::StatusOr<std::unique_ptr<KvReader>> disk = disk_.Pin(from, to);
  if (!disk.ok()) return disk.status();
  return std::unique_ptr<KvReader>(new PinnedLayers(*this, std::move(layers), *std::move(disk)));
}

// ---- writing --------------------------------------------------------------------------------------------

absl::Status BufferedKv::WriteBatch(absl::FunctionRef<void()> write) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!failed_.ok()) return failed_;
  AdoptSynced();
  cache_.Sweep();
  write();
  cache_.SetOtherBytes(known_.bytes());
  cache_.Evict();
  return absl::OkStatus();
}

absl::Status BufferedKv::Write(KvBatch batch) {
  const Match write{[this](const KvPut& put) {
                      Set({put.key, put.value}, HashOfKey(put.key));
                    },
                    [this](const KvDelete& erase) {
                      Set({erase.key, std::nullopt}, HashOfKey(erase.key));
                    },
                    [this](KvDeleteRange& range) { Drop(std::move(range)); }};
  return WriteBatch([&] {
    for (KvChange& change : batch) std::visit(write, change);
  });
}

absl::Status BufferedKv::WriteRows(std::span<const KvDeleteRange> ranges,
                                   std::span<const KvRowView> rows) {
  return WriteBatch([&] {
    for (const KvDeleteRange& range : ranges) Drop(range);
    absl::InlinedVector<std::string_view, 16> keys;
    keys.reserve(rows.size());
    for (const KvRowView& row : rows) keys.push_back(row.key);
    const std::span<const std::uint32_t> hashes = cache_.Expect(keys);
    for (std::size_t i = 0; i < rows.size(); ++i) Set(rows[i], hashes[i]);
  });
}

void BufferedKv::Set(const KvRowView& write, std::uint32_t hash) {
  if (IsSpanKey(write.key)) return open_->SetUncached(write);
  PackedRow* const last = cache_.Find(write.key, hash);
  const bool keeps_key = last != nullptr && last->value() && write.value;
  if (!keeps_key && !known_.empty()) known_.OnWrite(write);
  PackedRow* const row = open_->Set(write, hash, last);  // nullptr: it has changed `last`
  if (row != nullptr || !keeps_key) cache_.AddWritten(row != nullptr ? *row : *last);
}

void BufferedKv::Drop(KvDeleteRange range) {
  if (range.to <= range.from) return;
  if (!IsSpanRange(range.from, range.to)) {
    std::vector<RowChunkPtr> unsynced = open_->chunks();
    for (const auto& layer : ended_)
      unsynced.insert(unsynced.end(), layer->chunks().begin(), layer->chunks().end());
    cache_.EraseRange(range, unsynced);
    known_.Forget(range.from, range.to);
    last_dropping_layer_ = open_->number();
  }
  open_->Drop(std::move(range));
}

// ---- syncing --------------------------------------------------------------------------------------------

void BufferedKv::EndLayer() const {
  if (open_->empty()) return;
  const std::uint32_t next = open_->number() % std::numeric_limits<std::uint32_t>::max() + 1;
  ended_.push_back(std::exchange(open_, std::make_shared<WriteLayer>(next)));
}

void BufferedKv::AdoptSynced() const {
  for (RowChunkPtr& chunk : synced_) cache_.Adopt(std::move(chunk));
  synced_.clear();
}

absl::Status BufferedKv::Sync() { return FinishSync(BeginSync()); }

BufferedKv::PendingSync BufferedKv::BeginSync() {
  const std::lock_guard<std::mutex> lock(mutex_);
  EndLayer();
  return {.layers = ended_, .status = failed_};
}

bool BufferedKv::WriteNextLayer(PendingSync& sync) {
  if (!sync.status.ok() || sync.written == sync.layers.size()) return false;
  const WriteLayer& layer = *sync.layers[sync.written++];
  sync.status = disk_.WriteRows(layer.dropped(), layer.Rows());
  return sync.status.ok();
}

absl::Status BufferedKv::FinishSync(PendingSync sync) {
  while (WriteNextLayer(sync)) {
  }
  if (sync.status.ok()) sync.status = disk_.Sync();
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!sync.status.ok()) return failed_ = std::move(sync.status);
  for (const auto& layer : sync.layers)
    synced_.insert(synced_.end(), layer->chunks().begin(), layer->chunks().end());
  ended_.erase(ended_.begin(), ended_.begin() + static_cast<std::ptrdiff_t>(sync.layers.size()));
  return absl::OkStatus();
}

std::size_t BufferedKv::unsynced_bytes() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::size_t bytes = open_->bytes();
  for (const auto& layer : ended_) bytes += layer->bytes();
  return bytes;
}

}  // namespace quorate
