#include "engine/eventual/era.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "engine/eventual/divergence.h"
#include "engine/eventual/era_members.h"
#include "engine/eventual/log_sealer.h"
#include "engine/eventual/report_builder.h"
#include "engine/eventual/switch_progress.h"

namespace quorate {

// ---- life cycle ------------------------------------------------------------------------------------------------

Era::Era(NodeId self, WriterId own, std::uint32_t era, const std::vector<RecoveredOrigin>& found,
         Stamp promised, bool has_state)
    : writer_(own) {
  core_.self = self;
  core_.era = era;
  Stamp last = promised;
  for (const RecoveredOrigin& origin : found) {
    if (origin.era != era) continue;
    OriginLog log(origin.dropped, origin.last, origin.merged);
    if (origin.skipped) log.MarkSkipped();
    core_.logs.Recover(origin.origin, std::move(log));
    core_.feed.Restart(origin.origin, origin.merged);
    core_.lag.Reset(origin.origin, origin.last);
    last = std::max(last, origin.last.stamp);
  }
  core_.logs.SetOwn(own);
  core_.state = LocalState(has_state ? LocalState::Stage::kReplaying : LocalState::Stage::kNoState,
                           core_.logs.have());
  core_.clock = HybridClock(last, promised);
}

// Without a tombstone there is nothing to promise, so an idle namespace gets no log in this boot.
void Era::Recover(const Coverage& coverage, bool has_tombstones) {
  OnCoverage(coverage);
  const Stamp last = std::max(core_.clock.last(), Stamp(1));
  if (has_tombstones) core_.removable.OnUnknownEntries(last);
  core_.removable.OnRecoveredRows(last);
}

void Era::Start(EraContext& context) {
  OnMembers(context);
  core_.state.CheckReplay(core_.logs);
  context.out.needs_state = core_.state.has_state() && core_.logs.HasGap();
}

void Era::Begin(EraContext& context, const VersionVector& merged) {
  // The state may be from before a seal.
  for (const OriginAt& at : merged.origins()) OpenLog(context, core_, at.origin);
  OnCoverage({VersionVector(merged.sealed())});
  // The state may have any tombstone, also of a former era.
  core_.removable.OnUnknownEntries(std::max(core_.clock.last(), Stamp(core_.era > 0 ? 1 : 0)));
  if (!core_.state.has_state()) {
    core_.state.Open(core_.logs);
    writes_.OnStateOpened(context);
  }
  core_.state.ClearDiverged();
  core_.logs.OnStateReplaced(context, merged);
  core_.feed.Rewind(core_.logs);
  core_.gate.Cancel();
  trimmer_.CancelFlush();
  core_.state.CheckReplay(core_.logs);
}

void Era::DiscardState(EraContext& context) {
  writes_.OnStateDiscarded(context);
  reads_.RefuseAll(context, EraRefusal::kNotReady);
  core_.state.Discard();
  core_.logs.SetSealed({});
  for (auto& [origin, log] : core_.logs.all()) log.OnMapReplaced(OriginSeq());
  core_.feed.Rewind(core_.logs);
  core_.gate.Cancel();
  trimmer_.CancelFlush();
}

void Era::Abandon(EraContext& context, EraRefusal refusal) {
  writes_.Abandon(context, core_, refusal);
  reads_.RefuseAll(context, refusal);
  core_.gate.Cancel();
}

// This order is the order of the step's messages.
void Era::Finish(EraContext& context) {
  core_.state.CheckReplay(core_.logs);
  if (core_.members_epoch != context.members_epoch && MayReportEpoch(context, core_, writes_)) {
    core_.members_epoch = context.members_epoch;
    core_.schedule.RequestAll();
  }
  FollowOwnWriter(context);
  writes_.StartQueued(context, core_);
  core_.feed.StartMerges(context, core_.logs, core_.state);
  writes_.Acknowledge(context, core_);
  core_.fence.FollowReadTime(context);
  reads_.Serve(context, core_);
  if (core_.fence.is_fenced() && core_.fence.SetDrain(SwitchProgress(core_, writes_).OwnDrain()))
    core_.schedule.RequestAll();
  core_.schedule.SetProvisional(AreReportsProvisional(context, core_));
  for (const PeerReport& peer : core_.reports.peers()) {
    if (!peer.is_up) continue;
    sender_.Send(context, core_, peer);
    SendReportIfDue(context, core_, writes_, peer);
    receiver_.SendPull(context, core_, peer.node);
  }
  receiver_.ArmTimer(context, core_);
  collector_.ArmTimer(context, core_);
  trimmer_.FlushSealed(context, core_.logs);
  if (context.leads) context.out.release = PlanSeal(context, core_);

  CheckInvariants(core_);
  writes_.CheckInvariants(core_);
  reads_.CheckInvariants(core_);
}

// A log that is longer elsewhere would fork. So the node has no own log until it has fetched and merged the rest.
void Era::FollowOwnWriter(EraContext& context) {
  if (context.own.value_or(WriterId()) != WriterId()) writer_ = *context.own;
  const LogSet& logs = core_.logs;
  // Writes in flight are numbered in the former log, and a report that names the new writer must include them.
  if (writer_ == logs.own() || writes_.has_started() ||
      logs.own_log().durable() != logs.own_log().last().seq)
    return;
  const auto log = logs.all().find(writer_);
  const OriginSeq merged = log == logs.all().end() ? OriginSeq() : log->second.merged();
  const auto holds_more = [&](const PeerReport& peer) { return peer.have.Of(writer_) > merged; };
  if (logs.have().Of(writer_) > merged || std::ranges::any_of(core_.reports.peers(), holds_more))
    return;
  OpenLog(context, core_, writer_);
  SetOwnLog(writer_);
}

void Era::SetOwnLog(WriterId writer) {
  core_.logs.SetOwn(writer);
  for (const PeerReport& peer : core_.reports.peers())
    sender_.window(peer.node).OnNewLog(peer.have.Of(writer));
  core_.schedule.RequestAll();
}

// ---- clients, peers and timers ---------------------------------------------------------------------------------

void Era::OnWrite(EraContext& context, EraWrite write) {
  const EraRefusal refusal = OwnWrites::CheckAdmission(context, core_, write, pending());
  if (refusal != EraRefusal::kNone) return Refuse(context, write.request, refusal);
  writes_.Enqueue(context, core_, std::move(write));
}

void Era::OnRead(EraContext& context, EraRead read) {
  const EraRefusal refusal = EraReads::CheckAdmission(context, core_, pending());
  if (refusal != EraRefusal::kNone) return Refuse(context, read.request, refusal);
  reads_.Add(std::move(read));
}

void Era::OnMessage(EraContext& context, NodeId from, const EraMessage& message) {
  const PeerReport* const peer = core_.reports.Find(from);
  if (peer == nullptr) {
    ++context.out.malformed;
    return;
  }
  std::visit(Match{
                 [&](const EraEntries& m) { receiver_.OnEntries(context, core_, from, m); },
                 [&](const EraHave& m) {
                   if (m.have.seal() == Index()) return OnReport(context, *peer, m);
                   core_.reports.RecordUnsealed(from, SealedOnlyHere(core_.logs.have(), m.have));
                   EraHave resolved = m;
                   resolved.have.Resolve(core_.logs.have());
                   if (m.refresh_floor) resolved.refresh_floor->Resolve(core_.logs.have());
                   OnReport(context, *peer, resolved);
                 },
                 [&](const EraPull& m) { sender_.OnPull(context.options, core_, from, m); },
                 [&](const EraAsk& m) {
                   if (!context.has_stale_voters) core_.schedule.OnAsk(from, m);
                 },
                 [&](const EraEnded&) {
                   const std::optional<ApplyGate::Entry>& waiting = core_.gate.waiting();
                   if (waiting && !core_.logs.have().Covers(waiting->needs))
                     context.out.needs_state = true;
                   SOMETIMES(context.out.needs_state, "absentee.stopped_before_the_fence");
                 },
             },
             message);
}

// `peer` changes as the report is recorded.
void Era::OnReport(EraContext& context, const PeerReport& peer, const EraHave& report) {
  const NodeId from = peer.node;
  const bool is_first = !peer.has_reported;
  if (core_.reports.ForgetIfHoldsLess(from, report)) sender_.window(from).OnPeerHoldsLess();
  for (const OriginTip& tip : report.tips) {
    core_.reports.RecordTip(from, tip);
    if (core_.logs.all().contains(tip.origin))
      core_.forks.Compare(context, from, tip, core_.logs.at(tip.origin));
  }
  core_.lag.OnHave(from, report);
  // This machine was resumed from a snapshot of its memory.
  if (report.have.Of(core_.logs.own()) > core_.logs.own_log().last().seq) {
    if (writes_.has_started()) return core_.forks.Add(context, from, core_.logs.own());
    SOMETIMES(true, "era.own_log_is_behind");
    SetOwnLog({});
  }

  const WriterId own = core_.logs.own();
  const OriginSeq held_before = peer.have.Of(own);
  if (report.writer != peer.last.writer) core_.schedule.RequestAll();  // `EraHave::writers` changes
  core_.reports.Record(from, report);
  SOMETIMES(report.fence != Index() && report.fence < core_.fence.index(),
            "mode.word_of_a_former_switch");
  if (is_first) receiver_.OnFirstReport(core_, peer);
  if (core_.gate.IsOutOfReach(core_.logs, report)) context.out.needs_state = true;
  if (report.still && core_.forks.empty()) {
    const RowsVerdict verdict = JudgeOwnRows(context, core_, report);
    AssertVerdict(core_, verdict);
    if (verdict == RowsVerdict::kOutvoted) OnDiverged(context);
    if (verdict == RowsVerdict::kConfirmed) context.out.confirmed = true;
  }
  sender_.window(from).OnReport(context.options, context.now,
                                {held_before, peer.have.Of(own), report.gap});
  reads_.OnReport(context, core_, from, report);
}

// Clients are told to try another node. What was written here stays in the log.
void Era::OnDiverged(EraContext& context) {
  if (core_.state.has_diverged()) return;
  SOMETIMES(true, "era.rows_differ_from_most");
  core_.state.MarkDiverged();
  context.out.needs_state = true;
  core_.schedule.RequestAll();
  writes_.RefuseQueued(context, EraRefusal::kNotReady);
  reads_.RefuseAll(context, EraRefusal::kNotReady);
}

void Era::OnLinkUp(EraContext& context, NodeId node) {
  const PeerReport* const peer = core_.reports.Find(node);
  if (peer == nullptr) return;
  core_.reports.OnLinkUp(node);
  core_.schedule.OnLinkUp(context, node);
  sender_.window(node).OnLinkUp(context.options, peer->have.Of(core_.logs.own()));
  receiver_.OnLinkUp(node);
}

void Era::OnLinkDown(NodeId node) {
  if (core_.reports.Find(node) == nullptr) return;
  core_.reports.OnLinkDown(node);
  sender_.OnLinkDown(node);
}

void Era::OnTimer(EraContext& context) {
  receiver_.OnTimer(context, core_);
  if (!collector_.TakeTimer(context.now) || core_.logs.HasGap()) return;
  collector_.Promise(context, core_, writes_);
  trimmer_.FollowMembers(core_);
  collector_.Plan(context, core_, trimmer_, writes_);
  trimmer_.TrimByCount(context, core_);
}

// ---- the stores ------------------------------------------------------------------------------------------------

void Era::OnPrepared(EraContext& context, Stamp stamp, Payload writes, Payload reply) {
  // Peers take the report of a configuration in which this node does not vote for the end of its writes.
  INVARIANT(core_.members_epoch != context.members_epoch || Contains(context.voters, core_.self));
  const WriterId own = core_.logs.own();
  writes_.OnPrepared(stamp, Next(core_.logs.own_log().last().seq), std::move(reply));
  const OriginEntry entry{stamp, std::move(writes)};
  EventualWrites decoded;
  const bool is_well_formed = DecodeWrites(entry.payload.bytes(), decoded);
  INVARIANT(is_well_formed);
  core_.removable.OnEntry(stamp, decoded);
  AppendToLog(context, core_, own, std::span(&entry, 1));
}

void Era::OnPersisted(PersistSeq upto) {
  if (core_.logs.OnPersisted(upto)) core_.schedule.OnPersisted(upto);
}

void Era::OnMerged(EraContext& context, WriterId origin, OriginSeq upto, Digest rows,
                   const std::vector<OriginAt>& redo) {
  core_.state.SetRows(rows);
  core_.state.SetRedo(redo);
  core_.feed.OnMerged(origin);
  if (!core_.logs.all().contains(origin)) return;
  OriginLog& log = core_.logs.at(origin);
  log.OnMerged(std::min(upto, log.durable()));  // the state can hold more of a sealed log
  log.TrimCache(context.options.cache_entries, context.options.cache_bytes, log.merged());
  CheckGate(context);
  if (core_.state.CheckReplay(core_.logs)) core_.schedule.RequestAll();
}

void Era::OnLogRead(EraContext& context, WriterId origin, const OriginPlace& before,
                    const std::vector<OriginEntry>& entries) {
  if (!core_.feed.EndRead(origin, before.seq) || entries.empty()) return;
  core_.logs.at(origin).NotePlace(before);
  MergeRead(context, {origin, before.seq}, entries);
  sender_.OnLogRead(context, core_, origin, before, entries);
}

void Era::OnReadPastGap(EraContext& context, OriginAt at, const OriginEntry& entry) {
  const OriginSeq before(at.seq.value() - 1);
  if (core_.feed.NextOf(at.origin, core_.logs.at(at.origin), core_.state) != at.seq) return;
  if (!core_.state.has_state() || !core_.feed.EndRead(at.origin, before)) return;
  MergeRead(context, {at.origin, before}, std::span(&entry, 1));
}

void Era::MergeRead(EraContext& context, OriginAt before, std::span<const OriginEntry> entries) {
  if (!core_.state.is_ready()) {  // they were appended in a former boot
    EventualWrites writes;
    for (const OriginEntry& entry : entries) {
      if (DecodeWrites(entry.payload.bytes(), writes)) core_.removable.OnEntry(entry.stamp, writes);
    }
  }
  core_.feed.MergeRead(context, core_.logs, core_.state, before, entries);
}

void Era::NoteRows(std::optional<Digest> rows, Index applied) {
  if (applied != core_.state.applied()) core_.schedule.RequestAll();
  core_.state.SetRows(rows);
  core_.state.SetApplied(applied);
}

void Era::OnCoverage(const Coverage& coverage) {
  const VersionVector& covered = coverage.covered;
  core_.state.SetCoverage(coverage);
  core_.gate.OnCovered(covered);
  if (covered.seal() == core_.logs.have().seal()) return;
  core_.logs.SetSealed(covered);
  core_.reports.OnSealed(covered);
  core_.lag.OnSealed(core_.logs.have());
  if (covered.sealed()) core_.clock.Witness(covered.sealed()->ends.latest());
  const bool is_own_short = covered.Of(core_.logs.own()) > core_.logs.own_log().last().seq;
  if (is_own_short && !writes_.has_started()) SetOwnLog({});
}

// ---- Raft ------------------------------------------------------------------------------------------------------

void Era::OnMembers(EraContext& context) {
  NodeSet peers = context.members;
  Remove(peers, core_.self);
  core_.reports.SetPeers(peers);
  core_.schedule.SetPeers(peers);
  core_.forks.SetPeers(peers);
  sender_.SetPeers(peers);
  receiver_.SetPeers(peers);
  // A node that is joining or leaving may not hear how the era continues.
  if (!Contains(context.voters, core_.self)) reads_.RefuseAll(context, EraRefusal::kNoVoter);
}

void Era::OnSwitch(const SwitchFence::Status& status) {
  SwitchFence& fence = core_.fence;
  const bool was_fenced = fence.is_fenced();
  const bool has_changed = fence.Follow(status);
  if (fence.is_fenced() && !fence.absent().empty()) {
    core_.state.SetWanted({});  // an absentee may have sent that snapshot
    NodeSet participants;       // an absentee's entries return as late writes
    for (const PeerReport& peer : core_.reports.peers()) {
      if (!Contains(fence.absent(), peer.node)) Insert(participants, peer.node);
    }
    core_.forks.SetPeers(participants);
  }
  if (!has_changed) return;
  SOMETIMES(!was_fenced && fence.is_fenced() && writes_.AwaitsPeers(),
            "mode.write_in_flight_at_the_fence");
  const VersionVector& have = core_.logs.have();
  if (fence.is_fenced() && !fence.is_draining()) return;
  // The entries that were fetched for a cut did not move the clock. After an abort they count.
  if (!fence.is_fenced()) {
    for (const auto& [origin, log] : core_.logs.all()) core_.clock.Witness(log.last().stamp);
  }
  if (fence.is_draining() && have.Covers(fence.cut())) return;
  // The fence has refused entries.
  for (const PeerReport& peer : core_.reports.peers()) receiver_.Refetch(core_, peer);
}

void Era::OnEntryWaits(EraContext& context, Index index, const GatedEntry& entry) {
  std::visit(Match{
                 [&](const Collect& collect) {
                   collector_.OnCollect(collect);
                   core_.gate.Hold({index, collect.needs, collect.upto, !collect.end.is_all()});
                 },
                 [&](const Release& release) {
                   core_.gate.Hold({index, release.upto});
                 },
                 [&](const EndOfEra& end) {
                   core_.fence.OnComplete();
                   core_.gate.Hold({.index = index, .needs = end.cut, .rows = end.rows});
                 },
             },
             entry);
  CheckGate(context);
  SOMETIMES(std::holds_alternative<Collect>(entry) && core_.gate.waiting(),
            "era.collect_waited_for_merge");
}

void Era::CheckGate(EraContext& context) {
  switch (core_.gate.Check(core_.logs, core_.state)) {
    case ApplyGate::Verdict::kWait:
      return;
    case ApplyGate::Verdict::kDiverged:
      return OnDiverged(context);
    case ApplyGate::Verdict::kApply:
      return collector_.OnPassed(core_.gate.Pass(context), core_.fence);
  }
}

void Era::Want(const VersionVector& entries) {
  core_.state.SetWanted(entries);
  for (const PeerReport& peer : core_.reports.peers()) receiver_.Refetch(core_, peer);
}

// ---- queries ---------------------------------------------------------------------------------------------------

MonoTime Era::NextWakeup() const {
  MonoTime at = std::min(
      {writes_.NextWakeup(), reads_.NextWakeup(), receiver_.NextWakeup(), collector_.NextWakeup()});
  for (const PeerReport& peer : core_.reports.peers()) {
    if (!peer.is_up) continue;
    at = std::min(at, sender_.window(peer.node).resend_at());
    if (core_.state.MayReport()) at = std::min(at, core_.schedule.NextAt(peer.node));
  }
  return at;
}

// Recorded test cases store this value.
Digest Era::StateDigest() const {
  Digest digest = Chain(core_.logs.have().digest(), core_.logs.merged().digest().value);
  digest = Chain(digest, core_.clock.last().value());
  digest = Chain(digest, writes_.preparing());
  return Chain(digest, pending());
}

// Leaves out what has its usual value.
std::string Era::Render() const {
  std::string out =
      absl::StrCat("era=", core_.era, " ", NameOf(core_.state.stage()),
                   core_.state.has_diverged() ? " diverged " : " ", NameOf(core_.fence.phase()));
  const auto add = [&out](const char* name, const VersionVector& value,
                          const VersionVector& usual) {
    if (value != usual) absl::StrAppend(&out, " ", name, "=", quorate::Render(value));
  };
  const VersionVector& have = core_.logs.have();
  VersionVector compacted;
  for (const auto& [origin, log] : core_.logs.all()) compacted.Raise(origin, log.dropped().seq);
  add("cut", core_.fence.cut(), {});
  absl::StrAppend(&out, " have=", quorate::Render(have));
  add("durable", core_.logs.durable(), have);
  add("merged", core_.logs.merged(), have);
  add("released", core_.gate.released(), {});
  add("compacted", compacted, {});
  if (!core_.forks.empty()) absl::StrAppend(&out, " forked");
  if (writes_.pending() > 0) absl::StrAppend(&out, " writes=", writes_.pending());
  if (reads_.pending() > 0) absl::StrAppend(&out, " reads=", reads_.pending());
  if (const std::optional<ApplyGate::Entry>& waiting = core_.gate.waiting())
    absl::StrAppend(&out, " waiting=", waiting->index.value());
  if (core_.removable.latest() > collector_.horizon()) absl::StrAppend(&out, " uncollected");
  for (const PeerReport& peer : core_.reports.peers()) {
    absl::StrAppend(&out, " | n", peer.node.value(), " ",
                    peer.is_up ? sender_.window(peer.node).Render() : "down",
                    " have=", quorate::Render(peer.have));
    if (core_.fence.is_fenced() && peer.fence == core_.fence.index())
      absl::StrAppend(&out, peer.drained_at ? " drained" : " closed");
  }
  return out;
}

}  // namespace quorate
