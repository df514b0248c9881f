#include "storage/state/rocks_store.h"

#include <rocksdb/system_clock.h>

#include <algorithm>
#include <utility>

#include "storage/state/readable_scan.h"
#include "storage/state/rocks_compression.h"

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

void PauseBeforeRetry() {
  constexpr int kMicroseconds = 100'000;
  rocksdb::SystemClock::Default()->SleepForMicroseconds(kMicroseconds);
}

// false: a part of the range is still unreadable.
absl::StatusOr<bool> CopyIfReadable(const KvReader& source, const LostRange& range, Kv& copy) {
  for (std::string from = range.from;;) {
    absl::StatusOr<KvPage> page = source.Scan(from, range.to, {SIZE_MAX, kRebuildFileBytes});
    if (!page.ok()) return false;
    if (page->more) from = page->rows.back().key + '\0';
    KvBatch batch;
    for (KvRow& row : page->rows)
      batch.emplace_back(KvPut{std::move(row.key), std::move(row.value)});
    if (absl::Status written = copy.Write(std::move(batch)); !written.ok()) return written;
    if (!page->more) return true;
  }
}

// Makes a `ReadableScan` step over read errors too.
class ReadErrorsAsDamage final : public KvReader {
 public:
  explicit ReadErrorsAsDamage(const KvReader& reader) : reader_(reader) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return Translate(reader_.Get(key));
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    return Translate(reader_.Scan(from, to, limit));
  }

 private:
  template <class T>
  static absl::StatusOr<T> Translate(absl::StatusOr<T> read) {
    if (IsReadError(read.status())) return absl::DataLossError(read.status().message());
    return read;
  }

  const KvReader& reader_;
};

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
  options_.is_stopping = &is_stopping_;
}

absl::StatusOr<std::unique_ptr<RocksStore>> RocksStore::Open(const std::string& path,
                                                             RocksOptions options,
                                                             std::uint64_t spare_bytes) {
  std::unique_ptr<RocksStore> store(new RocksStore(path, std::move(options), spare_bytes));
  if (!store->options_.read_only) {
    if (absl::Status clean = store->directory_.CleanUp(); !clean.ok()) return clean;
  }
  // A rebuild writes a new database, which keeps the compression of this one.
  store->options_.compression =
      ResolveCompression(store->options_.compression, store->directory_.current());
  absl::StatusOr<std::unique_ptr<RocksDatabase>> database =
      store->OpenCurrent([directory = store->directory_] { return directory.SetLinksAside(); });
  if (!database.ok()) return database.status();
  const absl::StatusOr<std::optional<std::string>> record = (*database)->Get(kLostRangesKey);
  if (!record.ok()) return record.status();
  const std::optional<std::string>& bytes = *record;
  std::optional<LostRanges> lost = bytes ? LostRanges::Decode(*bytes) : LostRanges();
  if (!lost) return absl::DataLossError(path + ": the record of lost key ranges is malformed");
  store->Serve(*std::move(database), std::make_shared<LostRanges>(*std::move(lost)));
  return store;
}

absl::StatusOr<std::unique_ptr<RocksDatabase>> RocksStore::OpenCurrent(
    std::function<absl::Status()> on_bad_manifest) const {
  RocksOptions options = options_;
  options.on_bad_manifest = std::move(on_bad_manifest);
  return OpenRocksDatabase(directory_.current(), options);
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

// ---- read errors ----------------------------------------------------------------------------------------

RocksStore::Health RocksStore::health() const {
  Health health;
  absl::Status suspicion;
  {
    const std::shared_lock<std::shared_mutex> reading(database_mutex_);
    health.read_error = database_->read_watch().error();
    suspicion = database_->suspicions().error();
    health.compaction_error = database_->compaction_error();
    health.indexes = database_->index_memory();
  }
  const std::lock_guard<std::mutex> lock(events_mutex_);
  if (!health.read_error.ok()) health.unreadable = unreadable_;
  health.read_error.Update(suspicion);
  health.set_aside_count = set_aside_count_;
  return health;
}

void RocksStore::SetConfirmationTime(Duration time) {
  const std::shared_lock<std::shared_mutex> reading(database_mutex_);
  database_->suspicions().SetConfirmationTime(time);
}

// A permission to rebuild rests on the former ranges.
void RocksStore::SetUnreadable(std::shared_ptr<const LostRanges> unreadable) {
  const std::lock_guard<std::mutex> lock(events_mutex_);
  unreadable_ = std::move(unreadable);
  needed_.reset();
}

void RocksStore::CheckReads() {
  constexpr int kPagesBetweenChecks = 64;
  const std::lock_guard<std::mutex> maintenance(maintenance_mutex_);
  database_->RecheckSuspicions();
  ReadWatch& watch = database_->read_watch();
  if (watch.RepeatFailedReads()) SetUnreadable(nullptr);
  if (watch.error().ok() || health().unreadable != nullptr) return;
  const ReadErrorsAsDamage reader(*database_);
  ReadableScan scan(reader, std::string(kFirstUserKey));
  for (int pages = 1;; ++pages) {
    const absl::StatusOr<std::vector<KvRow>> rows = scan.Next(kRebuildPage);
    if (!rows.ok() || is_stopping_) return;
    if ((rows->empty() || pages % kPagesBetweenChecks == 0) && watch.RepeatFailedReads()) return;
    if (rows->empty()) return SetUnreadable(std::make_shared<LostRanges>(scan.lost()));
  }
}

void RocksStore::AllowRebuild(std::vector<KvDeleteRange> needed) {
  const std::lock_guard<std::mutex> lock(events_mutex_);
  if (unreadable_ != nullptr) needed_ = std::move(needed);
}

absl::Status RocksStore::RemoveSetAside(std::uint64_t set_aside_count) {
  const std::lock_guard<std::mutex> maintenance(maintenance_mutex_);
  const bool is_unchanged = health().set_aside_count == set_aside_count && lost_ranges()->empty();
  return is_unchanged ? directory_.RemoveDamaged() : absl::OkStatus();
}

// ---- writing --------------------------------------------------------------------------------------------

absl::Status RocksStore::Write(KvBatch batch) {
  return RunRebuilding([&] { return Apply(RangesFirstBatch(batch).view()); });
}

absl::Status RocksStore::WriteRows(std::span<const KvDeleteRange> ranges,
                                   std::span<const KvRowView> rows) {
  if (std::ranges::any_of(rows, [](const KvRowView& row) { return !row.suffix.empty(); }))
    return Kv::WriteRows(ranges, rows);
  return RunRebuilding([&] { return Apply({ranges, rows}); });
}

absl::Status RocksStore::Apply(const BatchView& batch) {
  if (lost_->empty() || batch.ranges.empty()) return database_->Apply(batch);
  auto rest = std::make_shared<LostRanges>(*lost_);
  for (const KvDeleteRange& range : batch.ranges) rest->Remove(range.from, range.to);
  // The record has the lowest key, so sorted rows stay sorted.
  const std::string record = rest->Encode();
  std::vector<KvRowView> rows;
  rows.reserve(1 + batch.rows.size());
  rows.push_back({kLostRangesKey, std::nullopt});
  if (!rest->empty()) rows.front().value = record;
  rows.insert(rows.end(), batch.rows.begin(), batch.rows.end());
  absl::Status status = database_->Apply({batch.ranges, rows});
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
  if (!failed_.ok()) return failed_;
  absl::Status status;  // of the last attempt
  for (bool may_rebuild = true;;) {
    const absl::StatusOr<bool> rebuilt = RebuildIfDamaged();
    if (!rebuilt.ok() && !absl::IsUnavailable(rebuilt.status())) return failed_ = rebuilt.status();
    if (absl::IsDataLoss(status) && rebuilt.ok()) {
      if (!*rebuilt) return failed_ = status;
      may_rebuild = false;
    }
    if (!absl::IsDataLoss(status) || rebuilt.ok()) {
      status = operation();
      if (absl::IsDataLoss(status) && may_rebuild) {
        OnDamage(status);
        continue;
      }
      if (!absl::IsUnavailable(status)) return failed_ = status;
    }
    if (is_stopping_) return failed_ = status;
    PauseBeforeRetry();
  }
}

// ---- rebuilding -----------------------------------------------------------------------------------------

void RocksStore::NoteDeferred(const absl::Status& why) {
  const std::lock_guard<std::mutex> lock(events_mutex_);
  if (!std::exchange(is_deferred_, true))
    events_.push_back({StoreEvent::Kind::kRebuildDeferred, std::string(why.message())});
}

absl::StatusOr<bool> RocksStore::RebuildIfDamaged() {
  NeededKeys needed;
  {
    const std::lock_guard<std::mutex> lock(events_mutex_);
    needed = std::exchange(needed_, std::nullopt);
    if ((damage_.empty() && !needed) || options_.read_only || is_stopping_) return false;
  }
  const std::lock_guard<std::mutex> maintenance(maintenance_mutex_);
  const absl::StatusOr<std::string> set_aside_name = directory_.NextSetAsideName();
  absl::Status can = directory_.CheckCanCopy(spare_bytes_);
  can.Update(set_aside_name.status());
  if (!can.ok()) {
    NoteDeferred(can);
    return false;
  }
  sets_aside_ = false;
  absl::StatusOr<LostRanges> lost = WriteCopy(needed);
  const bool is_copied = lost.ok();
  absl::Status status = lost.status();
  if (is_copied) status = SwitchToCopy(std::make_shared<LostRanges>(*std::move(lost)));
  // After any other failure of the switch, readers may still use the links, so the next `Open` cleans up.
  if (!is_copied || absl::IsUnavailable(status)) {
    directory_.CleanUp().IgnoreError();
    if (absl::IsUnavailable(status)) NoteDeferred(status);
    if (absl::IsCancelled(status)) return false;
  }
  if (status.ok()) status = directory_.CleanUp();
  if (!status.ok()) return status;
  is_deferred_ = false;
  const std::lock_guard<std::mutex> lock(events_mutex_);
  if (sets_aside_) {
    ++set_aside_count_;
    events_.push_back({StoreEvent::Kind::kSetAside, *set_aside_name});
  }
  events_.push_back({StoreEvent::Kind::kRebuilt, ""});
  return true;
}

absl::StatusOr<LostRanges> RocksStore::WriteCopy(const NeededKeys& needed) {
  const absl::StatusOr<std::unique_ptr<RocksDatabase>> copy =
      OpenRocksDatabase(directory_.copy(), {.compression = options_.compression,
                                            .max_open_files = kRebuildOpenFiles,
                                            .env = options_.env,
                                            .is_stopping = &is_stopping_});
  if (!copy.ok()) return copy.status();
  const ReadErrorsAsDamage skipping(*database_);
  ReadableScan scan(needed ? skipping : static_cast<const KvReader&>(*database_),
                    std::string(kFirstUserKey));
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
  LostRanges left_out;
  // A short fault may have ended during the copy.
  if (!scan.lost().empty()) EvictFromPageCache(directory_.current());
  for (const LostRange& range : scan.lost().ranges()) {
    const absl::StatusOr<bool> is_copied = CopyIfReadable(*database_, range, **copy);
    if (!is_copied.ok()) return is_copied.status();
    if (*is_copied) continue;
    left_out.Add(range);
    lost.Add(range);
  }
  if (!lost.empty()) batch.emplace_back(KvPut{std::string(kLostRangesKey), lost.Encode()});
  absl::Status status = (*copy)->Write(std::exchange(batch, {}));
  status.Update((*copy)->Sync());
  sets_aside_ = !left_out.empty();
  if (status.ok() && sets_aside_ && needed) status = CheckMayLeaveOut(left_out, *needed);
  if (status.ok() && sets_aside_) status = directory_.KeepWhenReplaced();
  if (!status.ok()) return status;
  return lost;
}

absl::Status RocksStore::CheckMayLeaveOut(const LostRanges& unreadable,
                                          const std::vector<KvDeleteRange>& needed) {
  if (database_->read_watch().RepeatFailedReads()) {
    SetUnreadable(nullptr);
    return absl::UnavailableError("reads that had failed work again");
  }
  for (const KvDeleteRange& keys : needed) {
    if (const LostRange* const range = unreadable.FirstIn(keys.from, keys.to)) {
      SetUnreadable(std::make_shared<LostRanges>(unreadable));
      return absl::UnavailableError("rows that are in use are unreadable: " + range->cause);
    }
  }
  return absl::OkStatus();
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
    unreadable_.reset();
    needed_.reset();
  }
  if (absl::Status installed = directory_.InstallCopy(); !installed.ok()) return installed;
  // The copy was closed properly, so its MANIFEST has no torn end.
  const auto refuse = [] { return absl::InternalError("checksum mismatch in the rebuilt store"); };
  database = OpenCurrent(refuse);
  while (absl::IsUnavailable(database.status())) {
    if (is_stopping_) return absl::CancelledError("the node is stopping");
    PauseBeforeRetry();
    database = OpenCurrent(refuse);
  }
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
