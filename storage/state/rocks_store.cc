#include "storage/state/rocks_store.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "storage/state/readable_scan.h"

namespace quorate {
namespace {

constexpr std::string_view kLostRangesKey("\0lost", 5);  // stored
constexpr std::string_view kFirstUserKey = "\x01";
constexpr std::size_t kMaxDamageEvents = 16;
constexpr KvLimit kRebuildPage{.rows = 4096, .bytes = std::size_t{1} << 20};
constexpr std::size_t kRebuildFileBytes = std::size_t{32} << 20;
// For each of the databases that are open beside the main one during a rebuild.
constexpr std::size_t kRebuildOpenFiles = 4;

absl::StatusOr<std::optional<std::string>> GetUnlessLost(const KvReader& reader,
                                                         const LostRanges& lost,
                                                         std::string_view key) {
  if (const LostRange* const range = lost.Containing(key)) return range->error();
  return reader.Get(key);
}

absl::StatusOr<KvPage> ScanUnlessLost(const KvReader& reader, const LostRanges& lost,
                                      std::string_view from, std::optional<std::string_view> to,
                                      KvLimit limit) {
  from = std::max(from, kFirstUserKey);
  const LostRange* const range = lost.FirstIn(from, to);
  if (range == nullptr) return reader.Scan(from, to, limit);
  absl::StatusOr<KvPage> page = reader.Scan(from, range->from, limit);
  if (page.ok() && !page->more) page = range->error();
  return page;
}

bool IsRangeDelete(const KvChange& change) { return std::holds_alternative<KvDeleteRange>(change); }

}  // namespace

class RocksStore::View final : public KvReader {
 public:
  View(const RocksStore& store, std::uint64_t id, std::shared_ptr<const LostRanges> lost)
      : store_(store), id_(id), lost_(std::move(lost)) {}
  ~View() override {
    const std::shared_lock<std::shared_mutex> reading(store_.database_mutex_);
    const std::lock_guard<std::mutex> lock(store_.views_mutex_);
    store_.snapshots_.erase(id_);
  }
  View(const View&) = delete;
  View& operator=(const View&) = delete;

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    const std::shared_lock<std::shared_mutex> reading(store_.database_mutex_);
    const absl::StatusOr<const KvReader*> snapshot = FindSnapshot();
    if (!snapshot.ok()) return snapshot.status();
    return GetUnlessLost(**snapshot, *lost_, key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    const std::shared_lock<std::shared_mutex> reading(store_.database_mutex_);
    const absl::StatusOr<const KvReader*> snapshot = FindSnapshot();
    if (!snapshot.ok()) return snapshot.status();
    return ScanUnlessLost(**snapshot, *lost_, from, to, limit);
  }

 private:
  absl::StatusOr<const KvReader*> FindSnapshot() const {
    const std::lock_guard<std::mutex> lock(store_.views_mutex_);
    const auto found = store_.snapshots_.find(id_);
    if (found == store_.snapshots_.end())
      return absl::AbortedError("the state store was rebuilt after this read began");
    return found->second.get();
  }

  const RocksStore& store_;
  const std::uint64_t id_;
  const std::shared_ptr<const LostRanges> lost_;
};

RocksStore::RocksStore(const std::string& path, RocksOptions options, std::uint64_t spare_bytes)
    : directory_(path), options_(std::move(options)), spare_bytes_(spare_bytes) {
  options_.on_damage = [this](const absl::Status& damage) { OnDamage(damage); };
}

absl::StatusOr<std::unique_ptr<RocksStore>> RocksStore::Open(const std::string& path,
                                                             RocksOptions options,
                                                             std::uint64_t spare_bytes) {
  std::unique_ptr<RocksStore> store(new RocksStore(path, std::move(options), spare_bytes));
  if (!store->options_.read_only) {
    if (absl::Status clean = store->directory_.CleanUp(); !clean.ok()) return clean;
  }
  absl::StatusOr<std::unique_ptr<RocksDatabase>> database =
      OpenRocksDatabase(store->directory_.current(), store->options_);
  if (!database.ok()) return database.status();
  const absl::StatusOr<std::optional<std::string>> record = (*database)->Get(kLostRangesKey);
  if (!record.ok()) return record.status();
  const std::optional<std::string>& bytes = *record;
  std::optional<LostRanges> lost = bytes ? LostRanges::Decode(*bytes) : LostRanges();
  if (!lost) return absl::DataLossError(path + ": the record of lost key ranges is malformed");
  store->Serve(*std::move(database), std::make_shared<LostRanges>(*std::move(lost)));
  return store;
}

// ---- reading --------------------------------------------------------------------------------------------

absl::StatusOr<std::optional<std::string>> RocksStore::Get(std::string_view key) const {
  const std::shared_lock<std::shared_mutex> reading(database_mutex_);
  return GetUnlessLost(*database_, *lost_, key);
}

absl::StatusOr<KvPage> RocksStore::Scan(std::string_view from, std::optional<std::string_view> to,
                                        KvLimit limit) const {
  const std::shared_lock<std::shared_mutex> reading(database_mutex_);
  return ScanUnlessLost(*database_, *lost_, from, to, limit);
}

void RocksStore::GetMany(std::span<const std::string_view> keys, std::size_t max_bytes,
                         TakeRow take) const {
  const std::shared_lock<std::shared_mutex> reading(database_mutex_);
  database_->GetMany(keys, max_bytes,
                     [&](std::string_view key, std::optional<std::string_view> value) {
                       if (lost_->Containing(key) == nullptr) take(key, value);
                     });
}

absl::StatusOr<std::unique_ptr<KvReader>> RocksStore::Pin(
    std::string_view from, std::optional<std::string_view> to) const {
  const std::shared_lock<std::shared_mutex> reading(database_mutex_);
  absl::StatusOr<std::unique_ptr<KvReader>> snapshot = database_->Pin(from, to);
  if (!snapshot.ok()) return snapshot.status();
  const std::lock_guard<std::mutex> lock(views_mutex_);
  snapshots_[++last_view_] = *std::move(snapshot);
  return std::unique_ptr<KvReader>(new View(*this, last_view_, lost_));
}

std::shared_ptr<const LostRanges> RocksStore::lost_ranges() const {
  const std::shared_lock<std::shared_mutex> reading(database_mutex_);
  return lost_;
}

// ---- finding damage -------------------------------------------------------------------------------------

ScrubStep RocksStore::Scrub(std::size_t max_bytes) {
  const std::lock_guard<std::mutex> lock(maintenance_mutex_);
  return database_->Scrub(max_bytes);
}

void RocksStore::OnDamage(const absl::Status& damage) {
  const std::lock_guard<std::mutex> lock(events_mutex_);
  const std::string why(damage.message());
  if (damage_.size() < kMaxDamageEvents && damage_.insert(why).second)
    events_.push_back({StoreEvent::Kind::kDamageFound, why});
}

std::vector<StoreEvent> RocksStore::TakeEvents() {
  const std::lock_guard<std::mutex> lock(events_mutex_);
  return std::exchange(events_, {});
}

// ---- writing --------------------------------------------------------------------------------------------

absl::Status RocksStore::Write(KvBatch batch) {
  return RunRebuilding([&] { return Apply(batch); });
}

absl::Status RocksStore::Apply(KvBatch& batch) {
  if (lost_->empty() || std::ranges::none_of(batch, IsRangeDelete)) return database_->Apply(batch);
  auto rest = std::make_shared<LostRanges>(*lost_);
  for (const KvChange& change : batch) {
    if (const auto* const range = std::get_if<KvDeleteRange>(&change))
      rest->Remove(range->from, range->to);
  }
  // After the last range delete, none can remove the record, and a sorted batch stays sorted.
  const std::string key(kLostRangesKey);
  const auto record =
      batch.insert(std::find_if(batch.rbegin(), batch.rend(), IsRangeDelete).base(),
                   rest->empty() ? KvChange(KvDelete{key}) : KvChange(KvPut{key, rest->Encode()}));
  absl::Status status = database_->Apply(batch);
  batch.erase(record);
  if (!status.ok()) return status;
  const std::lock_guard<std::shared_mutex> lock(database_mutex_);
  lost_ = std::move(rest);
  return status;
}

absl::Status RocksStore::Sync() {
  return RunRebuilding([this] { return database_->Sync(); });
}

// A rebuild that a write has caused gets one retry: a disk that damages each new copy must stop the node.
absl::Status RocksStore::RunRebuilding(absl::FunctionRef<absl::Status()> operation) {
  if (failed_.ok()) failed_ = RebuildIfDamaged().status();
  if (!failed_.ok()) return failed_;
  failed_ = operation();
  if (!absl::IsDataLoss(failed_)) return failed_;
  OnDamage(failed_);
  const absl::StatusOr<bool> rebuilt = RebuildIfDamaged();
  if (!rebuilt.ok()) return failed_ = rebuilt.status();
  if (*rebuilt) failed_ = operation();
  return failed_;
}

// ---- rebuilding -----------------------------------------------------------------------------------------

absl::StatusOr<bool> RocksStore::RebuildIfDamaged() {
  {
    const std::lock_guard<std::mutex> lock(events_mutex_);
    if (damage_.empty() || options_.read_only || is_stopping_) return false;
  }
  if (const absl::Status can = directory_.CheckCanCopy(spare_bytes_); !can.ok()) {
    const std::lock_guard<std::mutex> lock(events_mutex_);
    if (!std::exchange(is_deferred_, true))
      events_.push_back({StoreEvent::Kind::kRebuildDeferred, std::string(can.message())});
    return false;
  }
  is_deferred_ = false;
  const std::lock_guard<std::mutex> maintenance(maintenance_mutex_);
  absl::StatusOr<LostRanges> lost = WriteCopy();
  if (!lost.ok()) {
    directory_.CleanUp().IgnoreError();
    if (absl::IsCancelled(lost.status())) return false;
    return lost.status();
  }
  // After a failure readers may still use the links, so the next `Open` cleans up.
  absl::Status status = SwitchToCopy(std::make_shared<LostRanges>(*std::move(lost)));
  if (status.ok()) status = directory_.CleanUp();
  if (!status.ok()) return status;
  const std::lock_guard<std::mutex> lock(events_mutex_);
  events_.push_back({StoreEvent::Kind::kRebuilt, ""});
  return true;
}

absl::StatusOr<LostRanges> RocksStore::WriteCopy() {
  const absl::StatusOr<std::unique_ptr<RocksDatabase>> copy =
      OpenRocksDatabase(directory_.copy(), {.compression = options_.compression,
                                            .max_open_files = kRebuildOpenFiles,
                                            .env = options_.env});
  if (!copy.ok()) return copy.status();
  ReadableScan scan(*database_, std::string(kFirstUserKey));
  KvBatch batch;
  std::size_t bytes = 0;
  for (bool is_at_end = false; !is_at_end;) {
    if (is_stopping_) return absl::CancelledError("the node is stopping");
    absl::StatusOr<std::vector<KvRow>> rows = scan.Next(kRebuildPage);
    if (!rows.ok()) return rows.status();
    is_at_end = rows->empty();
    for (KvRow& row : *rows) {
      bytes += row.key.size() + row.value.size();
      batch.emplace_back(KvPut{std::move(row.key), std::move(row.value)});
    }
    if (bytes < kRebuildFileBytes && !is_at_end) continue;
    if (absl::Status written = (*copy)->Write(std::exchange(batch, {})); !written.ok())
      return written;
    bytes = 0;
  }
  LostRanges lost = *lost_;
  for (const LostRange& range : scan.lost().ranges()) lost.Add(range);
  if (!lost.empty()) batch.emplace_back(KvPut{std::string(kLostRangesKey), lost.Encode()});
  absl::Status status = (*copy)->Write(std::exchange(batch, {}));
  status.Update((*copy)->Sync());
  if (!status.ok()) return status;
  return lost;
}

// RocksDB opens and deletes files by path, so a database must be closed while it is renamed. Closing and opening can take
// seconds. Readers meanwhile use a read-only database over hard links to the copy.
absl::Status RocksStore::SwitchToCopy(const std::shared_ptr<const LostRanges>& lost) {
  if (absl::Status linked = directory_.LinkCopy(); !linked.ok()) return linked;
  absl::StatusOr<std::unique_ptr<RocksDatabase>> database = OpenRocksDatabase(
      directory_.links(),
      {.read_only = true, .max_open_files = kRebuildOpenFiles, .env = options_.env});
  if (!database.ok()) return database.status();
  Serve(*std::move(database), lost);
  {
    const std::lock_guard<std::mutex> lock(events_mutex_);
    damage_.clear();
  }
  if (absl::Status installed = directory_.InstallCopy(); !installed.ok()) return installed;
  database = OpenRocksDatabase(directory_.current(), options_);
  if (!database.ok()) return database.status();
  Serve(*std::move(database), lost);
  return absl::OkStatus();
}

void RocksStore::Serve(std::unique_ptr<RocksDatabase> database,
                       std::shared_ptr<const LostRanges> lost) {
  Snapshots ended;
  {
    const std::lock_guard<std::shared_mutex> lock(database_mutex_);
    database_.swap(database);
    lost_ = std::move(lost);
    snapshots_.swap(ended);
  }
  ended.clear();
  database.reset();
}

}  // namespace quorate
