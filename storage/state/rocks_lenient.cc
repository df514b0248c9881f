#include "storage/state/rocks_lenient.h"

#include <rocksdb/db.h>
#include <rocksdb/file_system.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "storage/keys.h"
#include "storage/state/readable_scan.h"
#include "storage/state/rocks_files.h"
#include "storage/state/rocks_manifest.h"
#include "storage/state/rocks_open.h"
#include "storage/state/rocks_read_watch.h"
#include "storage/state/rocks_reads.h"

namespace quorate {
namespace {

using TableFile = rocksdb::LiveFileMetaData;

absl::StatusOr<std::optional<std::string>> GetByScan(const KvReader& reader, std::string_view key) {
  absl::StatusOr<KvPage> page = reader.Scan(key, std::string(key) + '\0', {1, 1});
  if (!page.ok()) return page.status();
  if (page->rows.empty()) return std::nullopt;
  return std::move(page->rows.front().value);
}

// Media errors arrive as corruption here. Other I/O errors, such as a lack of descriptors, say nothing about the file.
bool BlamesFile(const rocksdb::Status& status) {
  return !status.ok() && (!status.IsIOError() || status.IsPathNotFound());
}

// Opens a database without the files that would keep RocksDB from opening it.
class LenientOpener {
 public:
  LenientOpener(std::string path, std::size_t max_open_files) : path_(std::move(path)) {
    const auto watch = std::make_shared<ReadWatch>(rocksdb::FileSystem::Default(),
                                                   MediaErrors::kAreDamage, nullptr);
    const auto provide = [this](const std::string& name, std::optional<std::string>& content) {
      if (name == path_ + "/CURRENT") content = manifest_name_ + '\n';
      if (name == path_ + '/' + manifest_name_) content = edited_manifest_;
      return rocksdb::IOStatus::OK();
    };
    env_ = rocksdb::NewCompositeEnv(
        SubstituteFiles(LimitOpenFiles(watch->WatchedFiles(), max_open_files), provide));
    options_.env = env_.get();
    options_.info_log = NewSilentLogger();
    options_.statistics = NewReadErrorDetector();
    options_.max_file_opening_threads = 1;
    options_.skip_stats_update_on_db_open = true;
    rocksdb::BlockBasedTableOptions table;
    table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
    options_.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  }
  LenientOpener(const LenientOpener&) = delete;
  LenientOpener& operator=(const LenientOpener&) = delete;

  // The opener must outlive `db`.
  rocksdb::Status Open(std::unique_ptr<rocksdb::DB>& db) {
    rocksdb::Status status = ReadManifest();
    if (!status.ok()) return status;
    edited_manifest_ = manifest_;
    if (status = OpenEdited(options_, db); !BlamesFile(status)) return status;
    rocksdb::Options listing = options_;
    listing.paranoid_checks = false;
    if (status = OpenEdited(listing, db); !status.ok()) return status;
    db->GetLiveFilesMetaData(&listed_);
    db.reset();
    std::vector<TableFile> candidates = listed_;
    std::erase_if(candidates, [this](const TableFile& file) {
      return Skips(file.name, rocksdb::SstFileReader(options_).Open(path_ + file.name));
    });
    return OpenOnly(FindOpenable(candidates), db);
  }

  // Whether `status` is damage in that file. It keeps the first.
  bool Skips(const std::string& file, const rocksdb::Status& status) {
    if (!BlamesFile(status)) return false;
    const std::string text = absl::StrCat(path_, file, ": ", status.ToString());
    damage_.Update(IsMediaError(rocksdb::Status::IOError(text)) ? absl::UnavailableError(text)
                                                                : absl::DataLossError(text));
    return true;
  }
  const absl::Status& damage() const { return damage_; }
  const rocksdb::Options& options() const { return options_; }

 private:
  // The one that CURRENT names, or else the newest.
  rocksdb::Status ReadManifest() {
    rocksdb::FileSystem& files = *rocksdb::FileSystem::Default();
    std::vector<std::string> names;
    if (rocksdb::Status listed = env_->GetChildren(path_, &names); !listed.ok()) return listed;
    std::erase_if(names, [](const std::string& name) { return !name.starts_with("MANIFEST-"); });
    if (names.empty()) return rocksdb::Status::Corruption("there is no MANIFEST");
    std::string current;
    ReadEntireFile(files, path_ + "/CURRENT", current).PermitUncheckedError();
    manifest_name_ = *std::ranges::max_element(names, {}, [&current](const std::string& name) {
      return std::tuple(name + '\n' == current, name.size(), name);
    });
    if (manifest_name_ + '\n' != current)
      Skips("/CURRENT", rocksdb::Status::Corruption("it names no existing MANIFEST"));
    rocksdb::Status read = ReadEntireFile(files, path_ + '/' + manifest_name_, manifest_);
    if (const std::optional<std::size_t> bad = FindBadManifestRecord(manifest_)) {
      Skips('/' + manifest_name_,
            rocksdb::Status::Corruption(absl::StrCat("checksum mismatch at offset ", *bad)));
    }
    manifest_ = CorrectManifest(std::move(manifest_));
    return read;
  }

  rocksdb::Status OpenEdited(const rocksdb::Options& options, std::unique_ptr<rocksdb::DB>& db) {
    OpenedDb<rocksdb::DB> opened = nullptr;
    rocksdb::Status status = rocksdb::DB::OpenForReadOnly(options, path_, &opened);
    db = OwnDb<rocksdb::DB>(opened);
    return status;
  }

  rocksdb::Status OpenOnly(std::span<const TableFile> files, std::unique_ptr<rocksdb::DB>& db) {
    edited_manifest_ = manifest_;
    for (const TableFile& file : listed_) {
      if (std::ranges::count(files, file.file_number, &TableFile::file_number) == 0)
        AppendFileRemoval(file.level, file.file_number, edited_manifest_);
    }
    return OpenEdited(options_, db);
  }

  // A file that opens alone may still contradict the MANIFEST, and RocksDB does not always say which one does.
  std::vector<TableFile> FindOpenable(std::span<const TableFile> files) {
    std::unique_ptr<rocksdb::DB> db;
    const rocksdb::Status status = OpenOnly(files, db);
    if (files.empty() || !BlamesFile(status)) return {files.begin(), files.end()};
    if (files.size() == 1) {
      Skips(files.front().name, status);
      return {};
    }
    std::vector<TableFile> found = FindOpenable(files.first(files.size() / 2));
    std::ranges::move(FindOpenable(files.subspan(files.size() / 2)), std::back_inserter(found));
    return found;
  }

  const std::string path_;
  std::unique_ptr<rocksdb::Env> env_;
  rocksdb::Options options_;
  std::string manifest_name_;
  std::string manifest_;
  std::string edited_manifest_;
  std::vector<TableFile> listed_;
  absl::Status damage_;
};

// The puts in one SST file.
class TableFileReader final : public KvReader {
 public:
  explicit TableFileReader(const rocksdb::Options& options) : file_(options) {}
  rocksdb::SstFileReader& file() { return file_; }

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return GetByScan(*this, key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    KvPage page;
    if (absl::Status read = Append(from, to, limit, page); !read.ok()) return read;
    return page;
  }

  absl::Status LocateBadBlocks() {
    for (ReadableScan scan(*this, MapIdentityKey());;) {
      const absl::StatusOr<std::vector<KvRow>> rows = scan.Next({4096, std::size_t{1} << 20});
      bad_ = scan.lost();
      if (!rows.ok() || rows->empty()) return rows.status();
    }
  }
  // Requires: `LocateBadBlocks`.
  absl::StatusOr<KvPage> ScanIntactBlocks(std::string from, std::optional<std::string_view> to,
                                          KvLimit limit) const {
    KvPage page;
    while (!to || from < *to) {
      absl::Status read = Append(from, to, limit, page);
      if (read.ok()) break;
      if (!page.rows.empty()) from = std::max(from, page.rows.back().key + '\0');
      const LostRange* const bad = bad_.FirstIn(from, std::nullopt);
      if (bad == nullptr || !absl::IsDataLoss(read)) return read;
      from = bad->to;
    }
    return page;
  }

 private:
  absl::Status Append(std::string_view from, std::optional<std::string_view> to, KvLimit limit,
                      KvPage& page) const {
    rocksdb::ReadOptions options;
    const rocksdb::Slice end(to.value_or(""));
    if (to) options.iterate_upper_bound = &end;
    const std::unique_ptr<rocksdb::Iterator> rows(file_.NewIterator(options));
    return AppendRows(*rows, from, limit, page);
  }

  mutable rocksdb::SstFileReader file_;
  LostRanges bad_;
};

// The rows of the pages, as far as all of them reach. For the same key, the first page wins.
KvPage MergePages(std::vector<KvPage> pages, KvLimit limit) {
  std::map<std::string, std::string> rows;
  std::optional<std::string> last;
  for (KvPage& page : pages) {
    if (page.more && (!last || page.rows.back().key < *last)) last = page.rows.back().key;
    for (KvRow& row : page.rows) rows.emplace(std::move(row.key), std::move(row.value));
  }
  if (last) rows.erase(rows.upper_bound(*last), rows.end());
  KvPage merged{.rows = {}, .more = last || rows.size() > limit.rows};
  for (auto& [key, value] : rows) {
    if (merged.rows.size() < limit.rows) merged.rows.push_back({key, std::move(value)});
  }
  return merged;
}

// Nothing changes the database, so a view is another handle of it.
class LenientKv final : public Kv {
 public:
  struct Database {
    Database(const std::string& path, std::size_t max_open_files) : opener(path, max_open_files) {}

    LenientOpener opener;
    std::unique_ptr<rocksdb::DB> db;
    bool is_verified = false;
    std::vector<std::unique_ptr<TableFileReader>> damaged;  // the newest first
    FileFilter without_damaged;
  };
  explicit LenientKv(std::shared_ptr<Database> database) : database_(std::move(database)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return GetByScan(*this, key);
  }
  absl::StatusOr<KvPage> Scan(std::string_view from, std::optional<std::string_view> to,
                              KvLimit limit) const override {
    std::string next = std::max(std::string(from), MapIdentityKey());
    absl::StatusOr<KvPage> page = strict_.Scan(next, to, limit);
    if (!absl::IsDataLoss(page.status())) return page;
    if (absl::Status found = FindDamagedFiles(); !found.ok()) return found;
    do {
      page = ScanCandidates(next, to, limit);
      if (!page.ok()) return page;
      if (page->more) next = page->rows.back().key + '\0';
      if (absl::Status updated = TakeLatestVersions(page->rows); !updated.ok()) return updated;
    } while (page->more && page->rows.empty());
    return page;
  }
  absl::StatusOr<std::unique_ptr<KvReader>> Pin(
      std::string_view /*from*/, std::optional<std::string_view> /*to*/) const override {
    return std::unique_ptr<KvReader>(new LenientKv(database_));
  }
  absl::Status Write(KvBatch /*batch*/) override { return Sync(); }
  absl::Status Sync() override { return absl::InternalError("the state store is read-only"); }
  absl::Status damage() const override { return database_->opener.damage(); }

 private:
  absl::Status FindDamagedFiles() const {
    Database& database = *database_;
    if (database.is_verified) return absl::OkStatus();
    database.damaged.clear();
    std::vector<TableFile> files;
    database.db->GetLiveFilesMetaData(&files);
    std::set<std::string> names;
    for (const TableFile& file : files) {
      auto reader = std::make_unique<TableFileReader>(database.opener.options());
      rocksdb::Status status = reader->file().Open(file.db_path + file.name);
      if (!status.ok()) return ReadStatusOf(status, "open " + file.name);
      if (!database.opener.Skips(file.name, reader->file().VerifyChecksum())) continue;
      if (absl::Status located = reader->LocateBadBlocks(); !located.ok()) return located;
      names.insert(file.name);
      database.damaged.push_back(std::move(reader));
    }
    database.without_damaged = FileFilter(
        *database.db, [&names](const TableFile& file) { return names.contains(file.name); });
    database.is_verified = true;
    return absl::OkStatus();
  }

  // Every key that may have a row, each with some version of it.
  absl::StatusOr<KvPage> ScanCandidates(const std::string& from, std::optional<std::string_view> to,
                                        KvLimit limit) const {
    rocksdb::ReadOptions options;
    database_->without_damaged.ApplyTo(options);
    const rocksdb::Slice end(to.value_or(""));
    if (to) options.iterate_upper_bound = &end;
    absl::StatusOr<KvPage> page = GuardedScan(*database_->db, options, from, limit);
    std::vector<KvPage> pages;
    for (auto file = database_->damaged.begin(); page.ok(); ++file) {
      pages.push_back(*std::move(page));
      if (file == database_->damaged.end()) return MergePages(std::move(pages), limit);
      page = (*file)->ScanIntactBlocks(from, to, limit);
    }
    return page;
  }

  // A lookup fails only if the key's latest version may be in a bad block.
  absl::Status TakeLatestVersions(std::vector<KvRow>& rows) const {
    for (KvRow& row : std::exchange(rows, {})) {
      absl::StatusOr<std::optional<std::string>> latest = strict_.Get(row.key);
      if (absl::IsDataLoss(latest.status())) latest = std::move(row.value);
      if (!latest.ok()) return latest.status();
      if (std::optional<std::string>& value = *latest)
        rows.push_back({std::move(row.key), *std::move(value)});
    }
    return absl::OkStatus();
  }

  const std::shared_ptr<Database> database_;
  mutable DamageSuspicions ignore_{[](const absl::Status& /*damage*/) {}};
  const RocksReader strict_{*database_->db, nullptr, ignore_};
};

}  // namespace

absl::StatusOr<std::unique_ptr<Kv>> OpenSkippingDamage(const std::string& path,
                                                       std::size_t max_open_files) {
  auto database = std::make_shared<LenientKv::Database>(path, max_open_files);
  const rocksdb::Status status = database->opener.Open(database->db);
  if (BlamesFile(status))
    return absl::DataLossError(absl::StrCat("rocksdb: open ", path, ": ", status.ToString()));
  if (!status.ok()) return ReadStatusOf(status, "open " + path);
  return std::unique_ptr<Kv>(new LenientKv(std::move(database)));
}

}  // namespace quorate
