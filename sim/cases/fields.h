// sim/cases/fields.h — what stands in every value that an engine is given, boots from and asks for.
//
// Model: `Fields(io, x)` calls `io` with all fields of `x`, in the order of their encoding; `kTag<T>` is the number
//   of a kind in its closed list. Both are complete: a structured binding names every field of a type or does not
//   compile, and a list with a kind that has no tag is not Sound.
// Included by codec.cc only. Stored: never renumber a tag, add fields at the end.
#pragma once
#include <algorithm>
#include <array>
#include <concepts>
#include <cstdint>
#include <type_traits>
#include <variant>

#include "engine/effect.h"
#include "engine/input.h"
#include "engine/record.h"

namespace quorate::sim {

// ---- fields --------------------------------------------------------------------------------------------
// `io` is a Writer (then `x` is constant) or a Reader. A structured binding names every field or none.

template <class T, class Named>
concept Is = std::same_as<std::remove_const_t<T>, Named>;

#define QUORATE_FIELDS(Type, ...)           \
  void Fields(auto& io, Is<Type> auto& x) { \
    auto& [__VA_ARGS__] = x;                \
    io(__VA_ARGS__);                        \
  }

template <class T>
concept HasNoFields = std::is_empty_v<T>;
void Fields(auto& /*io*/, HasNoFields auto& /*x*/) {}

QUORATE_FIELDS(LinkUp, peer, boot, session)
QUORATE_FIELDS(LinkDown, peer, session)
QUORATE_FIELDS(Watermark, boot, writes)
QUORATE_FIELDS(OldDisk, peer, heard)
QUORATE_FIELDS(FrameReceived, from, session, messages)
void Fields(auto& io, Is<Persisted> auto& x) {
  auto& [upto, took] = x;
  io(upto);
  if (!io.HasMore(took != Duration())) return;
  io(took);
  io.Require(took != Duration());
}
QUORATE_FIELDS(PersistFailed, seq)
void Fields(auto& io, Is<DiskSpace> auto& x) {
  auto& [space, headroom_bytes] = x;
  io(space);
  if (!io.HasMore(headroom_bytes.has_value())) return;
  io(headroom_bytes);
  io.Require(headroom_bytes.has_value());
}
QUORATE_FIELDS(StateDamaged, group, generation)
QUORATE_FIELDS(StatePosition, applied, mode, merged)
QUORATE_FIELDS(RebuildStepDone, id, group, ok, is_done, bytes, position)
QUORATE_FIELDS(StateBacklog, is_full)
QUORATE_FIELDS(LogRead, id, group, first, entries, ok)
QUORATE_FIELDS(OriginPlace, seq, stamp, chain)
QUORATE_FIELDS(OriginEntry, stamp, payload)
QUORATE_FIELDS(OriginRead, id, group, era, origin, before, entries, ok)
QUORATE_FIELDS(Prepared, group, era, stamp, writes, reply, ok, over_quota)
QUORATE_FIELDS(WasteEnd, deleted, over)
QUORATE_FIELDS(WasteFound, group, era, upto, end, ok)
QUORATE_FIELDS(OriginAt, origin, seq)
void Fields(auto& io, Is<Merged> auto& x) {
  auto& [group, era, origin, upto, ok, generation, rows, next_expiry_ms, redo] = x;
  io(group, era, origin, upto, ok, generation, rows, next_expiry_ms);
  if (!io.HasMore(!redo.empty())) return;
  io(redo);
  io.Require(!redo.empty());
}
void Fields(auto& io, Is<ModeState> auto& x) {
  auto& [mode, era, epoch, phase, change, fence, cut, given_up, blocked_by, absent] = x;
  io(mode, era, epoch);
  io.EnumAndList(phase, absent);
  io(change, fence, cut, given_up, blocked_by);
}
QUORATE_FIELDS(ApplyResult, index, took_effect, reply)
QUORATE_FIELDS(Coverage, covered, named, redo, lost_refresh)
bool HasTables(const auto& x) { return !x.coverage.empty() || !x.late.table.empty(); }
// At the end of a value. Returns whether it is there.
bool LateIfAny(auto& io, auto& x) {
  if (!io.HasMore(!x.late.empty() || HasTables(x))) return false;
  io(x.late);
  const bool has_tables = io.HasMore(HasTables(x));
  if (has_tables) io(x.late.table, x.coverage);
  io.Require(has_tables ? HasTables(x) : !x.late.empty());
  return true;
}
bool HasAnyLate(const auto& groups) {
  return std::ranges::any_of(groups, [](const auto& group) { return !group.late.empty(); });
}
void Fields(auto& io, Is<Applied> auto& x) {
  auto& [group, generation, upto, results, ok, mode, rows, next_expiry_ms, has_history, late,
         coverage, state_bytes] = x;
  io(group, generation, upto, results, ok, mode, rows, next_expiry_ms);
  bool has_size = state_bytes != 0;
  if (!io.HasMore(has_history || has_size || !late.empty() || HasTables(x))) return;
  io.Flags(has_history, has_size);
  if (has_size) io(state_bytes);
  io.Require(has_size == (state_bytes != 0));
  if (!LateIfAny(io, x)) io.Require(has_history || has_size);
}
QUORATE_FIELDS(QueryAnswer, request, reply)
QUORATE_FIELDS(Answered, id, group, at, answers, ok, merged)
QUORATE_FIELDS(SnapshotOpened, id, group, entry, generation, ok, mode, merged)
QUORATE_FIELDS(ChunkRead, id, group, number, rows, last, ok)
void Fields(auto& io, Is<ChunkInstalled> auto& x) {
  auto& [id, group, number, ok, merged] = x;
  io(id, group, number, ok);
  if (!io.HasMore(!merged.empty())) return;
  io(merged);
  io.Require(!merged.empty());
}
QUORATE_FIELDS(FlushedGroup, group, generation, applied)
QUORATE_FIELDS(MapFlushed, id, groups, ok)
void Fields(auto& io, Is<GenerationSwitched> auto& x) {
  auto& [group, generation, applied, ok, mode, rows, next_expiry_ms, late, coverage] = x;
  io(group, generation, applied, ok, mode, rows, next_expiry_ms);
  LateIfAny(io, x);
}
QUORATE_FIELDS(ClientRequest, id, group, kind, session, seq, payload, timeout, copies, read_level,
               token, require_mode, min_epoch, max_lag)
QUORATE_FIELDS(ClientRequests, requests)
QUORATE_FIELDS(TransferLeadership, group, target)
QUORATE_FIELDS(MemberChange, kind, node)
QUORATE_FIELDS(ChangeConfiguration, group, changes, transition, expected_epoch, ordered_at)

// What is recovered.
QUORATE_FIELDS(TermRun, first, term)
QUORATE_FIELDS(PlacedConfiguration, index, configuration)
void Fields(auto& io, Is<RecoveredOrigin> auto& x) {
  auto& [origin, dropped, last, merged, era, skipped, is_adopted] = x;
  io(origin, dropped, last, merged, era);
  io.Flags(skipped, is_adopted);
}
void Fields(auto& io, Is<RecoveredGroup> auto& x) {
  auto& [group, hard, start, last, terms, configurations, applied, origins, mode, acted, rows,
         next_expiry_ms, is_restored, restored_revision, late, coverage, has_tombstones,
         is_contradicted] = x;
  REQUIRE(!is_restored);  // no scenario restores the data directories
  io(group, hard, start, last, terms, configurations, applied, origins, mode, acted, rows,
     next_expiry_ms);
}
QUORATE_FIELDS(Identity, cluster, node, incarnation)
QUORATE_FIELDS(RecoveredSizes, group, era, origin, bytes)
void Fields(auto& io, Is<Recovered> auto& x) {
  auto& [identity, last_boot, groups, time_floor_ms, expired_before_ms, sizes, is_removed,
         has_unreadable_entries, past_boots, boot_nonce, is_copy] = x;
  io(identity, last_boot, groups);
  const auto has_marks = [&x] {
    return x.is_copy || std::ranges::any_of(x.groups, &RecoveredGroup::is_contradicted);
  };
  const auto has_writers = [&x, &has_marks] {
    return has_marks() || x.boot_nonce != 0 || std::ranges::any_of(x.groups, [](const auto& group) {
             return HasTables(group) || group.has_tombstones;
           });
  };
  const bool has_late = HasAnyLate(groups) || !past_boots.empty() || has_writers();
  const bool has_last = has_unreadable_entries || has_late;
  const bool has_sizes = !sizes.empty() || is_removed || has_last;
  if (io.HasMore(time_floor_ms != 0 || expired_before_ms != 0 || has_sizes))
    io(time_floor_ms, expired_before_ms);
  if (!io.HasMore(has_sizes)) return;
  io(sizes);
  if (!io.HasMore(is_removed || has_last)) return io.Require(!sizes.empty());
  io(is_removed);
  if (!io.HasMore(has_last)) return io.Require(is_removed);
  io(has_unreadable_entries);
  if (!io.HasMore(has_late)) return io.Require(has_unreadable_entries);
  for (auto& group : groups) io(group.late);
  if (!io.HasMore(!past_boots.empty() || has_writers())) return io.Require(HasAnyLate(groups));
  io(past_boots);
  if (!io.HasMore(has_writers())) return io.Require(!past_boots.empty());
  io(boot_nonce);
  for (auto& group : groups) io(group.late.table, group.coverage, group.has_tombstones);
  if (!io.HasMore(has_marks())) return io.Require(has_writers());
  io(is_copy);
  for (auto& group : groups) io(group.is_contradicted);
  io.Require(has_marks());
}

// Records.
QUORATE_FIELDS(BootRecord, boot)
QUORATE_FIELDS(SetHardState, group, state)
QUORATE_FIELDS(TruncateSuffix, group, from)
QUORATE_FIELDS(AppendEntries, group, first, entries)
QUORATE_FIELDS(DropPrefix, group, start)
QUORATE_FIELDS(ResetLog, group, start)
QUORATE_FIELDS(AppendOrigin, group, era, origin, first, entries)
QUORATE_FIELDS(RepairEntries, group, first, entries)
QUORATE_FIELDS(RepairOrigin, group, era, origin, before, entries)
QUORATE_FIELDS(DeleteOrigin, group, era, origin)
QUORATE_FIELDS(DropOriginPrefix, group, era, origin, upto, skips)
QUORATE_FIELDS(ActInMode, group, index)
QUORATE_FIELDS(DropEra, group, era)
QUORATE_FIELDS(SetTimeFloor, time_ms)
QUORATE_FIELDS(SetPastBoots, boots)
QUORATE_FIELDS(DropGroup, group)

// Effects.
QUORATE_FIELDS(Persist, seq, records)
QUORATE_FIELDS(Send, to, session, after, message)
QUORATE_FIELDS(Apply, group, generation, after, first, entries)
QUORATE_FIELDS(QueryItem, request, query)
QUORATE_FIELDS(RunQuery, id, group, after_applied, items, date_ms)
QUORATE_FIELDS(Standing, mode, era, epoch)
void Fields(auto& io, Is<Outcome> auto& x) {
  auto& [kind, refusal, serial, result, token, unverified, standing, by_fallback] = x;
  io(kind, refusal, serial, result, token);
  io.Flags(unverified, by_fallback);
  io(standing);
}
QUORATE_FIELDS(Reply, request, after, outcome)
QUORATE_FIELDS(ReadLog, id, group, first, last, max_bytes)
QUORATE_FIELDS(OpenSnapshot, id, group)
QUORATE_FIELDS(ReadChunk, id, group, number)
QUORATE_FIELDS(CloseSnapshot, group)
QUORATE_FIELDS(InstallChunk, id, group, generation, entry, number, last, rows)
QUORATE_FIELDS(FlushMap, id)
QUORATE_FIELDS(SwitchGeneration, group, generation, after, mode)
QUORATE_FIELDS(DropGeneration, group, generation, after)
QUORATE_FIELDS(Version, era, ord, origin)
QUORATE_FIELDS(Prepare, group, version, command)
QUORATE_FIELDS(MergeEntries, group, era, after, origin, first, entries, generation)
QUORATE_FIELDS(ReadOrigin, id, group, era, origin, first, last, max_bytes)
QUORATE_FIELDS(FindWaste, group, era, upto, most)
QUORATE_FIELDS(Stop, reason)
QUORATE_FIELDS(RebuildStep, id, group, generation, operation)
QUORATE_FIELDS(rebuild::ReadRows, range)
QUORATE_FIELDS(rebuild::Begin, birth)
QUORATE_FIELDS(rebuild::CopyRows, source)
QUORATE_FIELDS(rebuild::SetTarget, meta, is_own)
QUORATE_FIELDS(rebuild::Fill, page)
QUORATE_FIELDS(rebuild::Replay, entries)
QUORATE_FIELDS(rebuild::Merge, origin, entries)
QUORATE_FIELDS(rebuild::TakeRows, page)
QUORATE_FIELDS(rebuild::Rewind, merged)

#undef QUORATE_FIELDS

// ---- closed lists --------------------------------------------------------------------------------------

// Counted from 1; 0 if T is not in the list.
template <class T, class... List>
constexpr std::uint8_t PositionIn() {
  std::uint8_t position = 0;
  return ((++position, std::same_as<T, List>) || ...) ? position : 0;
}

// Stored: add to the end of a list.
template <class T>
inline constexpr std::uint8_t kTag =
    // Inputs
    PositionIn<T, LinkUp, LinkDown, FrameReceived, Wakeup, Persisted, PersistFailed, DiskSpace,
               LogRead, Applied, Answered, SnapshotOpened, ChunkRead, ChunkInstalled, MapFlushed,
               GenerationSwitched, ClientRequests, TransferLeadership, ChangeConfiguration,
               OriginRead, Prepared, Merged, WasteFound, StateBacklog, LogDamaged, StateDamaged,
               RebuildStepDone, OldDisk, ClearContradictions>() +
    // Records
    PositionIn<T, BootRecord, SetHardState, TruncateSuffix, AppendEntries, DropPrefix, ResetLog,
               DropGroup, AppendOrigin, DropOriginPrefix, ActInMode, DropEra, SetTimeFloor,
               MarkRemoved, RepairEntries, RepairOrigin, DeleteOrigin, SetPastBoots>() +
    // Effects
    PositionIn<T, Persist, Send, Apply, RunQuery, Reply, ReadLog, OpenSnapshot, ReadChunk,
               CloseSnapshot, InstallChunk, FlushMap, SwitchGeneration, DropGeneration, Stop,
               Prepare, MergeEntries, ReadOrigin, FindWaste, RebuildStep>() +
    // Steps of a rebuild
    PositionIn<T, rebuild::ReadRows, rebuild::Begin, rebuild::CopyRows, rebuild::SetTarget,
               rebuild::Fill, rebuild::Replay, rebuild::Merge, rebuild::Verify, rebuild::Discard,
               rebuild::TakeRows, rebuild::Rewind>();

template <class T>
struct ListOf {};
template <class... Kinds>
struct ListOf<std::variant<Kinds...>> {
  // Every kind has a tag, and no two the same.
  static constexpr bool Sound() {
    const std::array<std::uint8_t, sizeof...(Kinds)> tags = {kTag<Kinds>...};
    for (std::size_t i = 0; i < tags.size(); ++i) {
      if (tags[i] == 0) return false;
      for (std::size_t j = 0; j < i; ++j) {
        if (tags[i] == tags[j]) return false;
      }
    }
    return true;
  }
  // Makes `list` an empty one of the kind with this tag and calls `then` with it. False: no such kind.
  template <class Then>
  static bool Emplace(std::uint8_t tag, std::variant<Kinds...>& list, const Then& then) {
    return ((tag == kTag<Kinds> && (then(list.template emplace<Kinds>()), true)) || ...);
  }
};
static_assert(ListOf<Input>::Sound());
static_assert(ListOf<LogRecord>::Sound());
static_assert(ListOf<Effect>::Sound());
static_assert(ListOf<rebuild::Operation>::Sound());

}  // namespace quorate::sim
