#include "engine/eventual/era.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"
#include "engine/eventual/divergence.h"
#include "engine/eventual/era_members.h"
#include "engine/eventual/own_entries.h"
#include "engine/eventual/report_builder.h"
#include "engine/eventual/switch_progress.h"

namespace quorate {

// ---- life cycle ------------------------------------------------------------------------------------------------

Era::Era(NodeId self, OriginId own, std::uint32_t era, const std::vector<RecoveredOrigin>& found,
         Stamp promised, bool has_state) {
  core_.self = self;
  core_.era = era;
  Stamp last = promised;
  VersionVector replay_to;
  for (const RecoveredOrigin& origin : found) {
    if (origin.era != era) continue;
    OriginLog log(origin.dropped, origin.last, origin.merged);
    if (origin.skipped) log.MarkSkipped();
    core_.logs.Recover(origin.origin, std::move(log));
    core_.feed.Restart(origin.origin, origin.merged);
    core_.lag.Reset(origin.origin, origin.last);
    if (origin.is_adopted) core_.branches.RecoverAdoption(origin.origin);
    // As in `LocalState::Open`.
    if (!origin.is_adopted || !origin.skipped) replay_to.Raise(origin.origin, origin.last.seq);
    last = std::max(last, origin.last.stamp);
  }
  core_.logs.SetOwn(own);
  core_.state = LocalState(has_state ? LocalState::Stage::kReplaying : LocalState::Stage::kNoState,
                           std::move(replay_to));
  core_.clock = HybridClock(last, promised);
  core_.removable.OnUnknownEntries(last);
  if (era > 0) core_.removable.OnUnknownEntries(Stamp(1));  // former eras may have left tombstones
}

void Era::Start(EraContext& context) {
  OnMembers(context);
  core_.state.CheckReplay(core_.logs);
  context.out.needs_state = core_.state.has_state() && core_.logs.HasGap();
}

void Era::Begin(EraContext& context, const VersionVector& merged) {
  if (!core_.state.has_state()) {
    core_.state.Open(core_.logs, core_.branches);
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
  FollowOwnOrigin(context);
  writes_.StartQueued(context, core_);
  core_.feed.StartMerges(context, core_.logs, core_.state);
  writes_.Acknowledge(context, core_);
  core_.fence.FollowReadTime(context);
  reads_.Serve(context, core_);
  if (core_.fence.is_fenced() && core_.fence.SetDrain(SwitchProgress(core_, writes_).OwnDrain()))
    core_.schedule.RequestAll();
  for (const PeerReport& peer : core_.reports.peers()) {
    if (!peer.is_up) continue;
    sender_.Send(context, core_, peer);
    SendReportIfDue(context, core_, writes_, peer);
    receiver_.SendPull(context, core_, peer.node);
  }
  receiver_.ArmTimer(context, core_);
  collector_.ArmTimer(context, core_);

  CheckInvariants(core_);
  writes_.CheckInvariants(core_);
  reads_.CheckInvariants(core_);
}

// Writes in flight are numbered in the former origin's log, so they end first.
void Era::FollowOwnOrigin(const EraContext& context) {
  const OriginId own = context.own.value_or(OriginId());
  if (own == OriginId() || own == core_.logs.own() || writes_.has_started()) return;
  core_.logs.SetOwn(own);
  core_.branches.OnNewOrigin();
  for (const PeerReport& peer : core_.reports.peers()) {
    PushWindow& window = sender_.window(peer.node);
    // A peer that holds more of it is noticed in its next report.
    if (peer.have.Of(own) > core_.logs.have().Of(own)) {
      core_.reports.Forget(peer.node);
      window.OnPeerHoldsLess();
    }
    window.OnNewLog(peer.have.Of(own));
  }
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
                 [&](const EraHave& m) { OnReport(context, *peer, m); },
                 [&](const EraPull& m) { sender_.OnPull(core_, from, m); },
                 [&](const EraAsk& m) { core_.schedule.OnAsk(from, m); },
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
  const OriginId own = core_.logs.own();
  const bool has_adopted = report.adoptions > peer.adoptions;
  const PeerReports::Screening screening =
      core_.reports.Screen(context, core_.logs, core_.state.replay_to().Of(own), from, report);
  if (screening == PeerReports::Screening::kIgnored) return;
  if (screening == PeerReports::Screening::kHoldsLess) sender_.window(from).OnPeerHoldsLess();
  if (has_adopted) core_.branches.forks().RemovePeer(from);
  for (const OriginTip& tip : report.tips) {
    core_.reports.RecordTip(from, tip, own);
    if (!core_.logs.all().contains(tip.origin)) continue;
    core_.branches.CompareTip(context, core_.logs, core_.schedule, from, tip);
    if (tip.is_adopted) CheckGate(context);
  }
  core_.lag.OnHave(from, report);
  // A peer can hold more of the own log only if this node's disk has lost entries.
  if (report.have.Of(own) > core_.logs.have().Of(own))
    return core_.branches.OnOwnEntriesLost(context, own);

  const OriginSeq held_before = peer.have.Of(own);
  core_.reports.Record(from, report);
  SOMETIMES(report.fence != Index() && report.fence < core_.fence.index(),
            "mode.word_of_a_former_switch");
  if (report.fence == peer.fence && core_.fence.AcceptEntriesOf(peer) &&
      !core_.logs.have().Covers(peer.held_at_fence))
    receiver_.Refetch(core_, peer);
  if (report.still && core_.branches.forks().empty()) {
    const RowsVerdict verdict = JudgeOwnRows(context, core_, report);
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
  if (TombstoneCollector::NeedsPromise(context, core_)) AppendPromise(context, core_, writes_);
  trimmer_.FollowMembers(core_);
  collector_.Plan(context, core_, trimmer_, writes_);
  trimmer_.TrimByCount(context, core_);
}

// ---- the stores ------------------------------------------------------------------------------------------------

void Era::OnPrepared(EraContext& context, Stamp stamp, Payload writes, Payload reply) {
  const OriginId own = core_.logs.own();
  writes_.OnPrepared(stamp, Next(core_.logs.have().Of(own)), std::move(reply));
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

void Era::OnMerged(EraContext& context, OriginId origin, OriginSeq upto, Digest rows) {
  OriginLog& log = core_.logs.at(origin);
  core_.state.SetRows(rows);
  log.OnMerged(upto);
  log.TrimCache(context.options.cache_entries, context.options.cache_bytes, log.merged());
  CheckGate(context);
  if (core_.state.CheckReplay(core_.logs)) core_.schedule.RequestAll();
}

void Era::OnLogRead(EraContext& context, OriginId origin, const OriginPlace& before,
                    const std::vector<OriginEntry>& entries) {
  if (!core_.feed.EndRead(origin, before.seq) || entries.empty()) return;
  core_.feed.MergeRead(context, core_.logs, core_.state, {origin, before.seq}, entries);
  sender_.OnLogRead(context, core_, origin, before, entries);
}

void Era::NoteRows(std::optional<Digest> rows, Index applied) {
  if (applied != core_.state.applied()) core_.schedule.RequestAll();
  core_.state.SetRows(rows);
  core_.state.SetApplied(applied);
}

// ---- Raft and repairs ------------------------------------------------------------------------------------------

void Era::OnMembers(EraContext& context) {
  NodeSet peers = context.members;
  Remove(peers, core_.self);
  core_.reports.SetPeers(peers);
  core_.schedule.SetPeers(peers);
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
    // An absentee's branch returns as late writes.
    for (const NodeId node : fence.absent()) core_.branches.forks().RemovePeer(node);
  }
  if (!has_changed) return;
  SOMETIMES(!was_fenced && fence.is_fenced() && writes_.AwaitsPeers(),
            "mode.write_in_flight_at_the_fence");
  const VersionVector& have = core_.logs.have();
  if (fence.is_fenced() && !fence.is_draining()) {
    for (const PeerReport& peer : core_.reports.peers()) {
      if (fence.AcceptEntriesOf(peer) && !have.Covers(peer.held_at_fence))
        receiver_.Refetch(core_, peer);
    }
    return;
  }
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
  switch (core_.gate.Check(core_.logs, core_.reports, core_.branches, core_.state)) {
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

bool Era::Adopt(EraContext& context, OriginId origin, const OriginPlace& place) {
  REQUIRE(origin != core_.logs.own() && place.seq > OriginSeq());
  const OriginLog& log = core_.logs.at(origin);
  const OriginLog& own = core_.logs.own_log();
  // The next state has to show what this one does, which then includes the republished writes.
  const bool is_merging =
      core_.state.has_state() && (core_.feed.IsMerging(core_.logs, origin) ||
                                  (!own.lacks() && own.merged() != own.last().seq));
  if (is_merging || log.durable() != log.last().seq || own.durable() != own.last().seq)
    return false;
  core_.logs.Replace(origin, place);
  core_.clock.Witness(place.stamp);
  core_.lag.Reset(origin, place);
  core_.reports.ForgetTips(origin);
  for (const PeerReport& peer : core_.reports.peers()) core_.schedule.IncludeTips(peer.node);
  core_.schedule.RequestAll();
  core_.branches.OnAdopted(core_.logs, origin);
  core_.state.OnBranchAdopted(origin);
  core_.feed.Restart(origin, OriginSeq());
  core_.gate.OnBranchAdopted(origin);
  sender_.OnBranchAdopted(origin);
  trimmer_.OnBranchAdopted(origin);
  context.out.adoptions.push_back({origin, place});
  context.out.needs_state = true;
  return true;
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
  if (!core_.branches.forks().empty()) absl::StrAppend(&out, " forked");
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
