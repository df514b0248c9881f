#include "engine/history/recorder.h"

#include <utility>

#include "engine/history/change_store.h"

namespace quorate::history {
namespace {

// The overlay has decoded or encoded these bytes before.
RowView RowIn(std::string_view stored) {
  RowView row;
  const bool is_row = DecodeRow(stored, row);
  INVARIANT(is_row);
  return row;
}

}  // namespace

void Recorder::PutWithLease(std::string_view key, RowOverlay::Slot& slot, RowView row,
                            std::int64_t lease) {
  const std::int64_t revision = Signed(meta_.revision) + 1;
  row.flags = kRowRevisions;
  row.revisions = {revision, revision, 1, lease};
  if (slot.present()) {
    const RowRevisions last = RevisionsOf(RowIn(slot.stored()), *state());
    row.revisions.created = last.created;
    row.revisions.writes = last.writes + 1;
  }
  rows_.Store(key, slot, row);
}

void Recorder::Rollback() {
  for (const RowOverlay::Undo& one : rows_.EndTracking()) {
    if (one.stored.empty()) {
      rows_.Delete(one.key, *one.slot);
    } else {
      rows_.Store(one.key, *one.slot, RowIn(one.stored));
    }
  }
  rows_.Track(IsRecording());
}

void Recorder::Record(bool has_events) {
  const std::span<RowOverlay::Undo> changed = rows_.EndTracking();
  if (changed.empty()) return;
  if (State* const history = state()) return RecordHistory(changed, *history, has_events);
  if (feed_ != nullptr) RecordFeed(changed);
}

void Recorder::RecordHistory(std::span<RowOverlay::Undo> changed, State& state, bool has_events) {
  const std::int64_t revision = Signed(meta_.revision);
  std::uint32_t position = 0;
  for (RowOverlay::Undo& one : changed) {
    const bool is_present = one.slot->present();
    if (!one.was_present && !is_present) continue;
    const RowView before = one.was_present ? RowIn(one.stored) : RowView{};
    RowView after = is_present ? RowIn(one.slot->stored()) : RowView{};
    const std::uint64_t bytes = one.key.size() + after.value.size();
    if (is_present && (after.flags & kRowRevisions) == 0) {
      SOMETIMES(true, "history.plain_write_recorded");
      const RowRevisions last = RevisionsOf(before, state);
      after.flags |= kRowRevisions;
      after.revisions = one.was_present ? RowRevisions{last.created, revision, last.writes + 1}
                                        : RowRevisions{revision, revision, 1};
      rows_.Store(one.key, *one.slot, after);
    }
    if (before.revisions.lease != after.revisions.lease)
      SetAttachment(before.revisions.lease, one.key, std::nullopt, state);
    SetAttachment(after.revisions.lease, one.key, bytes, state);
    if (!has_events) continue;
    const ChangeRow change{revision, position++, one.key, !is_present, before.value.size()};
    StoreChange(change, one.was_present ? std::move(one.stored) : "", table_, state);
  }
}

// `bytes` is nullopt to detach the key. A lease that is being revoked is gone already.
void Recorder::SetAttachment(std::int64_t lease, std::string_view key,
                             std::optional<std::uint64_t> bytes, State& state) {
  std::optional<Lease> found = lease == 0 ? std::nullopt : table_.FindLease(lease);
  if (!found) return;
  if (const std::optional<std::string> before = table_.Get(AttachmentKey(lease, key))) {
    --found->keys;
    found->bytes -= Decoder(*before).U64();
  }
  std::optional<std::string> size;
  if (bytes) {
    ++found->keys;
    found->bytes += *bytes;
    Encoder(size.emplace()).U64(*bytes);
  }
  table_.Set(AttachmentKey(lease, key), std::move(size), state);
  table_.Set(LeaseKey(lease), Encode(*found), state);
}

// An expired key is reported when it is removed, unless the feed has done so before.
void Recorder::RecordFeed(std::span<const RowOverlay::Undo> changed) {
  std::vector<Change> changes;
  for (const RowOverlay::Undo& one : changed) {
    const RowOverlay::Slot& slot = *one.slot;
    Change change{.row = {.key = std::string(one.key)}};
    change.is_delete = !slot.present() || feed_->HasExpired(one.key, slot.expiry_ms());
    if (change.is_delete) {
      if (one.stored.empty()) continue;
      const RowView before = RowIn(one.stored);
      if (before.tombstone() || feed_->HasExpired(one.key, before.expiry_ms)) continue;
    } else {
      change.row.value = slot.value().value_or("");
      change.row.version = slot.version();
      change.row.expiry_ms = slot.expiry_ms();
    }
    changes.push_back(std::move(change));
  }
  feed_->Append(std::move(changes));
}

}  // namespace quorate::history
