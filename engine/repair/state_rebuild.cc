#include "engine/repair/state_rebuild.h"

#include <algorithm>

#include "engine/base/match.h"
#include "engine/late/late_logs.h"
#include "engine/replica/absence.h"
#include "engine/replica/digest_tally.h"
#include "engine/rows/meta_rows.h"

namespace quorate {
namespace {

// Long enough for a member with a usable state to become the leader and to send its first chunk.
Duration WaitBeforeRebuild(const Options& options) { return options.election_timeout_max * 3; }

PortRequest NewRebuildId(const Logs& logs) {
  return logs.step().last_port_request = Next(logs.step().last_port_request);
}

std::optional<StatePosition> PositionInMeta(const Payload& bytes) {
  KvMeta meta;
  if (!DecodeWholeMeta(bytes.bytes(), meta)) return std::nullopt;
  return StatePosition{meta.applied, meta.mode, meta.coverage.Settled(meta.merged)};
}

bool IsAtOrAfter(const StatePosition& state, const StatePosition& other) {
  return state.applied.index >= other.applied.index &&
         (state.mode.era != other.mode.era || state.merged.Covers(other.merged));
}

// Whether `is_true(era, origin, log)` for one of the group's origin logs.
template <class Predicate>
bool AnyOriginLog(const Logs& logs, GroupId group, const Predicate& is_true) {
  const auto& slots = logs.eras().slots();
  for (auto at = slots.lower_bound({group, 0}); at != slots.end() && at->first.first == group;
       ++at) {
    for (const auto& [origin, log] : at->second.era.logs().all()) {
      if (is_true(at->second.era, origin, log)) return true;
    }
  }
  return false;
}

// The logs of an era that has ended are retained until the state store has flushed its end.
std::map<WriterId, const OriginLog*> LogsOfEra(const Logs& logs, GroupId group, std::uint32_t era) {
  std::map<WriterId, const OriginLog*> found;
  if (const EraSlot* const slot = logs.eras().Find({group, era})) {
    for (const auto& [origin, log] : slot->era.logs().all()) found[origin] = &log;
  }
  for (const LateLogId& id : logs.context().late.IdsOf(group)) {
    if (id.era == era) found[id.origin] = &logs.context().late.Find(id)->log;
  }
  return found;
}

bool RaftLogContinues(const Raft& raft, const StatePosition& state) {
  return state.applied.index >= raft.log().start().entry.index;
}

// Whether this node's logs begin early enough to continue that state.
bool LogsContinue(const Logs& logs, const Raft& raft, const StatePosition& state) {
  const auto has_gap = [&](const Era& era, WriterId origin, const OriginLog& log) {
    const OriginSeq merged = era.era() == state.mode.era ? state.merged.Of(origin) : OriginSeq();
    return era.era() >= state.mode.era && merged < log.dropped().seq;
  };
  return RaftLogContinues(raft, state) && !AnyOriginLog(logs, raft.group(), has_gap);
}

// Whether a replay from the start lacks only origin entries, which other members may not have compacted yet.
bool CanReplayWithPeers(const Logs& logs, const Raft& raft) {
  const StatePosition empty{{}, raft.log().start().mode};
  return RaftLogContinues(raft, empty) && !LogsContinue(logs, raft, empty);
}

// The other member with the next higher ID; 0: none.
NodeId NextPeerAfter(const Raft& raft, NodeId node) {
  for (const NodeId member : raft.configuration().Members()) {
    if (member > node && member != raft.self()) return member;
  }
  return {};
}

// Cuts a peer's batch where this node's log starts. false: it is empty, or of another branch.
bool CutAtLogStart(LogBatch& batch, const OriginPlace& start) {
  if (batch.origin_entries.empty()) return false;
  if (batch.before.seq >= start.seq) return true;
  const std::uint64_t missing = start.seq.value() - batch.before.seq.value();
  if (batch.origin_entries.size() < missing) return true;
  batch.origin_entries.resize(missing);
  return PlaceAfter(batch) == start;
}

bool IsLost(const Raft& raft) { return raft.state_fault() == StateFault::kLost; }

// Only a leader sends snapshots, so a leader that needs one and finds no successor has to fetch a later state itself.
bool LeadsWithStaleState(const Raft& raft) {
  return raft.leads() && raft.needs_state() && raft.state_fault() == StateFault::kNone;
}

bool NeedsRebuild(const Raft* raft) {
  return raft != nullptr && (IsLost(*raft) || LeadsWithStaleState(*raft)) &&
         !raft->recovery().is_contradicted();
}

// A member that was removed after a stale state's position may be the last one with a later state.
NodeSet DonorsOf(const Raft& raft) {
  NodeSet nodes = raft.configuration().Members();
  if (!LeadsWithStaleState(raft)) return nodes;
  for (const NodeId former : raft.ConfigurationAt(raft.applied()).configuration.Members())
    Insert(nodes, former);
  return nodes;
}

// Whether a majority of the voters has other rows at the target's position.
template <class Target>
bool IsOutvoted(const Target& target, const std::optional<Target>& own, std::vector<Target> states,
                const Configuration& members) {
  if (own) states.push_back(*own);
  const Index index = target.position.applied.index;
  DigestTally tally(target.owner, 1);
  for (const Target& state : states) {
    KvMeta meta;
    if (state.position != target.position || !DecodeWholeMeta(state.meta.bytes(), meta)) continue;
    const NodeId witness = state.witness == NodeId() ? state.owner : state.witness;
    tally.Add(state.owner, index, {Digest{meta.row_digest}, witness});
  }
  return tally.Compare(members, index) == DigestTally::Verdict::kDiverged;
}

// A switch changes which origin logs are merged, so a batch ends with it.
void CutAfterSwitch(EntryList& entries) {
  const auto found = std::ranges::find_if(entries, [](const Entry& entry) {
    return entry.kind == EntryKind::kSwitchMode || entry.kind == EntryKind::kSwitchStep;
  });
  if (found != entries.end()) entries.erase(found + 1, entries.end());
}

// What holds of a `StateRebuild::Round` after every step.
void CheckRoundInvariants(const auto& round) {
  using Phase = decltype(round.phase);
  const auto is_in = [&](auto... phases) { return ((round.phase == phases) || ...); };
  INVARIANT(round.generation != round.source);
  INVARIANT(round.awaited != PortRequest());
  INVARIANT(!round.targets.empty() || is_in(Phase::kSurvey, Phase::kReplay, Phase::kVerify));
  INVARIANT(round.at || is_in(Phase::kSurvey, Phase::kCopy, Phase::kReplay));
  INVARIANT(!round.at || !is_in(Phase::kSurvey, Phase::kCopy));
  INVARIANT(!round.donors.empty() || !is_in(Phase::kFill));
  INVARIANT(round.merge || !is_in(Phase::kMerge));
  if (round.merge) {
    INVARIANT(round.own);
    INVARIANT(round.targets.size() == 1);
    INVARIANT(round.merge->has_donors());
  }
  if (!round.request) return;
  INVARIANT(round.request->attempts > 0);
  INVARIANT(round.request->entry || is_in(Phase::kSurvey, Phase::kFill, Phase::kMerge));
  INVARIANT(!round.request->entry || is_in(Phase::kAdvance, Phase::kMerge, Phase::kReplay));
  INVARIANT(!is_in(Phase::kFill) || round.request->to == round.donors.front());
}

}  // namespace

// A state does not say which branch of a forked log it has merged (engine/eventual/forks.h).
bool StateRebuild::IsTrusted(const Logs& logs, const Raft& raft) {
  // A removed member supplies no rows, but stays a peer until a state has applied its removal.
  const NodeSet members = DonorsOf(raft);
  const auto has_forked = [&](const Era& era, WriterId origin, const OriginLog&) {
    return std::ranges::any_of(members,
                               [&](NodeId member) { return era.forks().Has(member, origin); });
  };
  const EraSlot* const slot = logs.eras().Current(logs.context().groups, raft.group());
  const bool only_lags = slot != nullptr && !slot->era.state().has_diverged();
  return (!raft.needs_state() || only_lags || raft.state_fault() == StateFault::kLost) &&
         !AnyOriginLog(logs, raft.group(), has_forked);
}

StateStatus StateRebuild::StatusOf(const Raft& raft) const {
  if (raft.state_fault() != StateFault::kLost) return StateStatus::kInUse;
  const auto found = lost_.find(raft.group());
  return found != lost_.end() && found->second.has_failed ? StateStatus::kNotRebuilt
                                                          : StateStatus::kLost;
}

bool StateRebuild::IsImpossible(GroupId group) const {
  const auto found = lost_.find(group);
  return found != lost_.end() && found->second.is_impossible;
}

// ---- when to rebuild -------------------------------------------------------------------------------------------

void StateRebuild::Finish(const Logs& logs) {
  const GroupSet& groups = logs.context().groups;
  for (const GroupId group : groups.touched()) {
    if (!NeedsRebuild(groups.Find(group))) continue;
    lost_.try_emplace(group, Lost{logs.step().now.mono + WaitBeforeRebuild(logs.step().options)});
  }
  std::erase_if(lost_, [&](const auto& one) { return !NeedsRebuild(groups.Find(one.first)); });
  if (round_ &&
      (!lost_.contains(round_->group) || raft(logs).log().start().generation != round_->source))
    CancelRound(logs);
  if (round_) CheckRoundInvariants(*round_);
}

MonoTime StateRebuild::NextWakeup() const {
  if (round_) return round_->request ? round_->request->resend_at : kNever;
  MonoTime at = kNever;
  for (const auto& [group, lost] : lost_) at = std::min(at, lost.look_at);
  return at;
}

void StateRebuild::OnTimer(const Logs& logs, const LogRepair& log_repair) {
  const StepContext& step = logs.step();
  if (round_ && round_->request && step.now.mono >= round_->request->resend_at) SendRequest(logs);
  while (!round_ && NextWakeup() <= step.now.mono) {
    auto& [group, lost] =
        *std::ranges::min_element(lost_, {}, [](const auto& one) { return one.second.look_at; });
    lost.look_at = step.now.mono + WaitBeforeRebuild(step.options);
    if (const std::optional<Incoming>& incoming = logs.raft({group}).incoming()) {
      const std::pair received(incoming->generation, incoming->next_chunk);
      const bool has_progressed = std::exchange(lost.received, received) != received;
      if (has_progressed || incoming->installing != PortRequest() ||
          incoming->phase > InstallPhase::kWaiting)
        continue;
    }
    // While the log has holes, the damaged state may hold the only copy of their effects.
    const bool may_replay = IsLost(logs.raft({group})) && !log_repair.is_active(group);
    if (step.space == Space::kEnough) BeginRound(logs, group, may_replay);
  }
}

void StateRebuild::BeginRound(const Logs& logs, GroupId group, bool may_replay) {
  REQUIRE(!round_);
  Raft& lost = logs.raft({group});
  const LogStart& start = lost.log().start();
  Generation& generation = lost_.at(group).generation;
  if (generation <= start.generation) generation = lost.NewGeneration();
  round_ = Round{group, start.generation, generation, logs.step().now.mono};
  round_->is_inconclusive =
      !IsLost(lost);  // if the state is lost later, this round has not tried it
  const bool has_entries = LogsContinue(logs, lost, {{}, start.mode}) ||
                           (lost_.at(group).has_failed && CanReplayWithPeers(logs, lost));
  if (!may_replay || !IsTrusted(logs, lost) || !has_entries) return BeginSurvey(logs);
  round_->phase = Phase::kReplay;
  Run(logs, rebuild::Begin{start.mode});
}

void StateRebuild::FailRound(const Logs& logs) {
  const Raft& own = raft(logs);
  const auto cannot_help = [&](const Target& member) {
    if (member.status != StateStatus::kInUse) return member.status == StateStatus::kNotRebuilt;
    return member.meta.empty() || !own.configuration().IsVoter(member.owner) ||
           !LogsContinue(logs, own, member.position);
  };
  // The other members' logs may not reach that voter, and they must not conclude that none does.
  const bool reaches_state = std::ranges::any_of(round_->members, [&](const Target& member) {
    return member.status == StateStatus::kInUse && !cannot_help(member);
  });
  const auto is_outvoted = [&](const Target& state) {
    return IsOutvoted(state, round_->own, round_->members, own.configuration());
  };
  Lost& lost = lost_.at(round_->group);
  const bool has_last_resort =
      !lost.has_failed &&
      ((round_->own && is_outvoted(*round_->own)) ||
       std::ranges::any_of(round_->members, is_outvoted) || CanReplayWithPeers(logs, own));
  lost.has_failed =
      !round_->is_inconclusive && !reaches_state && own.state_fault() == StateFault::kLost;
  lost.is_impossible =
      lost.has_failed && !has_last_resort && std::ranges::all_of(round_->members, cannot_help);
  SOMETIMES(lost.is_impossible, "repair.rebuild_impossible");
  // A round can copy the whole state, so failing ones get only a share of the time.
  const MonoTime now = logs.step().now.mono;
  const Duration took = now - round_->started_at;
  lost.look_at =
      now + std::max(WaitBeforeRebuild(logs.step().options), took * (lost.is_impossible ? 10 : 3));
  CancelRound(logs);
}

void StateRebuild::CancelRound(const Logs& logs) {
  Run(logs, rebuild::Discard{});
  round_.reset();
}

// ---- a round ---------------------------------------------------------------------------------------------------

void StateRebuild::Run(const Logs& logs, rebuild::Operation operation) {
  REQUIRE(round_);
  // A round waits for one thing at a time.
  REQUIRE(!round_->request || std::holds_alternative<rebuild::Discard>(operation));
  const bool reads_source = std::holds_alternative<rebuild::ReadRows>(operation);
  round_->awaited = NewRebuildId(logs);
  logs.step().out.Emit(RebuildStep{round_->awaited, round_->group,
                                   reads_source ? round_->source : round_->generation,
                                   std::move(operation)});
}

void StateRebuild::OnStepDone(const Logs& logs, const RebuildStepDone& done) {
  if (!round_ || done.id != round_->awaited) return logs.step().out.Drop(DropReason::kStaleReply);
  Round& round = *round_;
  switch (round.phase) {
    case Phase::kSurvey:
      round.is_inconclusive = round.is_inconclusive || !done.ok;
      if (const std::optional<StatePosition> own = PositionInMeta(done.bytes);
          own && IsLost(raft(logs)))
        round.own = Target{raft(logs).self(), done.bytes, *own, raft(logs).rows_of()};
      if (round.own) round.targets.push_back(*round.own);
      return SurveyNext(logs);
    case Phase::kCopy:
      if (done.is_done) return BeginTarget(logs);
      if (done.ok) return Run(logs, rebuild::CopyRows{round.source});
      round.is_inconclusive = true;
      return FailRound(logs);
    case Phase::kFill:
      return OnFilled(logs, done);
    case Phase::kMerge:
      return ContinueMerge(logs, round.merge->OnStepDone(done));
    case Phase::kAdvance:
    case Phase::kReplay:
      if (!done.ok) return OnReplayEnded(logs, false);
      round.at = done.position;
      return ReplayNext(logs);
    case Phase::kVerify:
      if (!done.ok) return FailTarget(logs);
      round.at = done.position;
      return done.is_done ? Install(logs) : Run(logs, rebuild::Verify{});
  }
}

void StateRebuild::BeginSurvey(const Logs& logs) {
  REQUIRE(round_->members.empty());
  REQUIRE(round_->donors.empty());
  round_->phase = Phase::kSurvey;
  round_->at.reset();
  for (const NodeId member : DonorsOf(raft(logs))) {
    if (member != raft(logs).self()) round_->donors.push_back(member);
  }
  Run(logs, rebuild::ReadRows{});
}

void StateRebuild::SurveyNext(const Logs& logs) {
  REQUIRE(round_->phase == Phase::kSurvey);
  Round& round = *round_;
  if (!round.donors.empty()) {
    round.request = Request{round.donors.front(), Payload()};
    round.donors.pop_front();
    return SendRequest(logs);
  }
  std::vector<Target> later = round.members;
  std::erase_if(later, [&own = raft(logs)](const Target& member) {
    if (IsLost(own)) return member.meta.empty();
    return member.status != StateStatus::kInUse || member.position.applied.index <= own.applied();
  });
  std::ranges::stable_sort(later, {}, [](const Target& one) {
    return std::pair(one.position.applied.index, VersionVector().MissingOf(one.position.merged));
  });
  round.targets.insert(round.targets.end(), later.begin(), later.end());
  if (round.targets.empty() || round.members.empty() || !IsTrusted(logs, raft(logs)))
    return FailRound(logs);
  round.phase = Phase::kCopy;
  Run(logs, rebuild::Begin{raft(logs).log().start().mode});
}

void StateRebuild::BeginTarget(const Logs& logs) {
  Round& round = *round_;
  // An earlier state that is lost too is left to its owner, which can take this node's as its target.
  const auto is_reachable = [&](const Target& target) {
    const Raft& own = raft(logs);
    const EraSlot* const slot = logs.eras().Find({round.group, target.position.mode.era});
    const bool has_entries =
        slot == nullptr || slot->era.logs().have().Covers(target.position.merged) ||
        absence::MayFetchForRebuild(own.mode(), own.self(), target.owner, target.position);
    const bool is_intact =
        target.status == StateStatus::kInUse && LogsContinue(logs, own, target.position);
    return own.log().Holds(target.position.applied) && has_entries &&
           (!round.at || IsAtOrAfter(target.position, *round.at) || is_intact);
  };
  while (!round.targets.empty() && !is_reachable(round.targets.front())) round.targets.pop_front();
  if (round.targets.empty()) return round.merge ? FailRound(logs) : BeginMerge(logs);
  const StatePosition& target = round.targets.front().position;
  if (!round.at || !IsAtOrAfter(target, *round.at)) return BeginFill(logs);
  round.phase = Phase::kAdvance;
  EraSlot* const slot = logs.eras().Find({round.group, target.mode.era});
  // What has not arrived yet serves the next round.
  if (slot != nullptr && !raft(logs).incoming() && !slot->era.logs().have().Covers(target.merged))
    logs.eras().Run(logs.context(), *slot, [&](Era& era, EraContext&) { era.Want(target.merged); });
  ReplayNext(logs);
}

void StateRebuild::FailTarget(const Logs& logs) {
  Round& round = *round_;
  if (round.targets.empty()) return BeginSurvey(logs);
  const StatePosition failed = round.targets.front().position;
  round.targets.pop_front();
  // Of two states in a later era, each may lack entries of the other, and this node can merge neither.
  const bool starts_over = round.own && round.own->position.mode.era < failed.mode.era &&
                           !round.targets.empty() &&
                           !IsAtOrAfter(round.targets.front().position, failed);
  if (!starts_over) return BeginTarget(logs);
  round.targets.push_front(*round.own);
  round.at.reset();
  round.phase = Phase::kCopy;
  Run(logs, rebuild::Begin{raft(logs).log().start().mode});
}

// ---- fetching rows ---------------------------------------------------------------------------------------------

// A peer leaves alone what it cannot read itself. In the second turn, each peer's rows therefore meet those of all others.
void StateRebuild::BeginFill(const Logs& logs) {
  REQUIRE(!round_->targets.empty());
  Round& round = *round_;
  const Target& target = round.targets.front();
  const bool is_own = target.owner == raft(logs).self();
  round.donors.clear();
  if (!is_own) round.donors.push_back(target.owner);
  for (int turn = 0; is_own && turn < 2; ++turn) {
    for (const Target& member : round.members) round.donors.push_back(member.owner);
  }
  round.phase = Phase::kFill;
  round.at = target.position;
  round.request.reset();
  round.donors.push_front(NodeId());  // stands for the step that sets the target
  Run(logs, rebuild::SetTarget{target.meta, is_own});
}

void StateRebuild::OnFilled(const Logs& logs, const RebuildStepDone& done) {
  // A state that diverged before it was damaged is the last resort: its snapshots would replace the right rows.
  if ((done.is_done || round_->merge) && !lost_.at(round_->group).has_failed &&
      IsOutvoted(round_->targets.front(), round_->own, round_->members, raft(logs).configuration()))
    return FailTarget(logs);
  // A merge fetches the entries that the own logs lack, so it goes on where a replay could not.
  if (done.is_done && (!round_->merge || LogsContinue(logs, raft(logs), *round_->at))) {
    round_->phase = Phase::kReplay;
    return ReplayNext(logs);
  }
  if (done.bytes.empty()) return FillFromNext(logs);
  round_->request = Request{round_->donors.front(), done.bytes};
  SendRequest(logs);
}

void StateRebuild::FillFromNext(const Logs& logs) {
  REQUIRE(round_->phase == Phase::kFill);
  round_->donors.pop_front();
  if (!round_->donors.empty()) return Run(logs, rebuild::Fill{});
  if (!round_->merge) return FailTarget(logs);
  ContinueMerge(logs, round_->merge->Start());
}

void StateRebuild::SendRequest(const Logs& logs) {
  REQUIRE(round_->request);
  StepContext& step = logs.step();
  Request& request = *round_->request;
  if (step.peers.SessionOf(request.to) == LinkSession() ||
      std::cmp_equal(request.attempts, step.options.max_row_request_attempts))
    return OnNoReply(logs);
  INVARIANT(std::cmp_less(request.attempts, step.options.max_row_request_attempts));
  if (request.attempts++ == 0) round_->awaited = NewRebuildId(logs);
  request.resend_at = step.now.mono + step.options.election_timeout_min * request.attempts +
                      step.options.TimeToSend(step.options.snapshot_chunk_bytes);
  if (request.entry) return raft(logs).Send(step, request.to, RepairRequest{*request.entry});
  raft(logs).Send(step, request.to, RowsRequest{round_->awaited.value(), request.range});
}

void StateRebuild::OnNoReply(const Logs& logs) {
  round_->request.reset();
  round_->is_inconclusive = true;
  if (round_->phase == Phase::kMerge) return FailRound(logs);
  if (round_->phase == Phase::kAdvance || round_->phase == Phase::kReplay)
    return OnReplayEnded(logs, false);
  return round_->phase == Phase::kSurvey ? SurveyNext(logs) : FillFromNext(logs);
}

void StateRebuild::OnReply(const Logs& logs, NodeId from, GroupId group, const RowsReply& reply) {
  if (!round_ || !round_->request || round_->request->to != from || round_->group != group ||
      round_->awaited.value() != reply.id || round_->request->entry)
    return logs.step().out.Drop(DropReason::kStaleReply);
  if (round_->phase == Phase::kFill && reply.bytes.empty()) return OnNoReply(logs);
  round_->request.reset();
  if (round_->phase == Phase::kFill) return Run(logs, rebuild::Fill{reply.bytes});
  const BootNumber boot = logs.step().peers.BootOf(from);
  if (round_->phase == Phase::kMerge) {
    // A restart can take a state back, and then to the same position again.
    INVARIANT(std::ranges::count(round_->members, from, &Target::owner) > 0);
    const Target& donor = *std::ranges::find(round_->members, from, &Target::owner);
    if (donor.boot != boot) return OnNoReply(logs);
    round_->targets.front().witness = donor.witness;
    return ContinueMerge(logs, round_->merge->OnRows(reply.bytes));
  }
  const std::optional<StatePosition> position = PositionInMeta(reply.bytes);
  round_->members.push_back({from, position ? reply.bytes : Payload(),
                             position.value_or(StatePosition()), reply.witness, reply.status,
                             boot});
  SurveyNext(logs);
}

// ---- merging eventual states -----------------------------------------------------------------------------------

// No digest vouches for a merge, so it comes last. It starts over from the own state, whose sessions the peers complete as before.
void StateRebuild::BeginMerge(const Logs& logs) {
  REQUIRE(!round_->merge);
  Round& round = *round_;
  if (!round.own) return FailRound(logs);
  std::vector<EventualMerge::Donor> members;
  for (const Target& member : round.members) {
    const bool is_reachable = raft(logs).log().Holds(member.position.applied);
    members.push_back({member.owner, is_reachable ? member.meta : Payload(), member.position});
  }
  round.merge = EventualMerge(round.own->position, members);
  if (!round.merge->has_donors()) return FailRound(logs);
  round.targets = {*round.own};
  round.at.reset();
  round.phase = Phase::kCopy;
  Run(logs, rebuild::Begin{raft(logs).log().start().mode});
}

void StateRebuild::ContinueMerge(const Logs& logs, EventualMerge::Action action) {
  REQUIRE(round_->merge);
  Round& round = *round_;
  round.phase = Phase::kMerge;
  const Match actions{
      [&](rebuild::Operation& operation) { Run(logs, std::move(operation)); },
      [&](const EventualMerge::FetchRows& fetch) {
        round.request = Request{fetch.from, fetch.range};
        SendRequest(logs);
      },
      [&](const EventualMerge::FetchEntries& fetch) {
        const LogId log{round.group, fetch.first.era, fetch.first.origin};
        if (fetch.from != NodeId()) {
          round.request = Request{fetch.from, Payload(), fetch.first};
          SendRequest(logs);
        } else if (logs.BoundsOf(log).value_or(LogBounds()).Contains(fetch.first.number)) {
          round.awaited = logs.Read(log, fetch.first.number);
        } else {
          ContinueMerge(logs, round.merge->OnEntries({}));
        }
      },
      [&](const EventualMerge::End& end) {
        if (!end.is_complete) return FailRound(logs);
        round.at = round.merge->position();
        round.phase = Phase::kReplay;
        ReplayNext(logs);
      },
  };
  std::visit(actions, action);
}

bool StateRebuild::OnReply(const Logs& logs, NodeId from, GroupId group, const RepairReply& reply) {
  if (!round_ || !round_->request || round_->request->to != from || round_->group != group ||
      round_->request->entry != reply.wanted)
    return false;
  round_->request.reset();
  const LogId log{group, reply.wanted.era, reply.wanted.origin};
  LogBatch batch = reply.batch;
  const OriginLog* const own = LogsOfEra(logs, group, log.era)[log.origin];
  if (round_->phase != Phase::kReplay || (own != nullptr && CutAtLogStart(batch, own->dropped())))
    return OnRead(logs, {round_->awaited, log, std::move(batch)});
  if (const NodeId next = NextPeerAfter(raft(logs), from); next != NodeId()) {
    round_->request = Request{next, Payload(), reply.wanted};
    SendRequest(logs);
  } else {
    OnReplayEnded(logs, false);
  }
  return true;
}

// ---- replaying the logs ----------------------------------------------------------------------------------------

// An era's origin logs are merged before the next Raft entry, so they hold whatever that entry needs.
void StateRebuild::ReplayNext(const Logs& logs) {
  REQUIRE(round_->phase == Phase::kAdvance || round_->phase == Phase::kReplay);
  REQUIRE(round_->at);
  Round& round = *round_;
  const StatePosition& at = *round.at;
  const Raft& own = raft(logs);
  const NodeId first_peer = NextPeerAfter(own, NodeId());
  const bool may_fetch =
      round.phase == Phase::kReplay && round.targets.empty() && first_peer != NodeId();
  if (may_fetch ? !RaftLogContinues(own, at) : !LogsContinue(logs, own, at))
    return OnReplayEnded(logs, false);
  const StatePosition* const target =
      round.phase == Phase::kAdvance ? &round.targets.front().position : nullptr;
  if (at.mode.mode == Mode::kEventual) {
    for (const auto& [origin, log] : LogsOfEra(logs, round.group, at.mode.era)) {
      const OriginSeq merged = at.merged.Of(origin);
      const bool has_enough = target != nullptr && target->mode.era == at.mode.era &&
                              merged >= target->merged.Of(origin);
      if (has_enough || merged >= log->durable()) continue;
      if (merged < log->dropped().seq) {
        round.request = Request{first_peer, Payload(),
                                LogPosition{at.mode.era, origin, merged.value() + 1, {}}};
        return SendRequest(logs);
      }
      round.awaited = logs.Read({round.group, at.mode.era, origin}, merged.value() + 1);
      return;
    }
  }
  // This node may lack the target's entries, or have lost its state before their era began.
  if (target != nullptr && target->mode.era == at.mode.era) {
    const VersionVector all = target->merged.Expanded();
    for (const OriginAt& last : all.origins()) {
      if (at.merged.Holds(last)) continue;
      const LogPosition next{at.mode.era, last.origin, at.merged.Of(last.origin).value() + 1, {}};
      round.request = Request{round.targets.front().owner, Payload(), next};
      return SendRequest(logs);
    }
  }
  const Index upto = target != nullptr ? target->applied.index : own.LeastUsableState();
  if (at.applied.index >= upto) return OnReplayEnded(logs, LogsContinue(logs, own, at));
  if (upto > own.log().durable() || (target == nullptr && upto > own.commit()))
    return OnReplayEnded(logs, false);
  INVARIANT(logs.BoundsOf({round.group})->Contains(at.applied.index.value() + 1));
  round.awaited = logs.Read({round.group}, at.applied.index.value() + 1);
}

bool StateRebuild::OnRead(const Logs& logs, const BatchRead& read) {
  if (!round_ || read.id != round_->awaited) return false;
  if (round_->phase == Phase::kMerge) {
    ContinueMerge(logs, round_->merge->OnEntries(read.batch.value_or(LogBatch())));
    return true;
  }
  const StatePosition& at = *round_->at;
  // The repair of the log may wait for this state, at an earlier entry that only states have.
  if (!read.batch && !read.log.is_raft() && round_->phase == Phase::kReplay) {
    const std::uint64_t next = at.merged.Of(read.log.origin).value() + 1;
    round_->request =
        Request{NextPeerAfter(raft(logs), NodeId()), Payload(), logs.PositionOf(read.log, next)};
    SendRequest(logs);
    return true;
  }
  if (!read.batch || read.batch->size() == 0) {
    OnReplayEnded(logs, false);
    return true;
  }
  LogBatch batch = *read.batch;
  const StatePosition* const target =
      round_->phase == Phase::kAdvance ? &round_->targets.front().position : nullptr;
  if (read.log.is_raft()) {
    const Index upto = target != nullptr ? target->applied.index : raft(logs).LeastUsableState();
    const std::uint64_t wanted = (std::max(upto, at.applied.index) - at.applied.index).value();
    batch.entries.resize(std::min<std::uint64_t>(batch.entries.size(), wanted));
    CutAfterSwitch(batch.entries);
    // A collection reads the indexes, which show its predecessor's changes only once those are written.
    if (at.mode.mode == Mode::kEventual && !batch.entries.empty()) batch.entries.resize(1);
    Run(logs, rebuild::Replay{std::move(batch.entries)});
    return true;
  }
  const WriterId origin = read.log.origin;
  OriginSeq upto;
  if (target != nullptr && target->mode.era == at.mode.era) {
    upto = target->merged.Of(origin);
  } else if (const OriginLog* const log = LogsOfEra(logs, read.log.group, read.log.era)[origin]) {
    upto = log->durable();
  }
  const OriginSeq merged = at.merged.Of(origin);
  if (batch.before.seq != merged || upto <= merged) {
    OnReplayEnded(logs, false);
    return true;
  }
  batch.origin_entries.resize(
      std::min<std::uint64_t>(batch.origin_entries.size(), upto.value() - merged.value()));
  Run(logs, rebuild::Merge{origin, std::move(batch.origin_entries)});
  return true;
}

void StateRebuild::OnReplayEnded(const Logs& logs, bool is_complete) {
  if (round_->phase == Phase::kAdvance) return BeginFill(logs);
  if (!is_complete) return FailTarget(logs);
  round_->phase = Phase::kVerify;
  Run(logs, rebuild::Verify{});
}

void StateRebuild::Install(const Logs& logs) {
  REQUIRE(round_->phase == Phase::kVerify);
  const Round& round = *round_;
  Raft& own = raft(logs);
  const Target* const target = round.targets.empty() ? nullptr : &round.targets.front();
  const NodeId witness = target == nullptr ? NodeId() : target->witness;
  if (!IsTrusted(logs, own) ||
      !own.InstallRebuilt(logs.step(), round.generation, *round.at, witness)) {
    round_->is_inconclusive = true;
    return FailRound(logs);
  }
  SOMETIMES(target == nullptr, "repair.state_replayed");
  SOMETIMES(target != nullptr && target->owner == own.self() && !round.merge, "repair.gaps_filled");
  SOMETIMES(round.merge.has_value(), "repair.states_merged");
  SOMETIMES(target != nullptr && target->owner != own.self(), "repair.later_state_completed");
  logs.context().groups.Touch(round.group);
  lost_.at(round.group) = {logs.step().now.mono + WaitBeforeRebuild(logs.step().options)};
  round_.reset();
}

// ---- serving peers ---------------------------------------------------------------------------------------------

void RowServer::OnRequest(const Logs& logs, NodeId from, GroupId group,
                          const RowsRequest& request) {
  if (group == kSystemGroup) return logs.step().out.Drop(DropReason::kMalformed);
  if (reading_.contains(from)) return logs.step().out.Drop(DropReason::kQueueFull);
  const PortRequest id = NewRebuildId(logs);
  reading_.emplace(from, Reading{id, request});
  logs.step().out.Emit(RebuildStep{id, group, logs.raft({group}).log().start().generation,
                                   rebuild::ReadRows{request.range}});
}

bool RowServer::OnStepDone(const Logs& logs, const StateRebuild& rebuild,
                           const RebuildStepDone& done) {
  const auto found =
      std::ranges::find(reading_, done.id, [](const auto& one) { return one.second.step; });
  if (found == reading_.end()) return false;
  const NodeId peer = found->first;
  const RowsRequest request = std::move(found->second.request);
  reading_.erase(found);
  Raft* const raft = logs.context().groups.Find(done.group);
  if (raft == nullptr || !done.ok) return true;  // the peer sends its request again
  const auto has_forked = [](const Era& era, WriterId origin, const OriginLog&) {
    return era.forks().Has(origin);
  };
  // The peer may have the branch of a removed node, too.
  const bool is_withheld = request.range.empty() && (!StateRebuild::IsTrusted(logs, *raft) ||
                                                     AnyOriginLog(logs, done.group, has_forked));
  raft->Send(logs.step(), peer,
             RowsReply{.id = request.id,
                       .status = rebuild.StatusOf(*raft),
                       .witness = raft->rows_of() == NodeId() ? raft->self() : raft->rows_of(),
                       .bytes = is_withheld ? Payload() : done.bytes});
  return true;
}

}  // namespace quorate
