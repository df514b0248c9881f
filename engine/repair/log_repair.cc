#include "engine/repair/log_repair.h"

#include <algorithm>
#include <utility>

#include "engine/raft/quorum.h"

namespace quorate {
namespace {

// Replies are not simultaneous, so in a single round a copy could move from a later replier to an earlier one.
constexpr int kHopelessRounds = 3;

// An entry is cheaper than a snapshot, so a member that has not replied gets this long.
Duration WaitForEntries(const Options& options) { return options.election_timeout_max; }

// The other nodes need this node's replies to reach the same conclusion.
Duration WaitBeforeStop(const Options& options) { return options.election_timeout_max * 8; }

// The configurations that a leader with this entry may have. The last one need not be committed.
std::vector<Configuration> ConfigurationsFrom(const Raft& raft, Index index) {
  index = std::max(index, raft.log().start().entry.index);
  std::vector<Configuration> all = {raft.ConfigurationAt(index).configuration};
  for (const PlacedConfiguration& placed : raft.configurations()) {
    if (placed.index > index) all.push_back(placed.configuration);
  }
  return all;
}

NodeSet OtherMembers(const Raft& raft) {
  NodeSet members;
  for (const Configuration& configuration : ConfigurationsFrom(raft, raft.commit())) {
    for (const NodeId member : configuration.Members()) Insert(members, member);
  }
  if (raft.leader() != NodeId()) Insert(members, raft.leader());
  Remove(members, raft.self());
  return members;
}

// What holds of a `LogRepair::Pass` after every step.
void CheckPassInvariants(const LogId& log, const auto& pass) {
  INVARIANT(pass.gap.has_value() == (pass.hole && !log.is_raft()));
  INVARIANT(pass.unreadable == 0 || !log.is_raft());
  if (!pass.hole) return;
  const auto& hole = *pass.hole;
  INVARIANT(pass.unreadable == 0);
  INVARIANT(pass.next != 0);
  INVARIANT(pass.next <= hole.position.number);
  INVARIANT(pass.next == hole.position.number || !log.is_raft());
  INVARIANT(hole.stop_at == kNever || hole.hopeless_rounds >= kHopelessRounds);
}

}  // namespace

bool LogRepair::IsPossible(const Logs& logs, const LogId& log) {
  const Raft& raft = logs.raft(log);
  return log.group != kSystemGroup && raft.configuration().HasVoterBesides(raft.self());
}

void LogRepair::VerifyAll(const Logs& logs) {
  for (const LogId& log : logs.All()) {
    Pass& pass = passes_[log];
    pass.repeats = pass.next != 0;
  }
}

void LogRepair::OnUnreadable(const LogId& log) {
  Pass& pass = passes_[log];
  pass.has_waiting_reader = true;
  // At a hole the reader retries anyway. Otherwise its entry may lie behind the pass.
  if (pass.next != 0 && !pass.hole) pass.repeats = true;
}

// ---- reading ---------------------------------------------------------------------------------------------------

void LogRepair::EndPasses(const Logs& logs) {
  const MonoTime now = logs.step().now.mono;
  for (auto at = passes_.begin(); at != passes_.end();) {
    auto& [log, pass] = *at;
    const std::optional<LogBounds> bounds = logs.BoundsOf(log);
    bool is_over = !bounds;
    const bool is_reading = reading_ != PortRequest() && last_read_ == log;
    if (bounds && !is_reading && pass.read_at <= now) {
      pass.end = std::min(pass.end.value_or(bounds->last), bounds->last);
      if (pass.next <= bounds->start) ContinueAt(pass, bounds->start + 1);
      if (pass.next > *pass.end) {
        WakeReader(logs, log, pass);
        is_over = !pass.repeats;
        pass.not_in_rows = std::exchange(pass, {}).not_in_rows;
        pass.read_at = now + logs.step().options.resend;
      }
    }
    const GroupId group = log.group;
    at = is_over ? passes_.erase(at) : std::next(at);
    const auto is_of_group = [group](const auto& other) { return other.first.group == group; };
    if (is_over && bounds && std::ranges::none_of(passes_, is_of_group))
      logs.WithdrawSnapshotRequest(group);
  }
}

void LogRepair::Finish(const Logs& logs) {
  for (const auto& [log, pass] : passes_) CheckPassInvariants(log, pass);
  if (reading_ != PortRequest()) return;
  // The logs take turns.
  auto at = passes_.upper_bound(last_read_);
  for (std::size_t left = passes_.size(); left > 0; --left, ++at) {
    if (at == passes_.end()) at = passes_.begin();
    const auto& [log, pass] = *at;
    if (pass.read_at > logs.step().now.mono) continue;
    const std::optional<LogBounds> bounds = logs.BoundsOf(log);
    if (!bounds || !bounds->Contains(pass.next)) continue;
    if (!log.is_raft()) end_when_read_ = logs.EndOf(log);
    last_read_ = log;
    read_from_ = pass.next;
    reading_ = logs.Read(log, std::min(pass.next + pass.unreadable, bounds->last));
    return;
  }
}

std::vector<GroupId> LogRepair::GroupsWithHoles() const {
  std::vector<GroupId> groups;
  for (const auto& [log, pass] : passes_) {
    if (pass.hole && (groups.empty() || groups.back() != log.group)) groups.push_back(log.group);
  }
  return groups;
}

std::vector<LogPosition> LogRepair::HopelessHoles(GroupId group) const {
  std::vector<LogPosition> holes;
  for (const auto& [log, pass] : passes_) {
    if (log.group == group && pass.hole && pass.hole->hopeless_rounds > 0)
      holes.push_back(pass.hole->position);
  }
  return holes;
}

MonoTime LogRepair::NextWakeup() const {
  MonoTime at = kNever;
  if (reading_ != PortRequest()) return at;
  for (const auto& [log, pass] : passes_) at = std::min(at, pass.read_at);
  return at;
}

bool LogRepair::OnRead(const Logs& logs, const BatchRead& read) {
  if (read.id != reading_) return false;
  reading_ = PortRequest();
  const auto found = passes_.find(read.log);
  const std::optional<LogBounds> bounds = logs.BoundsOf(read.log);
  if (found == passes_.end() || found->second.next != read_from_ || !bounds) return true;
  Pass& pass = found->second;
  if (read.batch && pass.unreadable == 0) {
    pass.read_upto = PlaceAfter(*read.batch);
    ContinueAt(pass, pass.next + read.batch->size());
  } else if (bounds->Contains(pass.next) &&
             (read.log.is_raft() || pass.gap || FindGap(logs, read, pass))) {
    OnHole(logs, read.log, pass);
  }
  return true;
}

void LogRepair::ContinueAt(Pass& pass, std::uint64_t number) {
  pass.next = number;
  pass.read_at = MonoTime();
  pass.hole.reset();
  pass.gap.reset();
  pass.unreadable = 0;
}

void LogRepair::WakeReader(const Logs& logs, const LogId& log, Pass& pass) {
  if (std::exchange(pass.has_waiting_reader, false)) logs.RetryReads(log);
}

// ---- holes -----------------------------------------------------------------------------------------------------

// Each round reads the entry again, because a leader may have replaced it.
void LogRepair::OnHole(const Logs& logs, const LogId& log, Pass& pass) {
  REQUIRE(log.is_raft() || pass.gap);
  StepContext& step = logs.step();
  const MonoTime now = step.now.mono;
  const LogPosition position = logs.PositionOf(log, pass.gap ? pass.gap->wanted() : pass.next);
  if (!pass.hole || pass.hole->position != position) pass.hole = Hole{position, now};
  Hole& hole = *pass.hole;
  if (!IsPossible(logs, log) || now >= hole.stop_at) {
    step.out.events.fatal = StopReason::kDataLoss;
    return;
  }
  hole.pause = std::clamp(hole.pause * 2, step.options.resend,
                          std::max(step.options.resend, step.options.election_timeout_max));
  pass.read_at = now + hole.pause;
  WakeReader(logs, log, pass);
  if (Rewrite(logs, log, pass, logs.Cached(log, pass.next))) {
    SOMETIMES(true, "repair.entry_from_memory");
    return;
  }
  Raft& raft = logs.raft(log);
  for (const NodeId member : OtherMembers(raft)) raft.Send(step, member, RepairRequest{position});
  Decide(logs, log, pass);
}

void LogRepair::OnReply(const Logs& logs, NodeId from, GroupId group, const RepairReply& reply) {
  const LogId log{group, reply.wanted.era, reply.wanted.origin};
  const auto found = passes_.find(log);
  const std::optional<LogBounds> bounds = logs.BoundsOf(log);
  if (found == passes_.end() || !bounds || !bounds->Contains(reply.wanted.number) ||
      logs.PositionOf(log, reply.wanted.number) != reply.wanted)
    return logs.step().out.Drop(DropReason::kStaleReply);
  Pass& pass = found->second;
  if (!pass.hole || pass.hole->position != reply.wanted ||
      (pass.gap && pass.gap->wanted() != reply.wanted.number))
    return logs.step().out.Drop(DropReason::kStaleReply);
  if (reply.verdict != RepairVerdict::kEntries) {
    pass.hole->replies.insert_or_assign(from, reply);
    return Decide(logs, log, pass);
  }
  if (log.is_raft()) {
    if (!Rewrite(logs, log, pass, reply.batch)) return logs.step().out.Drop(DropReason::kMalformed);
    SOMETIMES(true, "repair.entry_fetched");
    return;
  }
  const bool is_of_branch = FillGap(logs, log, pass, reply.batch);
  SOMETIMES(!pass.gap, "repair.origin_entry_fetched");
  if (is_of_branch) return;
  pass.hole->replies.insert_or_assign(
      from, RepairReply{reply.wanted, RepairVerdict::kAbsent, reply.sender_term});
  Decide(logs, log, pass);
}

bool LogRepair::Rewrite(const Logs& logs, const LogId& log, Pass& pass, LogBatch batch) {
  const std::uint64_t count = logs.Rewrite(log, pass.next, std::move(batch));
  if (count == 0) return false;
  ContinueAt(pass, pass.next + count);
  WakeReader(logs, log, pass);
  return true;
}

// Acts on the replies that brought no entry.
void LogRepair::Decide(const Logs& logs, const LogId& log, Pass& pass) {
  REQUIRE(pass.hole);
  Hole& hole = *pass.hole;
  const Raft& raft = logs.raft(log);
  const std::uint64_t number = hole.position.number;
  if (log.is_raft() && IsUncommitted(raft, hole)) {
    SOMETIMES(true, "repair.uncommitted_entry_discarded");
    logs.Discard(log, number);
    return ContinueAt(pass, number);
  }
  const NodeSet members = OtherMembers(raft);
  const bool have_all_replied = std::all_of(
      members.begin(), members.end(), [&](NodeId member) { return hole.replies.contains(member); });
  if (!have_all_replied &&
      logs.step().now.mono - hole.found_at < WaitForEntries(logs.step().options))
    return;

  const std::uint64_t in_own_state = logs.LastUnneeded(log);
  std::uint64_t in_peer_state = 0;
  OriginPlace peer_start;                     // the latest one that this node can compact to
  bool is_lacked = hole.hopeless_rounds > 0;  // each such round clears the replies
  for (const auto& [member, reply] : hole.replies) {
    is_lacked = is_lacked || reply.verdict == RepairVerdict::kAbsent;
    if (reply.verdict != RepairVerdict::kInState) continue;
    in_peer_state = std::max(in_peer_state, reply.in_state);
    const OriginPlace& start = reply.batch.before;
    if (start.seq > peer_start.seq && start.seq.value() <= in_own_state) peer_start = start;
  }
  if (pass.gap && (is_lacked || in_peer_state < number) && RecoverFromRows(logs, log, pass)) return;
  // An origin's entries spread in order, so none of this node's later writes would reach a member that lacks this one.
  const bool blocks_writes = logs.IsOwnOrigin(log) && is_lacked && in_peer_state < number;
  if (in_own_state >= number && !blocks_writes) {
    SOMETIMES(true, "repair.compacted_past_hole");
    logs.Compact(log, peer_start);
    pass.repeats = true;
    ContinueAt(pass, in_own_state + 1);
  } else if (in_peer_state >= number) {
    SOMETIMES(true, "repair.snapshot_for_hole");
    logs.RequestSnapshot(log);
    pass.repeats = true;
    ContinueAt(pass, in_peer_state + 1);
  } else if (pass.gap && pass.repeats &&
             (!blocks_writes || pass.gap->anchor().last_unreadable() < number)) {
    // Reading an origin's entry needs the one before it, which this pass may have stepped over.
    ContinueAt(pass, logs.BoundsOf(log)->last + 1);
  } else if (have_all_replied) {
    CountHopelessRound(logs, log, hole);
  }
}

// A voter that replies in this leader's term accepts nothing from earlier leaders any more. If a majority of them lacks
// the entry, no earlier leader has committed it or ever will.
bool LogRepair::IsUncommitted(const Raft& raft, const Hole& hole) {
  const Index index(hole.position.number);
  if (!raft.leads() || index <= raft.commit()) return false;
  const auto lacks = [&](NodeId voter) {
    const auto reply = hole.replies.find(voter);
    return reply != hole.replies.end() && reply->second.verdict == RepairVerdict::kAbsent &&
           reply->second.sender_term == raft.term();
  };
  if (IsQuorum(raft.configuration(), lacks)) return true;
  // With an even number of voters, half of them are enough. That relies on how leaders commit during a membership change
  // (Raft::MaybeCommit).
  const auto could_commit = [&](const Configuration& one) {
    return IsQuorum(one, [&](NodeId voter) { return !lacks(voter); });
  };
  return std::ranges::none_of(ConfigurationsFrom(raft, index), could_commit);
}

void LogRepair::CountHopelessRound(const Logs& logs, const LogId& log, Hole& hole) {
  const Raft& raft = logs.raft(log);
  // The damaged states may still hold the entry's effect (state_rebuild.h), and their rebuild may need this node's rows.
  const auto is_in_state = [&](const auto& one) {
    return one.second.in_state >= hole.position.number;
  };
  const bool is_in_damaged_state = std::ranges::any_of(hole.replies, is_in_state);
  hole.replies.clear();
  if (raft.state_fault() == StateFault::kLost || is_in_damaged_state) return;
  // The leader decides what becomes of an entry that may not be committed.
  if (log.is_raft() && !raft.leads() && Index(hole.position.number) > raft.commit()) return;
  if (++hole.hopeless_rounds != kHopelessRounds) return;
  SOMETIMES(true, "repair.no_copy_left");
  hole.stop_at = logs.step().now.mono + WaitBeforeStop(logs.step().options);
}

// ---- gaps in origin logs ---------------------------------------------------------------------------------------

bool LogRepair::FindGap(const Logs& logs, const BatchRead& read, Pass& pass) const {
  REQUIRE(!read.log.is_raft());
  REQUIRE(!pass.gap);
  std::optional<GapAnchor> anchor = read.anchor;
  if (read.batch) anchor = GapAnchor{read.batch->before};
  pass.unreadable += std::min(logs.step().options.max_append_entries, OriginRead::kEntriesProbed);
  if (!anchor && pass.next + pass.unreadable <= end_when_read_.seq.value()) return false;
  pass.unreadable = 0;
  pass.gap.emplace(pass.next, anchor.value_or(GapAnchor{end_when_read_}));
  return true;
}

bool LogRepair::FillGap(const Logs& logs, const LogId& log, Pass& pass, LogBatch batch) {
  REQUIRE(pass.gap);
  const OriginGap::Proof proof = pass.gap->Prove(batch);
  if (proof == OriginGap::Proof::kRefuted) return false;
  pass.read_at = MonoTime();  // the next round asks for the rest
  if (proof == OriginGap::Proof::kTooShort) return true;
  const std::uint64_t first = batch.before.seq.value() + 1;
  const OriginPlace end = PlaceAfter(batch);
  const bool is_written =
      logs.BoundsOf(log)->Contains(first) && logs.Rewrite(log, first, std::move(batch)) > 0;
  if (is_written && first > pass.next) return true;
  if (is_written) pass.read_upto = end;
  ContinueAt(pass, is_written ? end.seq.value() + 1 : pass.next);
  WakeReader(logs, log, pass);
  return true;
}

bool LogRepair::RecoverFromRows(const Logs& logs, const LogId& log, const Pass& pass) {
  REQUIRE(pass.gap);
  const OriginGap& gap = *pass.gap;
  std::vector<OriginPlace> starts;
  if (gap.peers_end()) starts.push_back(*gap.peers_end());
  const OriginPlace before =
      std::ranges::max(pass.read_upto, logs.StartOf(log), {}, &OriginPlace::seq);
  if (before.seq.value() + 1 == pass.next) starts.push_back(before);
  if (starts.empty() || pass.not_in_rows.contains(gap.wanted())) return false;
  if (recovery_ && logs.BoundsOf(recovery_->log)) return true;
  recovery_ = Recovery{log, gap.wanted(), {log.era, log.origin, std::move(starts), gap.anchor()}};
  ReadRows(logs);
  return true;
}

void LogRepair::ReadRows(const Logs& logs) {
  REQUIRE(recovery_);
  StepContext& step = logs.step();
  const Raft& raft = logs.raft(recovery_->log);
  recovery_->step = step.last_port_request = Next(step.last_port_request);
  step.out.Emit(RebuildStep{recovery_->step, raft.group(), raft.log().start().generation,
                            rebuild::ReadRows{recovery_->entries.NextRange()}});
}

bool LogRepair::OnStepDone(const Logs& logs, const RebuildStepDone& done) {
  if (!recovery_ || recovery_->step != done.id) return false;
  const LogId log = recovery_->log;
  const auto found = passes_.find(log);
  const bool is_wanted =
      done.ok && found != passes_.end() && found->second.gap && logs.BoundsOf(log);
  if (is_wanted && recovery_->entries.AddPage(done.bytes.bytes(), logs.step().options)) {
    ReadRows(logs);
    return true;
  }
  const Recovery recovery = *std::exchange(recovery_, std::nullopt);
  if (!is_wanted) return true;  // the next round starts over
  std::optional<LogBatch> batch = recovery.entries.Recover(logs.step().options);
  const bool is_recovered = batch && FillGap(logs, log, found->second, *std::move(batch));
  SOMETIMES(is_recovered, "repair.entry_from_rows");
  if (!is_recovered) found->second.not_in_rows.insert(recovery.hole);
  return true;
}

}  // namespace quorate
