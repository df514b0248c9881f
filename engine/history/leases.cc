#include "engine/history/leases.h"

#include <algorithm>
#include <utility>

#include "engine/history/merged_cursor.h"
#include "engine/history/view.h"

namespace quorate::history {
namespace {

struct Attachment {
  std::string row_key;
  std::uint64_t digest = 0;

  std::string_view key() const { return std::string_view(row_key).substr(kNumberedKeyBytes); }
};

std::vector<Attachment> AttachmentsOf(const StagedTable& table, std::int64_t lease) {
  const auto number = static_cast<std::uint64_t>(lease);
  TableCursor cursor(table, lease == -1 ? "l" : NumberedKey('k', number + 1));
  std::vector<Attachment> attachments;
  for (bool has_row = cursor.Seek(NumberedKey('k', number)); has_row; has_row = cursor.Next())
    attachments.push_back({std::string(cursor.key()), DigestOfRow(cursor.key(), cursor.value())});
  return attachments;
}

// A write in an eventual era replaces the row, and leaves its attachment behind.
bool StillHasLease(const View& view, std::string_view key, std::int64_t lease) {
  bool has_lease = false;
  view.ForEach({key}, kCurrent, [&](std::string_view /*key*/, const RowView* row) {
    has_lease = row != nullptr && row->revisions.lease == lease;
    return true;
  });
  return has_lease;
}

}  // namespace

void Leases::Restart(std::int64_t id, Lease lease) {
  if (lease.serial != 0) table_.Set(NumberedKey('s', lease.serial), std::nullopt, state_);
  lease.serial = ++state_.lease_serial;
  lease.renewed_ms = context_.clock.now_ms;
  lease.elapsed_ms = 0;
  table_.Insert(NumberedKey('s', lease.serial), LeaseKey(id), state_);
  table_.Set(LeaseKey(id), Encode(lease), state_);
}

Status Leases::Run(const Grant& grant, StepResult& result) {
  if (grant.lease != 0 && table_.FindLease(grant.lease)) return Status::kLeaseExists;
  if (state_.leases >= table_.limits().max_leases) return Status::kTooManyLeases;
  std::int64_t id = grant.lease;
  // The time keeps a restored cluster from giving out an ID that a client still holds.
  for (Digest seed = Chain({context_.clock.now_ms}, state_.lease_serial); id == 0;
       seed = Chain(seed, 1)) {
    id = static_cast<std::int64_t>(seed.value >> 1);
    if (table_.FindLease(id)) id = 0;
  }
  ++state_.leases;
  Restart(id, {.ttl_ms = grant.ttl_ms});
  result.number = id;
  result.ttl_ms = grant.ttl_ms;
  return Status::kOk;
}

Status Leases::Run(const Renew& renew, StepResult& result) {
  const std::optional<Lease> lease = table_.FindLease(renew.lease);
  if (!lease) return Status::kLeaseNotFound;
  Restart(renew.lease, *lease);
  result.ttl_ms = lease->ttl_ms;
  return Status::kOk;
}

Status Leases::Run(const Revoke& revoke, StepResult& result) {
  const std::optional<Lease> lease = table_.FindLease(revoke.lease);
  if (!lease) return Status::kLeaseNotFound;
  table_.Set(LeaseKey(revoke.lease), std::nullopt, state_);
  table_.Set(NumberedKey('s', lease->serial), std::nullopt, state_);
  --state_.leases;
  RowOverlay& rows = recorder_.rows();
  std::vector<std::string_view> keys;
  for (Attachment& attachment : AttachmentsOf(table_, revoke.lease)) {
    keys.push_back(keys_.emplace_back(attachment.key()));
    table_.Remove(std::move(attachment.row_key), attachment.digest, state_);
  }
  rows.Reserve(keys.size());
  rows.PrefetchKeys(keys, ReadNeed::kValue);
  for (const std::string_view key : keys) {
    const absl::StatusOr<RowOverlay::Slot*> slot = rows.Find(key);
    table_.Fail(slot.status());
    if (!slot.ok()) break;
    if (!StillHasLease(View(rows, table_), key, revoke.lease)) continue;
    rows.Delete(key, **slot);
    ++result.number;
  }
  if (result.number > 0) recorder_.meta().revision = Next(recorder_.meta().revision);
  return Status::kOk;
}

Status Leases::Run(const Age& age, StepResult& result) {
  std::optional<Lease> lease = table_.FindLease(age.lease);
  const bool is_obsolete = lease && age.serial != 0 && lease->serial != age.serial;
  SOMETIMES(is_obsolete, "lease.renewed_just_in_time");
  if (!lease || is_obsolete) return Status::kOk;
  SOMETIMES(age.elapsed_ms >= lease->ttl_ms && lease->keys > 0, "lease.expired_with_keys");
  if (age.elapsed_ms >= lease->ttl_ms) return Run(Revoke{age.lease}, result);
  SOMETIMES(true, "lease.checkpoint");
  lease->elapsed_ms = std::max(lease->elapsed_ms, age.elapsed_ms);
  const std::uint64_t now_ms = context_.clock.now_ms;
  if (age.serial == 0) lease->renewed_ms = now_ms - std::min(now_ms, lease->elapsed_ms);
  table_.Set(LeaseKey(age.lease), Encode(*lease), state_);
  return Status::kOk;
}

Status CheckLease(const StagedTable& table, std::int64_t id, std::string_view key,
                  const SizeLimits& sizes) {
  constexpr std::size_t kLeaseBytesFactor = 4;
  const std::optional<Lease> lease = table.FindLease(id);
  if (!lease) return Status::kLeaseNotFound;
  const bool is_full =
      lease->bytes >= kLeaseBytesFactor * sizes.max_batch_bytes ||
      (lease->keys >= sizes.max_batch_operations && !table.Get(AttachmentKey(id, key)));
  return is_full ? Status::kLeaseFull : Status::kOk;
}

Status Inspect(const InspectLease& inspect, const RowOverlay& rows, const StagedTable& table,
               StepResult& result) {
  const std::optional<Lease> lease = table.FindLease(inspect.lease);
  if (!lease) return Status::kLeaseNotFound;
  result.ttl_ms = lease->ttl_ms;
  result.number = static_cast<std::int64_t>(lease->renewed_ms);
  if (!inspect.with_keys) return Status::kOk;
  for (const Attachment& attachment : AttachmentsOf(table, inspect.lease)) {
    if (StillHasLease(View(rows, table), attachment.key(), inspect.lease))
      result.rows.push_back({std::string(attachment.key())});
  }
  return Status::kOk;
}

std::vector<std::int64_t> LeaseIds(const StagedTable& table) {
  std::vector<std::int64_t> ids;
  TableCursor cursor(table, "m");
  for (bool has_row = cursor.Seek("l"); has_row; has_row = cursor.Next())
    ids.push_back(static_cast<std::int64_t>(NumberIn(cursor.key())));
  return ids;
}

}  // namespace quorate::history
