#include "engine/repair/fork_repair.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/eventual/own_entries.h"

namespace quorate {
namespace {

constexpr Duration kForkAlarmLasts = Seconds(10);

// Several times the pause between two tips.
Duration ForkLasts(const EraOptions& options) { return options.notice * 64; }

// A connection can outlast its peer.
bool IsUnreachableForRepair(const StepContext& step, NodeId peer) {
  return step.peers.SessionOf(peer) == LinkSession() ||
         !step.peers.HeardSince(peer, step.now.mono - ForkLasts(step.options.era) / 2);
}

// A refresh names the version of its value. If that value is republished too, its version changes, so the refresh becomes a put.
Payload RepublishedWrites(const OriginEntry& entry, const Version& last_common) {
  EventualWrites writes;
  if (!DecodeWrites(entry.payload.bytes(), writes)) return {};
  for (EventualWrite& write : writes) {
    if (!write.is_refresh || write.value_version.origin != last_common.origin ||
        write.value_version <= last_common)
      continue;
    write.is_refresh = false;
    write.replaced = std::exchange(write.value_version, Version());
  }
  return Payload(EncodeWrites(writes));
}

// A maker that is only silent has not republished its branch yet, and may still supply the entries.
bool AwaitsMaker(const Logs& logs, const EraSlot& slot, OriginId origin) {
  const Catalogue& catalogue = logs.context().catalogue;
  const auto maker = catalogue.origins().find(origin);
  return !slot.era.reports().BranchAdoptedByPeer(origin) && maker != catalogue.origins().end() &&
         Contains(slot.members, maker->second.node) && !catalogue.IsLost(maker->second.node);
}

// Whether an interrupted repair has republished this node's whole branch. Entries are republished in order, and a node issues no
// timestamp twice. Those just past `peers_last` prove nothing, because earlier entries may have been moved there.
bool IsBranchRepublished(const Logs& logs, const Era& era, OriginId origin, Stamp peers_last) {
  const OriginPlace& end = era.logs().at(origin).last();
  return end.stamp.value() > peers_last.value() + end.seq.value() &&
         std::ranges::any_of(era.logs().all(), [&](const auto& one) {
           return one.first > origin && logs.IsMaker(one.first) &&
                  one.second.last().stamp == end.stamp;
         });
}

bool IsLostOrSilent(const Logs& logs, NodeId node) {
  const StepContext& step = logs.step();
  const MonoTime since = step.now.mono - ForkLasts(step.options.era);
  return logs.context().catalogue.IsLost(node) ||
         (step.clock.started_at() <= since && !step.peers.HeardSince(node, since));
}

// A maker that is removed, lost or silent cannot yield first, so a voter with its newer branch does.
bool ReplacesLostMaker(const Logs& logs, const EraSlot& slot, const OriginTip& tip) {
  const Catalogue& catalogue = logs.context().catalogue;
  const Era& era = slot.era;
  if (era.branches().IsAdopted(tip.origin) || !Contains(slot.voters, logs.context().self()))
    return false;
  const auto maker = catalogue.origins().find(tip.origin);
  if (maker == catalogue.origins().end()) return false;
  const NodeId node = maker->second.node;
  const bool is_member = Contains(logs.raft({slot.group}).configuration().Members(), node);
  if (is_member && !IsLostOrSilent(logs, node)) return false;
  const OriginPlace& own = era.logs().at(tip.origin).last();
  return own.stamp > tip.last.stamp && era.reports().BranchAdoptedByPeer(tip.origin) != own;
}

}  // namespace

void ForkRepair::OnFork(MonoTime now) {
  found_at_ = now;
  if (wakeup_ == kNever) wakeup_ = now;
}

void ForkRepair::OnTimer(const Logs& logs) {
  INVARIANT(job_ || reading_ == PortRequest());
  INVARIANT(!job_ || is_alarm_on());
  const StepContext& step = logs.step();
  const MonoTime now = step.now.mono;
  if (now < wakeup_) return;
  const bool can_repair = step.version >= kClusterVersion4;
  bool is_pending = job_.has_value();
  std::optional<OriginId> retired;
  for (const auto& [key, unused] : logs.eras().slots()) {
    EraSlot& slot = *logs.eras().Find(key);
    if (slot.era.branches().has_lost_own_entries()) retired = slot.era.logs().own();
    if (slot.era.branches().forks().empty()) continue;
    is_pending = true;
    logs.eras().Run(logs.context(), slot, [&](Era& era, EraContext& in) {
      // A peer that is cut off cannot show the fork again, and the log must not be compacted meanwhile.
      for (const auto& one : era.branches().forks().table()) {
        const auto [peer, origin] = one.first;
        const bool is_cut_off = IsUnreachableForRepair(step, peer);
        if (is_cut_off && Contains(in.members, peer))
          era.core().branches.forks().Add(peer, origin, now);
      }
      era.core().branches.forks().RemoveFoundBefore(now - ForkLasts(in.options));
    });
    if (!job_ && can_repair) StartJob(logs, slot);
  }
  if (EraSlot* const slot = SlotOfJob(logs)) {
    if (job_->unusable == slot->era.logs().own()) retired = job_->unusable;
    Continue(logs, *slot);
  }
  if (retired && can_repair) RequestOrigin(logs, *retired);
  const bool is_over = !is_pending && !retired && now - found_at_ >= kForkAlarmLasts;
  wakeup_ = is_over ? kNever : now + step.options.resend;
  if (!is_over) return;
  for (const auto& [key, unused] : logs.eras().slots()) {
    logs.eras().Run(logs.context(), *logs.eras().Find(key),
                    [](Era& era, EraContext& in) { AnnounceOrigin(in, era.core(), era.writes()); });
  }
}

// ---- a new origin ----------------------------------------------------------------------------------------------

void ForkRepair::RequestOrigin(const Logs& logs, OriginId retired) {
  ReplicaContext& context = logs.context();
  Raft& system = context.groups.at(kSystemGroup);
  if (system.leads()) return OnOriginRequest(context, context.self(), {retired});
  if (system.leader() != NodeId())
    system.Send(context.step, system.leader(), OriginRequest{retired});
}

void ForkRepair::OnOriginRequest(ReplicaContext& context, NodeId from,
                                 const OriginRequest& request) {
  const Catalogue& catalogue = context.catalogue;
  const auto origin = catalogue.origins().find(request.retired);
  if (catalogue.version() < kClusterVersion4 || origin == catalogue.origins().end() ||
      origin->second.node != from || catalogue.IsRetired(request.retired))
    return context.step.out.Drop(DropReason::kStaleReply);
  context.groups.at(kSystemGroup)
      .ProposeOwn(context.step, EntryKind::kRetireOrigin,
                  Payload(EncodeRetiredOrigin(request.retired)));
}

// ---- giving up a branch ----------------------------------------------------------------------------------------

// The peers may have compacted the older branch, so the node that has made the newer one yields first. All others follow it.
bool ForkRepair::Yields(const Logs& logs, const Era& era, NodeId peer, const OriginTip& tip) {
  if (era.branches().IsAdopted(tip.origin)) return tip.is_adopted && peer < logs.context().self();
  // Adoption empties a log, so a third node with that branch may be the only one that can show where the fork starts.
  return tip.is_adopted || logs.IsMaker(tip.origin) ||
         era.reports().BranchAdoptedByPeer(tip.origin) == tip.last;
}

void ForkRepair::StartJob(const Logs& logs, EraSlot& slot) {
  REQUIRE(!job_);
  for (const auto& [key, fork] : slot.era.branches().forks().table()) {
    const auto [peer, origin] = key;
    if (!fork.peers_tip || fork.is_beyond_repair ||
        !(Yields(logs, slot.era, peer, *fork.peers_tip) ||
          ReplacesLostMaker(logs, slot, *fork.peers_tip)) ||
        IsUnreachableForRepair(logs.step(), peer))
      continue;
    job_ = Job{.log = {slot.group, slot.era.era(), origin},
               .peer = peer,
               .peers_last = fork.peers_tip->last,
               .is_own_branch = logs.IsMaker(origin) && !slot.era.branches().IsAdopted(origin),
               .next = slot.era.logs().at(origin).dropped().seq.value() + 1};
    return slot.era.core().branches.HoldWrites();
  }
}

void ForkRepair::EndJob(const Logs& logs) {
  if (EraSlot* const slot = logs.eras().Find({job_->log.group, job_->log.era}))
    logs.eras().Run(logs.context(), *slot,
                    [](Era& era, EraContext&) { era.core().branches.ReleaseWrites(); });
  job_.reset();
  reading_ = PortRequest();
}

EraSlot* ForkRepair::SlotOfJob(const Logs& logs) {
  if (!job_) return nullptr;
  EraSlot* const slot = logs.eras().Find({job_->log.group, job_->log.era});
  if (slot != nullptr && slot->era.branches().forks().Has(job_->peer, job_->log.origin) &&
      !IsUnreachableForRepair(logs.step(), job_->peer) &&
      logs.BoundsOf(job_->log)->start < job_->next)
    return slot;
  EndJob(logs);
  return nullptr;
}

void ForkRepair::Continue(const Logs& logs, EraSlot& slot) {
  Job& job = *job_;
  if (reading_ != PortRequest()) return;
  const OriginSeq common =
      slot.era.branches().forks().table().at({job.peer, job.log.origin}).common;
  if (!job.last_common && job.next <= common.value()) {
    job.next = common.value() + 1;
    job.peers.reset();
  }
  if (logs.BoundsOf(job.log)->Contains(job.next)) {
    if (job.last_common || job.peers) {
      reading_ = logs.Read(job.log, job.next);
    } else {
      logs.raft(job.log).Send(logs.step(), job.peer,
                              RepairRequest{logs.PositionOf(job.log, job.next + job.unreadable)});
    }
    return;
  }
  if (!job.last_common) {  // this log has nothing that differs
    slot.era.core().branches.forks().Remove(job.peer, job.log.origin);
    return EndJob(logs);
  }
  INVARIANT(job.next > logs.BoundsOf(job.log)->last);  // nothing is left to republish
  const std::optional<Incoming>& incoming = logs.raft(job.log).incoming();
  if (incoming && incoming->phase > InstallPhase::kWaiting) return;
  bool has_adopted = false;
  logs.eras().Run(logs.context(), slot, [&](Era& era, EraContext& in) {
    has_adopted =
        era.logs().own() != job.log.origin && era.Adopt(in, job.log.origin, job.peers_last);
  });
  SOMETIMES(has_adopted, "fork.branch_adopted");
  SOMETIMES(has_adopted && !slot.era.state().has_state(), "fork.repaired_without_a_state");
  if (has_adopted && incoming && incoming->from == logs.context().self())
    logs.raft(job.log).RefuseWaitingState(logs.step());  // it was rebuilt from the former branch
  if (has_adopted) EndJob(logs);
}

bool ForkRepair::OnReply(const Logs& logs, NodeId from, GroupId group, const RepairReply& reply) {
  if (!job_ || job_->peer != from ||
      job_->log != LogId{group, reply.wanted.era, reply.wanted.origin})
    return false;
  EraSlot* const slot = SlotOfJob(logs);
  if (slot == nullptr || job_->last_common || job_->peers ||
      reply.wanted.number != job_->next + job_->unreadable)
    return false;
  const bool is_compacted = reply.batch.before.seq.value() >= job_->next;
  if (reply.verdict == RepairVerdict::kAbsent) {  // the peer's log is a prefix of this one
    slot->era.core().branches.forks().Remove(from, job_->log.origin);
    EndJob(logs);
  } else if (reply.verdict == RepairVerdict::kEntries || is_compacted) {
    job_->peers = reply;
    job_->unreadable = 0;
    Continue(logs, *slot);
  } else if (reply.verdict == RepairVerdict::kInState) {
    SkipUnreadable(logs, *slot, reply);
  }
  return true;
}

// Entries that the peer fails to repair count as compacted, up to one that it can read or to its tip.
void ForkRepair::SkipUnreadable(const Logs& logs, EraSlot& slot, const RepairReply& reply) {
  Job& job = *job_;
  const MonoTime now = logs.step().now.mono;
  job.unreadable_since = std::min(job.unreadable_since, now);
  if (now - job.unreadable_since < logs.step().options.election_timeout_max * 4) return;
  job.unreadable = job.unreadable * 2 + 1;
  if (job.next + job.unreadable > job.peers_last.seq.value()) {
    job.unreadable = 0;
    if (job.next > job.peers_last.seq.value()) return EndJob(logs);  // the tip is stale
    job.peers = reply;
    job.peers->batch.before = job.peers_last;
  }
  Continue(logs, slot);
}

bool ForkRepair::OnRead(const Logs& logs, const BatchRead& read) {
  if (read.id != reading_) return false;
  reading_ = PortRequest();
  EraSlot* const slot = SlotOfJob(logs);
  // The restored node has republished this branch before it gave it up, and has no copy to repair it with.
  if (slot != nullptr && !read.batch &&
      (job_->is_own_branch
           ? IsBranchRepublished(logs, slot->era, job_->log.origin, job_->peers_last.stamp)
           : !AwaitsMaker(logs, *slot, job_->log.origin))) {
    job_->last_common = job_->last_common.value_or(Stamp());
    job_->next = logs.BoundsOf(job_->log)->last + 1;
  }
  if (slot == nullptr) return true;
  // The first entry after a gap is read without the place before it. Only the comparison needs that, and the peer may know it.
  LogBatch after_gap;
  if (const std::optional<GapAnchor>& anchor = read.anchor;
      anchor && anchor->entry && anchor->place.seq.value() == job_->next) {
    if (job_->peers) after_gap.before = job_->peers->batch.before;
    if (job_->last_common || anchor->Confirms(after_gap.before))
      after_gap.origin_entries = {*anchor->entry};
  }
  if (!read.batch && after_gap.origin_entries.empty()) {
    // Clients need not wait for the maker. But starting over after republishing would use up an origin each time.
    if (!job_->is_own_branch && !job_->last_republished &&
        AwaitsMaker(logs, *slot, job_->log.origin))
      EndJob(logs);
    return true;  // the timer reads it again
  }
  const LogBatch& own = read.batch ? *read.batch : after_gap;
  if (!job_->last_common) {
    Compare(logs, *slot, own);
  } else if (!Republish(logs, *slot, own)) {
    return true;
  }
  if (job_) Continue(logs, *slot);
  return true;
}

// Where the peer has compacted its log, an entry differs if it is later than all that were compacted. If the logs turn out to
// differ before an entry that both can show, the writes of this branch cannot be told from common ones, or are only in the state.
void ForkRepair::Compare(const Logs& logs, EraSlot& slot, const LogBatch& own) {
  Job& job = *job_;
  const LogBatch peers = std::exchange(job.peers, std::nullopt)->batch;
  OriginPlace at = own.before;
  for (const OriginEntry& entry : own.origin_entries) {
    const bool is_compacted = at.seq < peers.before.seq;
    if (at.seq == peers.before.seq && at != peers.before) break;
    const std::uint64_t place = is_compacted ? 0 : at.seq.value() - peers.before.seq.value();
    if (!is_compacted && place >= peers.origin_entries.size()) break;
    if (is_compacted ? entry.stamp > peers.before.stamp : entry != peers.origin_entries[place]) {
      job.last_common = at.stamp;
      break;
    }
    at = PlaceAfter(at, entry);
  }
  job.next = at.seq.value() + 1;
  if (at.seq != peers.before.seq || at == peers.before) return;
  SOMETIMES(true, "fork.beyond_repair");
  slot.era.core().branches.forks().SetBeyondRepair(job.peer, job.log.origin);
  EndJob(logs);
}

// Entries keep their timestamps, so that they lose to later writes of other nodes. But the maker wrote its branch after the
// peer's, whatever its clock showed, and tombstones may have been collected up to the end of that.
bool ForkRepair::Republish(const Logs& logs, EraSlot& slot, const LogBatch& own) {
  REQUIRE(job_->last_common);
  Job& job = *job_;
  Stamp last = job.last_republished.value_or(job.is_own_branch ? job.peers_last.stamp : Stamp());
  const Version last_common = VersionOf(job.log.era, job.log.origin, *job.last_common);
  std::vector<OriginEntry> entries;
  for (const OriginEntry& entry : own.origin_entries) {
    if (entry.payload.empty()) continue;
    last = std::max(entry.stamp, Next(last));
    entries.push_back({last, RepublishedWrites(entry, last_common)});
  }
  bool is_done = entries.empty();
  if (!is_done) {
    logs.eras().Run(logs.context(), slot, [&](Era& era, EraContext& in) {
      // A member that cannot write leaves it to the maker of the branch.
      is_done = !job.is_own_branch && !Contains(in.voters, logs.context().self());
      if (is_done) return;
      if (era.logs().own() == job.log.origin ||
          era.logs().at(era.logs().own()).last().stamp >= entries.front().stamp)
        job.unusable = era.logs().own();
      is_done = job.unusable != era.logs().own() && MayRepublish(in, era.core(), era.writes());
      if (is_done) quorate::Republish(in, era.core(), era.writes(), entries);
    });
  }
  if (!is_done) return false;
  job.last_republished = last;
  job.next += own.size();
  return true;
}

}  // namespace quorate
