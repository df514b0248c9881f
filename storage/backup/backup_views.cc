#include "storage/backup/backup_views.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/history/table.h"
#include "engine/rows/row.h"
#include "storage/backup/backup_rows.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxBackupViews = 2;
constexpr Duration kMaxViewIdleTime = Seconds(60);
// One page is read in one event-loop iteration.
constexpr MapLimit kBackupPage{.rows = kMaxBackupPageRows, .bytes = std::size_t{256} << 10};

absl::Status Unreadable(absl::string_view why) {
  return absl::DataLossError(absl::StrCat("ERR cannot read this node's state store: ", why,
                                          "; take the backup from another node"));
}

absl::Status BackupReadError(const absl::Status& error) {
  if (!absl::IsAborted(error)) return Unreadable(error.message());
  return absl::AbortedError(absl::StrCat("ERR ", error.message(), "; start the backup again"));
}

}  // namespace

absl::Status BackupViews::Open(service::ConnectionId connection, GroupId group,
                               const TxnClock& clock, MonoTime now) {
  Close(connection);
  if (views_.size() >= kMaxBackupViews) {
    return absl::ResourceExhaustedError(
        absl::StrCat("BUSY ", kMaxBackupViews,
                     " backups are reading from this node; retry later or on another node"));
  }
  absl::StatusOr<std::unique_ptr<MapReader>> reader = node_.Pin(group);
  if (!reader.ok()) return Unreadable(reader.status().message());
  const StateSummary state = node_.StateOf(group).value();
  const TxnClock as_of{std::max(clock.now_ms, state.expired_before), clock.offset_ms};
  View view{*std::move(reader), as_of, state.row_digest.value, now};
  view.history = state.stored_history;
  if (view.history) {
    view.is_in_leases = true;
    view.next = history::LeaseKey(0);
    // The rows of an eventual era get the revisions that a switch to strong would give them.
    if (state.history() == nullptr) view.history->base = history::Signed(state.revision) + 1;
  }
  views_.emplace(connection, std::move(view));
  return absl::OkStatus();
}

absl::StatusOr<std::optional<std::string>> BackupViews::Read(service::ConnectionId connection,
                                                             MonoTime now) {
  const auto found = views_.find(connection);
  if (found == views_.end()) {
    return absl::FailedPreconditionError(
        "ERR this connection has no open backup, or has not read it for 60 seconds; start again "
        "with BACKUP.OPEN");
  }
  View& view = found->second;
  view.last_use = now;
  const std::optional<std::string> from = std::exchange(view.next, std::nullopt);
  if (!from) {
    views_.erase(found);
    return std::optional<std::string>();
  }
  absl::StatusOr<std::string> page =
      view.is_in_leases ? ReadLeases(view, *from) : ReadPage(view, *from);
  if (page.ok()) return std::optional<std::string>(*std::move(page));
  views_.erase(found);
  return page.status();
}

absl::StatusOr<std::string> BackupViews::ReadLeases(View& view, std::string_view from) {
  constexpr std::string_view kLeasesEnd = "m";
  const absl::StatusOr<MapPage> stored =
      view.reader->Scan(Table::kHistory, from, kLeasesEnd, kBackupPage);
  if (!stored.ok()) return BackupReadError(stored.status());
  std::vector<BackupLease> leases;
  for (const MapRow& one : stored->rows) {
    history::Lease lease;
    if (one.key.size() != history::kNumberedKeyBytes || !Decode(one.value, lease))
      return Unreadable("a lease is malformed");
    leases.push_back({static_cast<std::int64_t>(history::NumberIn(one.key)), lease.ttl_ms});
  }
  view.is_in_leases = stored->more;
  view.next = stored->more ? stored->rows.back().key + '\0' : std::string();
  if (view.history) view.history->leases -= leases.size();
  if (!stored->more && view.history && view.history->leases != 0)
    return Unreadable("the leases do not match their count");
  return EncodeBackupPage(BackupLayout::kHistory, leases, {});
}

absl::StatusOr<std::string> BackupViews::ReadPage(View& view, std::string_view from) {
  const absl::StatusOr<MapPage> stored =
      view.reader->Scan(Table::kRow, from, std::nullopt, kBackupPage);
  if (!stored.ok()) return BackupReadError(stored.status());
  std::vector<BackupRow> rows;
  for (const MapRow& one : stored->rows) {
    RowView row;
    if (!DecodeRow(one.value, row)) return Unreadable("a row is malformed");
    view.unread_digest -= DigestOfMapRow(Table::kRow, one.key, one.value);
    if (row.tombstone() || IsOver(row.expiry_ms, view.clock.now_ms)) continue;
    const std::uint64_t expiry_ms =
        std::min(view.clock.ToCalendar(row.expiry_ms), kMaxBackupExpiryMs);
    rows.push_back({one.key, row.value, expiry_ms});
    if (view.history) rows.back().revisions = history::RevisionsOf(row, *view.history);
  }
  if (stored->more) {
    view.next = stored->rows.back().key + '\0';
  } else if (view.unread_digest != 0) {
    return Unreadable("the rows do not match the namespace's digest");
  }
  return EncodeBackupPage(view.history ? BackupLayout::kHistory : BackupLayout::kPlain, {}, rows);
}

void BackupViews::CloseIdle(MonoTime now) {
  std::erase_if(views_,
                [now](const auto& view) { return now - view.second.last_use >= kMaxViewIdleTime; });
}

}  // namespace quorate
