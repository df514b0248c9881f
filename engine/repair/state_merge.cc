#include "engine/repair/state_merge.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "engine/eventual/collect.h"

namespace quorate {
namespace {

// An eventual era refuses commands, and records that only in their sessions.
bool KeepsEventualRows(const Entry& entry) {
  const EntryKind kind = entry.kind;
  // A state cannot be rewound to before a seal.
  if (kind == EntryKind::kRelease)
    return !DecodeRelease(entry.payload.bytes()).value_or(Release()).changes_table();
  return IsCommand(kind) || kind == EntryKind::kOpenSession || kind == EntryKind::kBarrier ||
         kind == EntryKind::kConfiguration || kind == EntryKind::kSetQuota ||
         kind == EntryKind::kSwitchMode;
}

}  // namespace

// A member that has applied less comes last: it takes this node as its donor, unless it has lost sessions.
EventualMerge::EventualMerge(StatePosition own, const std::vector<Donor>& members)
    : at_(std::move(own)) {
  for (const Donor& member : members) {
    members_.push_back(member.node);
    const StatePosition& theirs = member.position;
    if (!member.meta.empty() && at_.mode.mode == Mode::kEventual && theirs.mode.era == at_.mode.era)
      donors_.push_back(member);
  }
  std::ranges::sort(donors_, {}, [this](const Donor& one) {
    const Index applied = one.position.applied.index;
    return std::tuple(applied < at_.applied.index, applied, one.node);
  });
}

EventualMerge::Action EventualMerge::CatchUp() {
  if (donors_.empty()) return End{};
  phase_ = Phase::kCatchUp;
  goal_ = at_.merged.Expanded();
  goal_.Join(donors_.front().position.merged.Expanded());
  if (const std::optional<LogPosition> entry = NextEntry()) return FetchEntries{NodeId(), *entry};
  INVARIANT(at_.merged.Covers(goal_));
  phase_ = Phase::kTake;
  return rebuild::TakeRows{};
}

EventualMerge::Action EventualMerge::NextDonor() {
  REQUIRE(has_donors());
  donors_.pop_front();
  return CatchUp();
}

EventualMerge::Action EventualMerge::MergeAgain() {
  phase_ = Phase::kMergeAgain;
  if (const std::optional<LogPosition> entry = NextEntry()) return FetchEntries{NodeId(), *entry};
  INVARIANT(at_.merged.Covers(goal_));
  INVARIANT(at_.applied.index == donors_.front().position.applied.index);
  return has_gaps_ ? NextDonor() : End{true};
}

std::optional<LogPosition> EventualMerge::NextEntry() const {
  REQUIRE(has_donors());
  for (const OriginAt& last : goal_.origins()) {
    if (!at_.merged.Holds(last))
      return LogPosition{at_.mode.era, last.origin, at_.merged.Of(last.origin).value() + 1, {}};
  }
  const Index theirs = donors_.front().position.applied.index;
  if (at_.applied.index == theirs) return std::nullopt;
  return LogPosition{0, {}, std::min(at_.applied.index, theirs).value() + 1, {}};
}

EventualMerge::Action EventualMerge::OnStepDone(const RebuildStepDone& done) {
  REQUIRE(has_donors());
  REQUIRE(phase_ != Phase::kConfirm);
  if (!done.ok) return End{};
  at_ = done.position;
  if (phase_ == Phase::kTake) {
    if (done.bytes.empty()) phase_ = Phase::kConfirm;
    return FetchRows{donor(), done.bytes};
  }
  if (phase_ == Phase::kRewind) has_gaps_ = !done.is_done;
  return phase_ == Phase::kCatchUp ? CatchUp() : MergeAgain();
}

EventualMerge::Action EventualMerge::OnRows(const Payload& bytes) {
  REQUIRE(has_donors());
  REQUIRE(phase_ == Phase::kTake || phase_ == Phase::kConfirm);
  if (bytes.empty()) return End{};
  if (phase_ == Phase::kTake) return rebuild::TakeRows{bytes};
  if (bytes != donors_.front().meta) return End{};
  phase_ = Phase::kRewind;
  return rebuild::Rewind{donors_.front().position.merged};
}

EventualMerge::Action EventualMerge::OnEntries(LogBatch batch) {
  REQUIRE(phase_ == Phase::kCatchUp || phase_ == Phase::kMergeAgain);
  REQUIRE(NextEntry());
  const LogPosition wanted = *NextEntry();
  const bool is_raft = wanted.origin == WriterId();
  const bool has_entry =
      is_raft ? !batch.entries.empty()
              : !batch.origin_entries.empty() && batch.before.seq.value() + 1 == wanted.number;
  if (!has_entry && !is_raft && members_asked_ < members_.size())
    return FetchEntries{members_[members_asked_++], wanted};
  members_asked_ = 0;
  if (!has_entry) return phase_ == Phase::kCatchUp ? NextDonor() : End{};
  if (is_raft && Index(wanted.number) <= at_.applied.index) {
    if (!KeepsEventualRows(batch.entries.front())) return NextDonor();
    donors_.front().position.applied.index = Index(wanted.number);  // as far as its rows go
    return CatchUp();
  }
  if (is_raft) return rebuild::Replay{{std::move(batch.entries.front())}};
  const std::uint64_t needed = goal_.Of(wanted.origin).value() - batch.before.seq.value();
  batch.origin_entries.resize(std::min<std::uint64_t>(batch.origin_entries.size(), needed));
  return rebuild::Merge{wanted.origin, std::move(batch.origin_entries)};
}

}  // namespace quorate
