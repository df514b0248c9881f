#include "storage/buffered_kv.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "engine/base/check.h"
#include "engine/base/match.h"

namespace quorate {
namespace {

using Layer = BufferedKv::Layer;
using Layers = BufferedKv::Layers;
using Row = BufferedKv::Row;

constexpr std::size_t kRowMemory = 160;  // of a row in memory, beside its bytes
constexpr int kLookedAtOnce = 8;         // rows that one write considers for leaving
// Of the leaf, once more than was asked for is needed: rows may be hidden.
constexpr KvLimit kNextPage{.rows = 256, .bytes = 64 << 10};

std::size_t MemoryOf(const Row& row) {
  return kRowMemory + row.key.size() + (row.value ? row.value->size() : 0);
}

bool IsIn(std::string_view key, const KvDeleteRange& range) {
  return key >= range.from && key < range.to;
}

// Walks over what is to be seen through the layers, in the order of the keys.
class Merge {
 public:
  Merge(const Layers& layers, const KvReader& leaf, std::string_view from,
        std::optional<std::string_view> to, KvLimit first_page)
      : layers_(layers), leaf_(leaf), next_page_(from), to_(to), page_limit_(first_page) {
    for (const auto& layer : layers) {
      const auto end = to ? layer->rows.lower_bound(*to) : layer->rows.end();
      cursors_.push_back({layer->rows.lower_bound(from), end});
    }
  }

  // The next row that is there; nullopt: there is none.
  absl::StatusOr<std::optional<KvRow>> Next() {
    for (;;) {
      if (absl::Status filled = FillPage(); !filled.ok()) return filled;
      std::optional<std::string_view> key;
      for (const Cursor& cursor : cursors_) {
        if (cursor.at != cursor.end && (!key || cursor.at->first < *key)) key = cursor.at->first;
      }
      const bool of_leaf = at_ < page_.rows.size() && (!key || page_.rows[at_].key <= *key);
      if (!key && !of_leaf) return std::nullopt;
      if (!key || (of_leaf && page_.rows[at_].key < *key)) {
        KvRow& row = page_.rows[at_++];
        if (!IsDropped(row.key, layers_.size())) return std::move(row);
        continue;
      }
      if (of_leaf) ++at_;
      if (const Row* row = TakeNewest(*key)) return KvRow{row->key, *row->value};
    }
  }

 private:
  struct Cursor {
    absl::btree_map<std::string_view, BufferedKv::RowPtr>::const_iterator at;
    absl::btree_map<std::string_view, BufferedKv::RowPtr>::const_iterator end;
  };

  absl::Status FillPage() {
    if (at_ < page_.rows.size() || !more_) return absl::OkStatus();
    absl::StatusOr<KvPage> page = leaf_.Scan(next_page_, to_, page_limit_);
    if (!page.ok()) return page.status();
    page_ = *std::move(page);
    at_ = 0;
    more_ = page_.more;
    page_limit_ = kNextPage;
    if (more_) next_page_ = page_.rows.back().key + '\0';
    return absl::OkStatus();
  }

  // Whether one of the `newer` newest layers has dropped what older ones have.
  bool IsDropped(std::string_view key, std::size_t newer) const {
    return std::any_of(layers_.begin(), layers_.begin() + static_cast<std::ptrdiff_t>(newer),
                       [&](const auto& layer) { return layer->Drops(key); });
  }

  // Passes the key in all layers; nullptr: it is not there.
  const Row* TakeNewest(std::string_view key) {
    const Row* newest = nullptr;
    bool found = false;
    for (std::size_t i = 0; i < cursors_.size(); ++i) {
      Cursor& cursor = cursors_[i];
      if (cursor.at == cursor.end || cursor.at->first != key) continue;
      if (!std::exchange(found, true) && cursor.at->second->value && !IsDropped(key, i))
        newest = cursor.at->second.get();
      ++cursor.at;
    }
    return newest;
  }

  const Layers& layers_;
  const KvReader& leaf_;
  std::vector<Cursor> cursors_;  // as the layers
  KvPage page_;                  // of the leaf
  std::size_t at_ = 0;
  bool more_ = true;  // the leaf has rows behind the page
  std::string next_page_;
  std::optional<std::string_view> to_;
  KvLimit page_limit_;
};

absl::StatusOr<KvPage> ScanThrough(const Layers& layers, const KvReader& leaf,
                                   std::string_view from, std::optional<std::string_view> to,
                                   KvLimit limit) {
  REQUIRE(limit.rows >= 1);
  KvPage page;
  if (to && *to <= from) return page;
  Merge merge(layers, leaf, from, to, limit);
  for (std::size_t bytes = 0;;) {
    absl::StatusOr<std::optional<KvRow>> row = merge.Next();
    if (!row.ok()) return row.status();
    if (!row->has_value()) return page;
    if (page.rows.size() == limit.rows || (!page.rows.empty() && bytes >= limit.bytes)) {
      page.more = true;
      return page;
    }
    bytes += (*row)->key.size() + (*row)->value.size();
    page.rows.push_back(**std::move(row));
  }
}

// The layer's own rows were written after what it drops.
KvBatch BatchOf(const Layer& layer) {
  KvBatch batch;
  batch.reserve(layer.dropped.size() + layer.rows.size());
  for (const KvDeleteRange& range : layer.dropped) batch.push_back(range);
  for (const auto& [key, row] : layer.rows) {
    if (row->value) {
      batch.push_back(KvPut{row->key, *row->value});
    } else {
      batch.push_back(KvDelete{row->key});
    }
  }
  return batch;
}

}  // namespace

bool BufferedKv::Layer::Drops(std::string_view key) const {
  return std::any_of(dropped.begin(), dropped.end(),
                     [&](const KvDeleteRange& range) { return IsIn(key, range); });
}

BufferedKv::BufferedKv(Kv& leaf, std::size_t cache_bytes)
    : leaf_(leaf), cache_bytes_(cache_bytes), open_(std::make_shared<Layer>()) {}

BufferedKv::~BufferedKv() { Sync().IgnoreError(); }

// ---- reading --------------------------------------------------------------------------------------------

template <class T>
absl::StatusOr<T> BufferedKv::Noted(absl::StatusOr<T> read) const {
  if (read.ok()) return read;
  const std::lock_guard<std::mutex> lock(mutex_);
  read_failure_.Update(read.status());
  return read;
}

absl::Status BufferedKv::read_failure() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return read_failure_;
}

class BufferedKv::PinnedLayers final : public KvReader {
 public:
  PinnedLayers(const BufferedKv& owner, Layers layers, std::unique_ptr<KvReader> leaf)
      : owner_(owner), layers_(std::move(layers)), leaf_(std::move(leaf)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    for (const auto& layer : layers_) {
      const auto at = layer->rows.find(key);
      if (at != layer->rows.end()) return at->second->value;
      if (layer->Drops(key)) return std::nullopt;
    }
    return owner_.Noted(leaf_->Get(key));
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return owner_.Noted(ScanThrough(layers_, *leaf_, from, to, limit));
  }

 private:
  const BufferedKv& owner_;
  Layers layers_;
  std::unique_ptr<KvReader> leaf_;
};

absl::StatusOr<std::optional<std::string>> BufferedKv::Get(std::string_view key) const {
  const auto at = cached_.find(key);
  if (at != cached_.end()) {
    at->row->used = true;
    return at->row->value;
  }
  if (IsDropped(key)) return std::nullopt;
  // What the leaf is given meanwhile does not speak of this key.
  absl::StatusOr<std::optional<std::string>> value = Noted(leaf_.Get(key));
  if (!value.ok() || !value->has_value()) return value;
  const std::lock_guard<std::mutex> lock(mutex_);
  Remember(std::make_shared<Row>(Row{std::string(key), *value}));
  MakeRoom();
  return value;
}

// A `Get` misses the processor's caches three times in a row: table, row, bytes. Step by step for all keys, the misses overlap.
void BufferedKv::Prefetch(std::string_view prefix, std::span<const std::string_view> keys) const {
  constexpr std::size_t kLine = 64;
  constexpr std::size_t kMostOfValue = 8 * kLine;  // from there on the processor sees what comes
  absl::InlinedVector<HashOnly, 128> hashes;
  std::string whole(prefix);
  for (const std::string_view key : keys) {
    whole.resize(prefix.size());
    hashes.push_back({KeyOf()(whole.append(key))});
    cached_.prefetch(hashes.back());
  }
  absl::InlinedVector<const Row*, 128> rows;
  for (const HashOnly hash : hashes) {
    const auto at = cached_.find(hash);
    if (at == cached_.end()) continue;
    rows.push_back(at->row.get());
    __builtin_prefetch(&at->row->key);
    __builtin_prefetch(&at->row->used);
  }
  for (const Row* const row : rows) {
    __builtin_prefetch(row->key.data());
    const std::size_t bytes = row->value ? std::min(row->value->size(), kMostOfValue) : 0;
    for (std::size_t at = 0; at < bytes; at += kLine) __builtin_prefetch(row->value->data() + at);
  }
}

// Of a key that no layer has a row of.
bool BufferedKv::IsDropped(std::string_view key) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return open_->Drops(key) || std::any_of(ended_.begin(), ended_.end(),
                                          [&](const auto& layer) { return layer->Drops(key); });
}

BufferedKv::Layers BufferedKv::LayersNow() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  Layers layers;
  layers.reserve(1 + ended_.size());
  layers.push_back(open_);
  layers.insert(layers.end(), ended_.rbegin(), ended_.rend());
  return layers;
}

absl::StatusOr<KvPage> BufferedKv::Scan(std::string_view from, std::optional<std::string_view> to,
                                        KvLimit limit) const {
  return Noted(ScanThrough(LayersNow(), leaf_, from, to, limit));
}

absl::StatusOr<std::unique_ptr<KvReader>> BufferedKv::Pin(
    std::string_view from, std::optional<std::string_view> to) const {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    EndLayer();
  }
  // The layers first: what the leaf is given meanwhile is seen in both, and is the same.
  Layers layers = LayersNow();
  layers.erase(layers.begin());
  absl::StatusOr<std::unique_ptr<KvReader>> leaf = leaf_.Pin(from, to);
  if (!leaf.ok()) return leaf.status();
  return std::unique_ptr<KvReader>(new PinnedLayers(*this, std::move(layers), *std::move(leaf)));
}

// ---- writing --------------------------------------------------------------------------------------------

absl::Status BufferedKv::Write(KvBatch batch) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!failed_.ok()) return failed_;
  for (KvChange& change : batch) {
    std::visit(Match{[this](KvPut& put) { Set(std::move(put.key), std::move(put.value)); },
                     [this](KvDelete& erase) { Set(std::move(erase.key), std::nullopt); },
                     [this](KvDeleteRange& range) { Drop(std::move(range)); }},
               change);
  }
  return absl::OkStatus();
}

void BufferedKv::Set(std::string key, std::optional<std::string> value) {
  const auto at = cached_.find(std::string_view(key));
  if (at != cached_.end() && at->row->layer == open_->number) {
    Row& row = *at->row;
    const std::size_t before = MemoryOf(row);
    row.value = std::move(value);
    row.used = true;
    open_->bytes += MemoryOf(row) - before;
    clock_bytes_ += MemoryOf(row) - before;
    return;
  }
  const auto row = std::make_shared<Row>(Row{std::move(key), std::move(value), open_->number});
  open_->rows.emplace(row->key, row);
  open_->bytes += MemoryOf(*row);
  if (at != cached_.end()) {
    at->row = row;
    clock_.push_back(row);
    clock_bytes_ += MemoryOf(*row);
  } else {
    Remember(row);
  }
  MakeRoom();
}

void BufferedKv::Drop(KvDeleteRange range) {
  if (range.to <= range.from) return;
  const auto begin = open_->rows.lower_bound(range.from);
  const auto end = open_->rows.lower_bound(range.to);
  for (auto at = begin; at != end; ++at) open_->bytes -= MemoryOf(*at->second);
  open_->rows.erase(begin, end);
  for (auto at = cached_.begin(); at != cached_.end();) {
    const auto here = at++;
    if (IsIn(here->row->key, range)) cached_.erase(here);
  }
  open_->dropped.push_back(std::move(range));
}

// The owner has it in `cached_` already, or does not know it.
void BufferedKv::Remember(RowPtr row) const {
  clock_bytes_ += MemoryOf(*row);
  cached_.insert(Cached{KeyOf()(row->key), row});
  clock_.push_back(std::move(row));
}

// Second chance for what was used; what the leaf does not have cannot leave.
void BufferedKv::MakeRoom() const {
  for (int i = 0; i < kLookedAtOnce && clock_bytes_ > cache_bytes_ && !clock_.empty(); ++i) {
    RowPtr row = std::move(clock_.front());
    clock_.pop_front();
    const auto at = cached_.find(std::string_view(row->key));
    const bool is_newest = at != cached_.end() && at->row == row;
    if (is_newest && (row->layer > synced_ || std::exchange(row->used, false))) {
      clock_.push_back(std::move(row));
      continue;
    }
    clock_bytes_ -= MemoryOf(*row);
    if (is_newest) cached_.erase(at);
  }
}

// ---- syncing --------------------------------------------------------------------------------------------

void BufferedKv::EndLayer() const {
  if (open_->rows.empty() && open_->dropped.empty()) return;
  auto next = std::make_shared<Layer>();
  next->number = open_->number + 1;
  ended_.push_back(std::exchange(open_, std::move(next)));
}

absl::Status BufferedKv::Sync() { return FinishSync(BeginSync()); }

BufferedKv::PendingSync BufferedKv::BeginSync() {
  const std::lock_guard<std::mutex> lock(mutex_);
  EndLayer();
  return {.layers = ended_, .status = failed_};
}

bool BufferedKv::WriteNextLayer(PendingSync& sync) {
  if (!sync.status.ok() || sync.written == sync.layers.size()) return false;
  sync.status = leaf_.Write(BatchOf(*sync.layers[sync.written++]));
  return sync.status.ok();
}

absl::Status BufferedKv::FinishSync(PendingSync sync) {
  while (WriteNextLayer(sync)) {
  }
  if (sync.status.ok()) sync.status = leaf_.Sync();
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!sync.status.ok()) return failed_ = std::move(sync.status);
  if (sync.layers.empty()) return absl::OkStatus();
  synced_ = sync.layers.back()->number;
  ended_.erase(ended_.begin(), ended_.begin() + static_cast<std::ptrdiff_t>(sync.layers.size()));
  return absl::OkStatus();
}

std::size_t BufferedKv::unsynced_bytes() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::size_t bytes = open_->bytes;
  for (const auto& layer : ended_) bytes += layer->bytes;
  return bytes;
}

}  // namespace quorate
