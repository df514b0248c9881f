#include "tools/cli/etcd_import.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/rows/history_state.h"
#include "tools/cli/show.h"

namespace quorate::cli {
namespace {

constexpr std::size_t kImportPageBytes = std::size_t{1} << 20;
constexpr std::size_t kMaxChangeBatchBytes = std::size_t{64} << 20;
constexpr std::size_t kBytesPerBatchedChange = 256;  // besides its key and value
constexpr std::chrono::milliseconds kMinBatchTime{20};
constexpr int kCatchUpWaitMs = 100;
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

// Calls `send` with consecutive parts that each fit a command.
template <class Item>
void ForEachPage(std::span<const Item> items, const auto& bytes_of, const auto& send) {
  while (!items.empty()) {
    std::size_t count = 0;
    for (std::size_t bytes = 0;
         count < std::min(items.size(), kMaxBackupPageRows) && bytes < kImportPageBytes; ++count)
      bytes += bytes_of(items[count]);
    send(items.first(count));
    items = items.subspan(count);
  }
}

[[noreturn]] void ThrowDifference(std::string_view key) {
  throw Failure(kRefused, "the copy differs from etcd at the key " + Printable(std::string(key)));
}

}  // namespace

void EtcdImport::Copy() {
  const EtcdSource::Size size = source_.ReadSize();
  target_.RequireUnused(name_);
  target_.Prepare(name_, 0);
  settings_ = target_.former_settings();
  settings_.mode = "strong";
  const history::State defaults;
  history_ =
      target_.Clear(name_).value_or(BackupHistory{0, defaults.max_revisions, defaults.max_bytes});
  RestartHistoryAbove(size.revision);
  source_.WatchAfter(source_.ReadRevision());
  Collect(0);  // opens the watch before it can fall behind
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
    ApplyChanges(0);
  }
  progress.Finish(copied);
}

void EtcdImport::RestartHistoryAbove(std::int64_t revision) {
  history_.revision = static_cast<std::uint64_t>(revision);
  target_.RestartHistory(history_);
  history_ = HistoryIn(target_.client().Ask({"NS.HISTORY", name_}));
}

void EtcdImport::Store(std::span<const BackupRow> rows) {
  leases_.Attach(rows);
  for (const BackupRow& row : rows) {
    // An etcd whose revision was bumped on the way back from Quorate can overtake the namespace.
    if (static_cast<std::uint64_t>(row.revisions.modified) > history_.revision)
      RestartHistoryAbove(row.revisions.modified);
  }
  ForEachPage(
      rows, [](const BackupRow& row) { return row.key.size() + row.value.size(); },
      [this](std::span<const BackupRow> page) { target_.Load(BackupLayout::kHistory, page); });
}

void EtcdImport::Delete(std::span<const std::string_view> keys) {
  RetryingClient::Command command = {"DEL"};
  command.insert(command.end(), keys.begin(), keys.end());
  const RespReply reply = target_.client().Try(command);
  if (!reply.is_error()) return;
  if (!IsError(reply, "TOOBIG") || keys.size() == 1) throw Failure(kRefused, reply.text);
  Delete(keys.first(keys.size() / 2));
  Delete(keys.subspan(keys.size() / 2));
}

bool EtcdImport::Collect(int wait_ms) {
  if (batch_bytes_ >= kMaxChangeBatchBytes) return false;
  etcdserverpb::WatchResponse changes = source_.ReadChanges(wait_ms);
  for (mvccpb::Event& event : *changes.mutable_events()) {
    batch_bytes_ += kBytesPerBatchedChange + event.kv().key().size() + event.kv().value().size();
    batch_has_put_ |= event.type() == mvccpb::Event::PUT;
    mvccpb::Event& last = batch_[event.kv().key()];
    last = std::move(event);
  }
  return !changes.events().empty();
}

void EtcdImport::ApplyChanges(int wait_ms) {
  using std::chrono::steady_clock;
  if (batch_.empty() && !Collect(wait_ms)) return;
  const steady_clock::time_point until = steady_clock::now() + kMinBatchTime;
  const auto left_ms = [until] {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(until - steady_clock::now());
    return static_cast<int>(std::max<std::int64_t>(left.count(), 0));
  };
  while (Collect(left_ms())) {
  }
  ApplyBatch();
}

// etcd reports an expiry as an ordinary delete. It is one if the key had a lease, and that has ended.
void EtcdImport::ApplyBatch() {
  std::vector<BackupRow> rows;
  std::vector<std::string_view> deleted;
  std::set<std::int64_t> leases;
  for (const auto& [key, event] : batch_) {
    if (event.type() == mvccpb::Event::PUT) {
      rows.push_back(RowOfEtcd(event.kv()));
      continue;
    }
    deleted.emplace_back(key);
    leases.insert(leases_.Detach(key));
  }
  if (batch_has_put_ || leases.contains(0) || !leases_.HaveEnded(leases))
    written_at_ = std::chrono::steady_clock::now();
  ForEachPage<std::string_view>(
      deleted, [](std::string_view key) { return key.size(); },
      [this](std::span<const std::string_view> page) { Delete(page); });
  Store(rows);
  leases_.Prune();
  batch_.clear();
  batch_bytes_ = 0;
  batch_has_put_ = false;
}

void EtcdImport::CatchUp(std::int64_t revision) {
  while (!batch_.empty() || source_.watched_revision() < revision || source_.is_within_revision())
    ApplyChanges(kCatchUpWaitMs);
}

void EtcdImport::Verify() {
  for (int attempt = 0; attempt < kVerifyAttempts; ++attempt) {
    CatchUp(source_.ReadRevision());
    if (Compare(source_.watched_revision())) return;
  }
  throw Failure(kRefused, "etcd compacts faster than the copy can be verified; compact less often");
}

void EtcdImport::VerifyKeyCount() {
  const std::optional<std::int64_t> expected = source_.CountKeys(source_.watched_revision());
  const std::int64_t keys = target_.client().Ask({"DBSIZE"}).integer;
  if (expected && keys != *expected)
    throw Failure(kRefused, absl::StrCat("the copy has ", Counted(keys, "key"), ", but etcd has ",
                                         *expected));
}

bool EtcdImport::Compare(std::int64_t revision) {
  StoredRows stored(target_.client());
  BackupProgress progress("verifying");
  BackupNamespace verified{.name = name_, .mode = "strong"};
  std::string from;
  for (bool has_more = true; has_more;) {
    const auto page = source_.ReadPage(from, revision);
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
    // etcd sends at most 10,000 revisions a second to a watcher that has fallen behind.
    while (Collect(0)) {
    }
  }
  if (const BackupRow* const extra = stored.Next()) ThrowDifference(extra->key);
  progress.Finish(verified);
  return true;
}

BackupNamespace EtcdImport::Complete() {
  BackupNamespace imported = settings_;
  imported.leases = leases_.StoreTimes();
  // No watcher of etcd can resume, because imported rows have no events.
  RestartHistoryAbove(source_.watched_revision());
  target_.Configure(settings_);
  imported.history = history_;
  imported.keys = static_cast<std::uint64_t>(target_.client().Ask({"DBSIZE"}).integer);
  target_.Complete();
  return imported;
}

}  // namespace quorate::cli
