#include "engine/eventual/tombstone_collector.h"

#include <algorithm>
#include <span>
#include <utility>

#include "engine/eventual/era_members.h"
#include "engine/eventual/time_left.h"

namespace quorate {
namespace {

// The timestamp of the earliest expiry; nullopt: no row has expired.
std::optional<Stamp> FirstExpiredStamp(const EraContext& context) {
  if (!IsOver(context.next_expiry_ms, MillisOf(context.date))) return std::nullopt;
  return FirstStampOf(DateOfMillis(context.next_expiry_ms));
}

// A writer that has made no entry yet may still make one with any timestamp.
Collect StableEntries(const EraContext& context, const EraCore& core, const LogTrimmer& trimmer) {
  Collect stable{.era = core.era,
                 .upto = Stamp(~std::uint64_t{0}),
                 .needs = VersionVector(core.logs.have().sealed()),
                 .named = CurrentWriters(context, core)};
  for (const WriterId writer : stable.named) {
    const OriginPlace place = trimmer.StablePlace(writer);
    stable.upto = std::min(stable.upto, place.stamp);
    stable.needs.Raise(writer, place.seq);
  }
  if (stable.named.empty() || !AreClosedLogsFinal(context, core, stable.named))
    stable.upto = Stamp();
  for (const auto& [origin, log] : core.logs.all()) {
    if (!Contains(stable.named, origin)) stable.needs.Raise(origin, log.last().seq);
  }
  return stable;
}

}  // namespace

void TombstoneCollector::ArmTimer(const EraContext& context, const EraCore& core) {
  INVARIANT(!has_remainder_ || horizon_ != Stamp());
  const bool has_work =
      has_remainder_ || core.removable.latest() > horizon_ || HasLogToCompact(context, core);
  if (!core.state.has_state() || (!has_work && context.next_expiry_ms == 0)) {
    plan_at_ = kNever;
    return;
  }
  const Duration until_work =
      has_work ? Duration() : TimeLeft(context.next_expiry_ms, context.date);
  plan_at_ = std::min(plan_at_, context.now + until_work + context.options.collect_every);
}

bool TombstoneCollector::TakeTimer(MonoTime now) {
  if (now < plan_at_) return false;
  plan_at_ = kNever;
  return true;
}

void TombstoneCollector::Promise(EraContext& context, EraCore& core,
                                 const OwnWrites& writes) const {
  Stamp needed = FirstExpiredStamp(context).value_or(Stamp());
  if (core.removable.latest() > horizon_) needed = std::max(needed, core.removable.latest());
  if (has_remainder_) needed = std::max(needed, horizon_);
  if (!core.state.MayServe() || core.logs.own_log().last().stamp >= needed) return;
  if (!core.reports.AreAllUp()) return;  // it would be useless, and each boot would add a log
  if (context.only_wanted) return;       // the rest of the replay may hold a fence
  if (writes.preparing() > 0) return;    // that write's entry promises as much
  if (core.fence.is_fenced() || !Contains(context.voters, core.self)) return;
  // An unverified time may be far ahead, and an entry with it would keep the node from writing until then.
  if (!context.has_space || !context.verified || !HasOwnLog(context, core)) return;
  const std::optional<Stamp> stamp = core.clock.Issue(context.date, context.options.clock);
  if (!stamp) return;
  const OriginEntry promise{*stamp, {}};
  AppendToLog(context, core, core.logs.own(), std::span(&promise, 1));
}

void TombstoneCollector::Plan(EraContext& context, const EraCore& core, const LogTrimmer& trimmer,
                              const OwnWrites& writes) {
  Collect stable = PastRefreshes(context, core, writes, StableEntries(context, core, trimmer));
  // The Raft log already says that nothing older arrives, so the remainder may go even if a member has died since.
  if (has_remainder_ && stable.upto < horizon_ && !HasUnnamedEntries(core))
    stable = {.era = core.era, .upto = horizon_, .needs = {}, .named = core.state.coverage().named};
  const std::optional<Stamp> expired = FirstExpiredStamp(context);
  const bool has_rows = core.removable.latest() > horizon_ || (expired && stable.upto >= *expired);
  const bool removes_rows =
      (has_rows && stable.upto > horizon_) || (has_remainder_ && stable.upto >= horizon_);
  // The state store is asked where this entry's page ends, so it must have all the rows.
  if (removes_rows && core.logs.merged().Covers(stable.needs))
    context.out.collect = std::move(stable);
  if (!has_remainder_) pace_.StartRun(core.removable.count());
  context.out.collect_rows = pace_.NextRows(core.removable.count(), context.options);
}

// A refresh has a late timestamp but repeats an old write, so a stable tombstone may still be needed:
//   1. n1 deletes k.  2. n2, whose log is already past that timestamp, refreshes k.  3. n2 receives the delete.
// Collection therefore waits until no member can refresh without the stable entries, and then for the refreshes made before.
Collect TombstoneCollector::PastRefreshes(const EraContext& context, const EraCore& core,
                                          const OwnWrites& writes, Collect stable) {
  const VersionVector durable = core.logs.durable();
  std::optional<Candidate> latest =
      Candidate{stable.upto, durable, context.members_epoch, stable.named};
  if (!writes.RefreshFloor(core.logs).value_or(durable).Covers(stable.needs)) latest.reset();
  for (const PeerReport& peer : core.reports.peers()) {
    if (!peer.last.refresh_floor.value_or(peer.last.have).Covers(stable.needs)) latest.reset();
    if (latest) latest->refreshes.Join(peer.last.have);
  }
  const auto has_spread = [&](const Candidate& candidate) {
    return core.logs.merged().Covers(candidate.refreshes) &&
           std::ranges::all_of(candidate.refreshes.origins(), [&](const OriginAt& at) {
             return HeldEverywhere(core, at.origin) >= at.seq;
           });
  };
  // A new boot may run on an old disk, which lacks the stable entries.
  if (candidate_ &&
      (candidate_->members_epoch != context.members_epoch || candidate_->writers != stable.named))
    candidate_.reset();
  if (!candidate_ || (latest && has_spread(*latest))) candidate_ = latest;
  if (!candidate_ || !has_spread(*candidate_))
    return {.era = core.era, .upto = Stamp(), .needs = {}};
  INVARIANT(candidate_->members_epoch == context.members_epoch);
  INVARIANT(candidate_->writers == stable.named);
  stable.upto = std::min(stable.upto, candidate_->upto);
  stable.needs.Join(candidate_->refreshes);
  candidate_ = latest;
  return stable;
}

// A Strip may leave stubs before the horizon. So does one after an old Collect entry.
void TombstoneCollector::OnStrip(const Strip& strip) {
  const bool leaves_stubs = !is_horizon_stored_ || !strip.may_delete.value_or(true);
  has_remainder_ = has_remainder_ || (leaves_stubs && horizon_ != Stamp());
}

// An entry of a former leader may have gone further than this one.
void TombstoneCollector::OnPassed(const ApplyGate::Entry& entry, const SwitchFence& fence) {
  if (fence.is_fenced() || entry.horizon == Stamp() || entry.horizon < horizon_) return;
  horizon_ = entry.horizon;
  has_remainder_ = entry.is_partial;
}

// One entry is in flight at a time, so that reads and writes run in between. The pause leaves most of the event loop's time
// to clients.
void TombstoneCollector::OnApplied(const EraContext& context, const SwitchFence& fence) {
  constexpr Duration kPausePerRow = Microseconds(6);
  const auto rows = static_cast<std::int64_t>(context.options.collect_most);
  if (has_remainder_ && !fence.is_fenced())
    plan_at_ = std::min(plan_at_, context.now + kPausePerRow * rows);
}

bool HasUnnamedEntries(const EraCore& core) {
  const Coverage& coverage = core.state.coverage();
  return coverage.named.empty() ||
         std::ranges::any_of(core.logs.have().origins(), [&](const OriginAt& at) {
           return !Contains(coverage.named, at.origin) && !coverage.covered.Holds(at);
         });
}

}  // namespace quorate
