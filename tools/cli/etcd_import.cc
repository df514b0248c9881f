#include "tools/cli/etcd_import.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "engine/rows/history_state.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kImportPageBytes = std::size_t{1} << 20;
constexpr std::size_t kKeysPerDelete = 128;
constexpr int kCatchUpWaitMs = 100;
constexpr int kChangesPerPage = 16;  // responses of the watch
constexpr int kVerifyAttempts = 3;

BackupRow RowOfEtcd(const mvccpb::KeyValue& row) {
  return {row.key(),
          row.value(),
          0,
          {row.create_revision(), row.mod_revision(), row.version(), row.lease()}};
}

bool IsSameRow(const BackupRow& a, const BackupRow& b) {
  const RowRevisions& x = a.revisions;
  const RowRevisions& y = b.revisions;
  return a.key == b.key && a.value == b.value && a.expiry_ms == b.expiry_ms &&
         x.created == y.created && x.modified == y.modified && x.writes == y.writes &&
         x.lease == y.lease;
}

std::uint64_t MillisOfSeconds(std::int64_t seconds) {
  return 1000 * static_cast<std::uint64_t>(seconds);
}

// The rows of the selected namespace, in key order.
class StoredRows {
 public:
  explicit StoredRows(RetryingClient& client) : client_(client) { client_.Ask({"BACKUP.OPEN"}); }

  // Valid until the next call. nullptr: there are no more.
  const BackupRow* Next() {
    while (next_ == page_.rows.size()) {
      reply_ = client_.AskOnce({"BACKUP.READ"});
      if (reply_.is_error()) throw Failure(kRefused, reply_.text);
      if (reply_.kind == RespReply::Kind::kNull) return nullptr;
      std::optional<BackupPage> page = DecodeBackupPage(BackupLayout::kHistory, reply_.text);
      if (!page) throw Failure(kRefused, "the node has sent a malformed page");
      page_ = *std::move(page);
      next_ = 0;
    }
    return &page_.rows[next_++];
  }

 private:
  RetryingClient& client_;
  RespReply reply_;
  BackupPage page_;
  std::size_t next_ = 0;
};

[[noreturn]] void ThrowDifference(std::string_view key) {
  throw Failure(kRefused, "the copy differs from etcd at the key " + Printable(std::string(key)));
}

}  // namespace

void EtcdImport::Copy() {
  const EtcdSource::Size size = source_.ReadSize();
  target_.RequireReservation();
  target_.RequireUnused(name_);
  target_.Prepare(name_, 0);
  settings_ = target_.former_settings();
  settings_.mode = "strong";
  const history::State defaults;
  history_ =
      target_.Clear(name_).value_or(BackupHistory{0, defaults.max_revisions, defaults.max_bytes});
  history_.revision = static_cast<std::uint64_t>(size.revision);
  target_.RestartHistory(history_);
  source_.WatchAfter(size.revision);
  BackupProgress progress("copying");
  BackupNamespace copied{.name = name_, .mode = "strong"};
  std::string from;
  for (bool has_more = true; has_more;) {
    const auto page = source_.ReadPage(from, 0).value_or(etcdserverpb::RangeResponse());
    has_more = page.more();
    BackupPage rows;
    for (const mvccpb::KeyValue& row : page.kvs()) rows.rows.push_back(RowOfEtcd(row));
    copied.Count(rows);
    Store(rows.rows);
    progress.Update(copied, static_cast<std::uint64_t>(size.keys));
    for (int i = 0; i < kChangesPerPage && ApplyChanges(0); ++i) {
    }
  }
  progress.Finish(copied);
}

// Empties `rows`. A row is stored only if its lease is.
void EtcdImport::Store(std::vector<BackupRow>& rows) {
  std::set<std::int64_t> unknown;
  for (const BackupRow& row : rows) {
    if (row.revisions.lease != 0 && !leases_.contains(row.revisions.lease))
      unknown.insert(row.revisions.lease);
  }
  GrantLeases(source_.ReadLeases(std::vector(unknown.begin(), unknown.end())));
  for (std::span<const BackupRow> rest = rows; !rest.empty();) {
    std::size_t count = 0;
    for (std::size_t bytes = 0;
         count < std::min(rest.size(), kMaxBackupPageRows) && bytes < kImportPageBytes; ++count)
      bytes += rest[count].key.size() + rest[count].value.size();
    target_.Load(BackupLayout::kHistory, rest.first(count));
    rest = rest.subspan(count);
  }
  rows.clear();
}

// A lease that is gone had keys at an earlier revision. `Complete` ends it.
void EtcdImport::GrantLeases(std::span<const SourceLease> leases) {
  std::vector<BackupLease> page;
  for (const SourceLease& lease : leases) {
    const std::uint64_t ttl_ms = MillisOfSeconds(std::max<std::int64_t>(lease.granted_seconds, 1));
    if (leases_.emplace(lease.id, ttl_ms).second) page.push_back({lease.id, ttl_ms});
    if (page.empty() || (page.size() < kMaxBackupPageRows && &lease != &leases.back())) continue;
    target_.client().Ask({"BACKUP.IMPORT", EncodeBackupPage(BackupLayout::kHistory, page, {})});
    page.clear();
  }
}

// For the IDs that etcd has revoked and granted with another TTL. Revoking a lease deletes its keys, so they are stored again.
void EtcdImport::GrantAgain(std::span<const SourceLease> leases) {
  std::vector<BackupLease> ended;
  for (const SourceLease& lease : leases) {
    if (lease.granted_seconds == 0 ||
        leases_.at(lease.id) == MillisOfSeconds(lease.granted_seconds))
      continue;
    ended.push_back({lease.id, RestoreTarget::kEndsLease});
    leases_.erase(lease.id);
  }
  if (ended.empty()) return;
  std::vector<std::string> pages;
  StoredRows stored(target_.client());
  while (const BackupRow* const row = stored.Next()) {
    if (row->revisions.lease != 0 && !leases_.contains(row->revisions.lease))
      pages.push_back(EncodeBackupPage(BackupLayout::kHistory, {}, {row, 1}));
  }
  target_.AgeLeases(ended);
  GrantLeases(leases);
  for (const std::string& page : pages) target_.client().Ask({"BACKUP.IMPORT", page});
}

// Empties `keys`.
void EtcdImport::Delete(RetryingClient::Command& keys) {
  if (keys.empty()) return;
  keys.insert(keys.begin(), "DEL");
  target_.client().Ask(keys);
  keys.clear();
}

// Only the last change of each key matters.
bool EtcdImport::ApplyChanges(int wait_ms) {
  const etcdserverpb::WatchResponse changes = source_.ReadChanges(wait_ms);
  std::set<std::string_view> seen;
  std::vector<BackupRow> rows;
  RetryingClient::Command deleted;
  for (auto event = changes.events().rbegin(); event != changes.events().rend(); ++event) {
    if (!seen.insert(event->kv().key()).second) continue;
    if (event->type() == mvccpb::Event::PUT) {
      rows.push_back(RowOfEtcd(event->kv()));
      continue;
    }
    deleted.emplace_back(event->kv().key());
    if (deleted.size() == kKeysPerDelete) Delete(deleted);
  }
  Delete(deleted);
  Store(rows);
  return !seen.empty();
}

void EtcdImport::CatchUp(std::int64_t revision) {
  while (source_.watched_revision() < revision || source_.is_within_revision())
    ApplyChanges(kCatchUpWaitMs);
}

void EtcdImport::Verify() {
  for (int attempt = 0; attempt < kVerifyAttempts; ++attempt) {
    CatchUp(source_.ReadRevision());
    if (Compare()) return;
  }
  throw Failure(kRefused, "etcd compacts faster than the copy can be verified; compact less often");
}

void EtcdImport::VerifyKeyCount() {
  const EtcdSource::Size size = source_.ReadSize();
  const std::int64_t keys = target_.client().Ask({"DBSIZE"}).integer;
  if (size.revision == source_.watched_revision() && size.keys != keys)
    throw Failure(kRefused, absl::StrCat("the copy has ", keys, " keys, but etcd has ", size.keys));
}

bool EtcdImport::Compare() {
  StoredRows stored(target_.client());
  BackupProgress progress("verifying");
  BackupNamespace verified{.name = name_, .mode = "strong"};
  std::string from;
  for (bool has_more = true; has_more;) {
    const auto page = source_.ReadPage(from, source_.watched_revision());
    if (!page) return false;
    has_more = page->more();
    for (const mvccpb::KeyValue& row : page->kvs()) {
      const BackupRow* const own = stored.Next();
      if (own == nullptr || !IsSameRow(*own, RowOfEtcd(row)))
        ThrowDifference(own == nullptr ? row.key()
                                       : std::min<std::string_view>(own->key, row.key()));
      ++verified.keys;
      verified.bytes += row.key().size() + row.value().size();
    }
    progress.Update(verified, 0);
  }
  if (const BackupRow* const extra = stored.Next()) ThrowDifference(extra->key);
  progress.Finish(verified);
  return true;
}

BackupNamespace EtcdImport::Complete() {
  std::set<std::int64_t> ids;
  for (const auto& known : leases_) ids.insert(known.first);
  for (const std::int64_t id : source_.ListLeases()) ids.insert(id);
  const std::vector<SourceLease> leases = source_.ReadLeases(std::vector(ids.begin(), ids.end()));
  GrantLeases(leases);
  GrantAgain(leases);
  BackupNamespace imported = settings_;
  std::vector<BackupLease> ages;
  for (const SourceLease& lease : leases) {
    // etcd rounds the remaining time down, and a lease must not end early.
    const std::int64_t age =
        std::max<std::int64_t>(lease.granted_seconds - lease.remaining_seconds - 1, 0);
    const bool is_gone = lease.granted_seconds == 0;
    imported.leases += is_gone ? 0 : 1;
    ages.push_back({lease.id, is_gone ? RestoreTarget::kEndsLease : MillisOfSeconds(age)});
  }
  target_.AgeLeases(ages);
  // No watcher of etcd can resume, because imported rows have no events.
  history_.revision = static_cast<std::uint64_t>(source_.watched_revision());
  target_.RestartHistory(history_);
  target_.Configure(settings_);
  imported.history = HistoryIn(target_.client().Ask({"NS.HISTORY", name_}));
  imported.keys = static_cast<std::uint64_t>(target_.client().Ask({"DBSIZE"}).integer);
  target_.Complete();
  return imported;
}

}  // namespace quorate::cli
