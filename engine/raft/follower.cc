// What a node does with a leader's log. Source: Raft dissertation 3.5, 3.6.
#include <algorithm>
#include <utility>

#include "engine/full_disk.h"
#include "engine/raft/raft.h"

namespace quorate {
namespace {

// The request's last entry up to `index`, or else the one before its first.
EntryId LastUpTo(const AppendRequest& request, Index index) {
  const Index at = std::min(request.prev.index + Count(request.entries.size()), index);
  if (at <= request.prev.index) return request.prev;
  return {at, request.entries[(at - request.prev.index).value() - 1].term};
}

}  // namespace

void Raft::OnAppendRequest(StepContext& context, NodeId from, const AppendRequest& request) {
  if (leads())
    return context.out.Drop(DropReason::kNotInThisRole);  // a second leader of my term: a lie
  if (request.prev.index == Index() && request.prev.term != Term())
    return context.out.Drop(DropReason::kMalformed);
  if (!MayFollow(context, LastUpTo(request, commit_))) return;
  HeardFromLeader(context, from);
  if (IsUnborn())
    return Send(context, from,
                AppendReply{.term = hard_.term,
                            .verdict = AppendVerdict::kMismatch,
                            .match = {},
                            .prev = request.prev.index,
                            .hint = {}});
  Index last_sent = request.prev.index + Count(request.entries.size());
  const auto accept = [&] {
    AdvanceCommit(context, std::min(request.commit, last_sent));
    // The promise: everything up to `last_sent` is here for good. It rests on the write that holds it,
    // and claims no more than this message carried (CCF #6016).
    const PersistSeq after = log_.WriteOf(last_sent);
    Send(context, from,
         AppendReply{.term = hard_.term,
                     .verdict = AppendVerdict::kAccepted,
                     .match = last_sent,
                     .prev = request.prev.index,
                     .hint = {}},
         after);
  };

  // What is committed here is the leader's too; only what lies behind it is looked at.
  if (last_sent <= commit_) return accept();
  Index first = Next(request.prev.index);
  std::span<const Entry> entries(request.entries);
  if (request.prev.index < commit_) {
    entries = entries.subspan((commit_ - request.prev.index).value());
    first = Next(commit_);
  } else if (!log_.Holds(request.prev)) {
    const EntryId hint =
        log_.Agreement(request.prev.index > log_.last().index
                           ? EntryId{log_.last().index, request.prev.term}
                           : EntryId{Before(request.prev.index), request.prev.term});
    return Send(context, from,
                AppendReply{.term = hard_.term,
                            .verdict = AppendVerdict::kMismatch,
                            .match = {},
                            .prev = request.prev.index,
                            .hint = hint});
  }

  // Only a conflict truncates: an older message that comes late must not (etcd-io/raft, CCF #5991).
  while (!entries.empty() && log_.TermAt(first) == entries.front().term) {
    entries = entries.subspan(1);
    first = Next(first);
  }
  if (!entries.empty()) {
    if (context.space == Space::kLow) {
      const auto is_allowed = [&](const Entry& entry) {
        return IsAllowedOnFullDisk(group_, entry);
      };
      entries = {entries.begin(), std::find_if_not(entries.begin(), entries.end(), is_allowed)};
      last_sent = Before(first) + Count(entries.size());
    }
    if (entries.empty()) {
      context.out.Drop(DropReason::kNoSpace);
      return Send(context, from,
                  AppendReply{.term = hard_.term,
                              .verdict = AppendVerdict::kNoSpace,
                              .match = {},
                              .prev = request.prev.index,
                              .hint = {}});
    }
    Term before = *log_.TermAt(Before(first));
    for (const Entry& entry : entries) {  // a leader's terms never fall and never pass its own
      if (entry.term < before || entry.term > hard_.term)
        return context.out.Drop(DropReason::kMalformed);
      before = entry.term;
    }
    if (!AppendFromLeader(context, first, entries)) return context.out.Drop(DropReason::kMalformed);
  }
  accept();
}

bool Raft::AppendFromLeader(StepContext& context, Index first, std::span<const Entry> entries) {
  INVARIANT(first > commit_);
  std::vector<PlacedConfiguration> arriving;
  for (std::size_t i = 0; i < entries.size(); ++i) {
    if (entries[i].kind != EntryKind::kConfiguration) continue;
    absl::StatusOr<Configuration> configuration = DecodeConfiguration(entries[i].payload.bytes());
    if (!configuration.ok() || !configuration->IsValid()) return false;
    arriving.push_back({first + Count(i), *std::move(configuration)});
  }
  if (first <= log_.last().index) TruncateFrom(context, first);
  const PersistSeq seq =
      context.out.Record(AppendEntries{group_, first, {entries.begin(), entries.end()}});
  log_.Append(entries, seq);
  for (std::size_t i = 0; i < entries.size(); ++i) {
    if (entries[i].kind == EntryKind::kSwitchMode) maybe_switch_ = first + Count(i);
    if (entries[i].kind == EntryKind::kSwitchStep) maybe_end_ = first + Count(i);
  }
  // Active on append.
  for (PlacedConfiguration& placed : arriving) configurations_.push_back(std::move(placed));
  return true;
}

void Raft::TruncateFrom(StepContext& context, Index first) {
  context.out.Record(TruncateSuffix{group_, first});
  log_.TruncateFrom(first);
  maybe_switch_ = std::min(maybe_switch_, log_.last().index);
  maybe_end_ = std::min(maybe_end_, log_.last().index);
  SOMETIMES(true, "log.suffix_overwritten");
  // The configuration is derived again from what is left (openraft #1809).
  while (!configurations_.empty() && configurations_.back().index >= first)
    configurations_.pop_back();
}

// It never leads this term again, so the truncated indexes are not reused with it.
void Raft::DiscardUncommitted(StepContext& context, Index from) {
  REQUIRE(leads() && from > commit_);
  BecomeFollower(context, hard_.term, NodeId());
  TruncateFrom(context, from);
}

// Says nothing unless this very entry is here: the prefix below it is then the leader's.
void Raft::OnCommitNotice(StepContext& context, NodeId from, const CommitNotice& notice) {
  if (leads()) return context.out.Drop(DropReason::kNotInThisRole);
  if (!MayFollow(context, notice.entry)) return;
  HeardFromLeader(context, from);
  if (log_.Holds(notice.entry)) AdvanceCommit(context, notice.entry.index);
}

void Raft::OnHeartbeat(StepContext& context, NodeId from, const HeartbeatItem& item) {
  if (item.term == hard_.term && leads()) return context.out.Drop(DropReason::kNotInThisRole);
  const bool stale = item.term < hard_.term;
  const bool lacks_space = context.space != Space::kEnough;
  bool rests = false;
  if (stale) {
    context.out.Drop(
        DropReason::kStaleTerm);  // answered all the same: the sender must learn the term
  } else {
    if (item.term > hard_.term) BecomeFollower(context, item.term, from);
    if (!MayFollow(context, item.commit)) return;
    HeardFromLeader(context, from);
    if (log_.Holds(item.commit)) AdvanceCommit(context, item.commit.index);
    if (item.ends_recovery && commit_ >= item.commit.index)
      recovery_.OnBarrierCommitted(item.commit.index);
    // Again and again: what was sent may be lost, and who sent it gone.
    const bool comes =
        incoming_ && (incoming_->phase > InstallPhase::kWaiting ||
                      (incoming_->phase == InstallPhase::kWaiting && incoming_->from == from));
    if (needs_state_ && !comes && !recovery_.is_contradicted())
      Answer(context, from, {}, SnapshotVerdict::kNeeds);
    quorum_lacks_space_ = item.lacks_space;
    rests = log_.last() == item.commit && !needs_state_ && !incoming_ && !lacks_space &&
            recovery_.is_trusted();
    asleep_ = item.sleeps && rests;
    if (asleep_) election_deadline_ = kNever;
  }
  const HeartbeatReplyItem reply{
      .group = group_,
      .term = hard_.term,
      .counter = item.counter,
      .follows = !stale,
      .rests = rests,
      .lacks_space = lacks_space,
      .is_recovering = recovery_.is_recovering(),
      .is_waiting = recovery_.is_waiting() && context.version >= kClusterVersion8};
  context.out.events.heartbeat_answers.push_back({.to = from, .after = hard_write_, .item = reply});
}

void Raft::SetCommit(Index to) {
  commit_ = to;
  if (recovery_.is_restored() && log_.TermAt(to) == hard_.term) recovery_.OnHistoryRestarted();
}

// Never falls, whatever an old message says.
void Raft::AdvanceCommit(StepContext& context, Index to) {
  if (to <= commit_) return;
  INVARIANT(to <= log_.last().index);
  SetCommit(to);
  if (leads()) DriveConfiguration(context);
}

}  // namespace quorate
