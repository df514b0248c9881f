// engine/late/applier.h — decides late writes, within one batch of the state machine.
//
// Model: a late write is applied if its rank exceeds that of its key, and is listed otherwise.
//   * An eventual write has its usual rank. A fallback write ranks by its base, and then by its timestamp. It inherits the rank
//     of an earlier write of its own node, which may be a plain strong one (submitter.h), unless that has only refreshed
//     a value that it has not seen.
//   * A key has the rank of its last write, whether that is in a row or in a marker. An absent key has at least the floor.
//   * A refresh ranks just after the value that it refreshes, and brings it back if it has expired. It loses to deletes. One of
//     fallback keeps the value that is there.
//   * An applied write gets the version of its entry, keeps its rank, and ignores the quota. Each origin entry that changes
//     what clients read raises the revision. A value or a delete that the write replaces unseen is listed.
//   * Every write that arrives in an eventual era is listed, because replicas differ there.
//   The floor rises with range deletes, collections and dropped delete markers, and when an era opens.
//   In an old page, no rank is inherited, and a refresh of an absent key is listed.
// Invariants: no verdict depends on the batches, or on which expired rows and tombstones are still stored.
// Errors: the state store's.
#pragma once
#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "engine/history/recorder.h"
#include "engine/late/entry.h"
#include "engine/late/table.h"

namespace quorate {

struct SwitchStep;

class LateApplier {
 public:
  // `keys` gets those that the overlay points to.
  LateApplier(history::Recorder& recorder, RangeKeys& keys);

  // All of these are about the entry after `KvMeta::applied`.
  absl::StatusOr<LateReply> Apply(std::string_view payload);
  // Before the meta row changes for the new era.
  void OnComplete(const SwitchStep& step);
  void OnCollect(Stamp upto);
  void OnExpire(bool has_expiry_markers) { has_expiry_markers_ = has_expiry_markers; }
  // Whether a fallback write that its node made after it is decided. The command must then be refused.
  bool IsOvertaken(const Submitter& submitter) const;
  // Before a command runs. Returns the submitter that its plain writes keep; nullptr: none.
  const Submitter* OnCommand(const std::optional<Submitter>& submitter);
  // Before an expired row or a tombstone is removed.
  void OnRemove(std::string_view key, const RowOverlay::Slot& slot);
  // After each entry of any kind.
  void EndEntry();

  absl::Status Flush(std::vector<MapChange>& changes);

 private:
  struct Write;

  LateStatus Run(const LateWrites& late);
  LateStatus Run(const SettleDebt& settle);
  LateStatus Run(const CancelDebts& cancel);
  LateStatus Run(const SetFallback& set);
  LateStatus Run(const ClearLateList& clear);
  LateStatus Run(const SetLeaving& leaving);

  Write WriteOf(const LateWrites& late, Stamp stamp, const EventualWrite& write) const;
  // These return whether clients can see a change.
  bool Decide(Write write);
  bool Store(const Write& write, RowOverlay::Slot& slot);
  // The row, or else the stub or marker with the highest rank.
  RowView LastWriteOf(std::string_view key, const RowOverlay::Slot& slot);
  bool IsBelowFloor(const Write& write) const;
  bool IsSubmitted(const RowRank& rank) const;
  Version RefreshOf(const Version& value) const;
  void MoveCursor(const LateWrites& late, const OriginPlace& end);
  void List(const Write& write, LateReason reason, const ConflictWrite& winner = {});
  void ListDisplaced(const Write& write, const RowView& last);
  bool WasSeen(const Write& write, const RowView& last) const;
  ConflictWrite WriterOf(const RowView& row) const;
  RowOverlay::Slot* FindRow(std::string_view key, ReadNeed need);
  void StoreCut(const SwitchStep& step);
  void ForgetClosedEras();
  void RaiseFloor(const Version& version);
  bool IsStrongEra(std::uint32_t era) const;
  Index index() const { return Next(meta_.applied.index); }
  Version version() const { return {meta_.mode.era, index().value(), 0}; }

  history::Recorder& recorder_;
  const KvLimits& limits_;
  RowOverlay& rows_;
  KvMeta& meta_;
  LateState& state_;
  RangeKeys& keys_;
  LateTable table_;
  bool was_open_;                       // before this entry
  std::size_t displaced_bytes_ = 0;     // by this entry
  bool has_expiry_markers_ = false;     // of the last expiry
  std::optional<Submitter> submitter_;  // of the last command
  absl::Status status_;
};

}  // namespace quorate
