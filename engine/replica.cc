#include "engine/replica.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/base/match.h"

namespace quorate {
namespace {

GroupId GroupOf(const LogRecord& record) {
  return std::visit(Match{
                        [](const BootRecord&) { return kEveryGroup; },
                        [](const SetTimeFloor&) { return kEveryGroup; },
                        [](const auto& of_group) { return of_group.group; },
                    },
                    record);
}

}  // namespace

Replica::Replica(const Recovered& recovered, const Options& options)
    : identity_(recovered.identity),
      boot_(Next(recovered.last_boot)),
      options_(options),
      time_floor_(recovered.time_floor_ms) {
  REQUIRE(Validate(options).ok());
  // A switch to strong expires keys up to the clock bound ahead of cluster time.
  const auto bound_ms = static_cast<std::uint64_t>(options.era.clock.bound.ns / 1'000'000);
  recovered_floor_ms_ =
      std::max(recovered.time_floor_ms, std::max(recovered.expired_before_ms, bound_ms) - bound_ms);
  for (const RecoveredGroup& group : recovered.groups) {
    groups_.emplace(group.group, Raft(identity_.node, boot_, group));
  }
  const Raft* system = group(kSystemGroup);
  REQUIRE(system != nullptr);
  absl::StatusOr<Catalogue> catalogue = Catalogue::Decode(system->log().start().catalogue.bytes());
  if (!catalogue.ok()) {
    stopped_ = StopReason::kDataLoss;
    return;
  }
  catalogue_ = *std::move(catalogue);
  catalogue_bytes_ = system->log().start().catalogue;
  replay_end_ = system->log().last().index;
  for (const RecoveredGroup& group : recovered.groups) {
    NoteNextExpiry(group.group, group.start.generation, group.next_expiry_ms);
    AddEra(group);
    digests_.OnStateOpened(groups_.at(group.group), group.rows);
  }
}

const Effects& Replica::Start(Now now) {
  REQUIRE(out_.last_seq_ == PersistSeq());
  out_.effects_.clear();
  if (stopped_) {
    out_.Emit(Stop{*stopped_});
    return out_.effects_;
  }
  started_ = now.mono;
  clock_.Start(now.mono);
  clock_.RaiseFloor(recovered_floor_ms_, now.mono);
  out_.Emit(Persist{});
  boot_write_ = out_.Record(BootRecord{boot_});
  StepContext context = ContextAt(now);
  FollowCalendar(now.mono);
  for (auto& [id, raft] : groups_) {
    raft.Start(context);
    Touch(id);
  }
  for (auto slot = eras_.begin(); slot != eras_.end(); ++slot) StartEra(context, slot);
  Settle(context);
  return Seal(now);
}

const Effects& Replica::Step(Now now, const Input& input) {
  out_.effects_.clear();
  touched_.clear();
  if (stopped_) return out_.effects_;
  out_.Emit(Persist{});  // the step's write stands first; it is filled in, or taken out, at the end
  StepContext context = ContextAt(now);
  Take(context, input);
  Settle(context);
  return Seal(now);
}

StepContext Replica::ContextAt(Now now) {
  return {.now = now,
          .options = options_,
          .peers = peers_,
          .out = out_,
          .last_port_request = last_port_request_,
          .boot_write = boot_write_,
          .space = space_,
          .disk_stalled = disk_stalled(now.mono),
          .catalogue = catalogue_bytes_,
          .sleepers = sleepers_,
          .clock = clock_,
          .expiries = expiries_};
}

bool Replica::disk_stalled(MonoTime now) const {
  return !pending_writes_.empty() &&
         now - pending_writes_.front().since > options_.election_timeout_min;
}

const Era* Replica::era(GroupId group) const {
  const auto raft = groups_.find(group);
  if (raft == groups_.end() || raft->second.mode().mode != Mode::kEventual) return nullptr;
  const auto found = eras_.find({group, raft->second.mode().era});
  return found == eras_.end() || !found->second.era.based() ? nullptr : &found->second.era;
}

const Raft* Replica::group(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : &found->second;
}

Raft* Replica::Find(GroupId group) {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : &found->second;
}

void Replica::Touch(GroupId group) {
  if (std::find(unsettled_.begin(), unsettled_.end(), group) == unsettled_.end())
    unsettled_.push_back(group);
  if (std::find(touched_.begin(), touched_.end(), group) == touched_.end())
    touched_.push_back(group);
}

// ---- inputs ----------------------------------------------------------------------------------------------------

void Replica::Take(StepContext& context, const Input& input) {
  const auto to_group = [&](GroupId group, const auto& act) {
    Raft* raft = Find(group);
    if (raft == nullptr) return context.out.Drop(DropReason::kUnknownGroup);
    Touch(group);
    act(*raft);
  };
  std::visit(Match{
                 [&](const LinkUp& in) { OnLinkUp(context, in); },
                 [&](const LinkDown& in) {
                   if (peers_.SessionOf(in.peer) != in.session) return;
                   OnEraLinkDown(in.peer);
                   peers_.Down(in.peer, in.session);
                   WakeUp(context, sleepers_.With(in.peer));
                 },
                 [&](const FrameReceived& in) { OnFrame(context, in); },
                 [&](const Wakeup&) { OnWakeup(context); },
                 [&](const Persisted& in) { OnPersisted(context, in.upto); },
                 // A failed sync is final: what lies behind it is neither there nor gone.
                 [&](const PersistFailed&) { Halt(context, StopReason::kStorageFailed); },
                 [&](const DiskSpace& in) {
                   context.space = space_ = in.space;
                   if (space_ == Space::kLow) {
                     Forwarding::Context forwarding = ForwardingAt(context);
                     forwarding_.OnSpaceLow(forwarding);
                   }
                   for (const GroupId group : GroupsLed()) {
                     to_group(group, [&](Raft& raft) { raft.OfferLeadership(context); });
                   }
                 },
                 [&](const LogRead& in) {
                   to_group(in.group, [&](Raft& raft) { raft.OnLogRead(context, in); });
                 },
                 [&](const OriginRead& in) { OnOriginRead(context, in); },
                 [&](const Prepared& in) { OnPrepared(context, in); },
                 [&](const WasteFound& in) { OnWasteFound(context, in); },
                 [&](const Merged& in) { OnMerged(context, in); },
                 [&](const Applied& in) {
                   NoteNextExpiry(in.group, in.generation, in.next_expiry_ms);
                   to_group(in.group, [&](Raft& raft) {
                     const Index before = raft.applied();
                     raft.OnApplied(context, in);
                     if (raft.applied() != before) digests_.OnApplied(context, raft, in.rows);
                   });
                   NoteExpired(context, in.group);
                   OnEraApplied(context, in);
                 },
                 [&](const Answered& in) {
                   if (!in.ok) return Halt(context, StopReason::kDataLoss);
                   if (OnEraAnswered(context, in)) return;
                   Forwarding::Context forwarding = ForwardingAt(context);
                   forwarding_.OnQueryAnswered(forwarding, in);
                 },
                 [&](const SnapshotOpened& in) {
                   to_group(in.group, [&](Raft& raft) { raft.OnSnapshotOpened(context, in); });
                 },
                 [&](const ChunkRead& in) {
                   to_group(in.group, [&](Raft& raft) { raft.OnChunkRead(context, in); });
                 },
                 [&](const ChunkInstalled& in) {
                   to_group(in.group, [&](Raft& raft) { raft.OnChunkInstalled(context, in); });
                 },
                 [&](const MapFlushed& in) { OnMapFlushed(context, in); },
                 [&](const GenerationSwitched& in) {
                   to_group(in.group, [&](Raft& raft) {
                     raft.OnGenerationSwitched(context, in);
                     if (raft.log().start().generation == in.generation)
                       digests_.OnStateOpened(raft, in.rows);
                   });
                   NoteNextExpiry(in.group, in.generation, in.next_expiry_ms);
                   OnMapReplaced(context, in);
                 },
                 [&](const ClientRequests& in) {
                   ExpireRowsIfDue(context);
                   Forwarding::Context forwarding = ForwardingAt(context);
                   forwarding_.OnRequests(forwarding, in.requests);
                 },
                 [&](const TransferLeadership& in) {
                   to_group(in.group, [&](Raft& raft) {
                     // Without a target it is of who gives away his own lead, and may have done so by now.
                     if (!raft.leads() && raft.leader() != NodeId() && in.target != NodeId())
                       return raft.Send(context, raft.leader(), TransferRequest{in.target});
                     if (!raft.StartTransfer(context, in.target))
                       context.out.Drop(DropReason::kNotInThisRole);
                   });
                 },
                 [&](const ChangeConfiguration& in) {
                   to_group(in.group, [&](Raft& raft) {
                     raft.ProposeConfiguration(context, in).IgnoreError();  // it counted why not
                   });
                 },
             },
             input);
}

void Replica::OnLinkUp(StepContext& context, const LinkUp& up) {
  const PeerLink link{up.peer, up.boot, up.session, context.now.mono};
  if (up.peer == identity_.node || !peers_.Up(link)) {
    return context.out.Drop(DropReason::kStaleLink);
  }
  WakeUp(context, sleepers_.With(up.peer));
  SendNotices(context, link);
  OnEraLinkUp(context, link);
  Forwarding::Context forwarding = ForwardingAt(context);
  for (auto& [id, raft] : groups_) {
    if (raft.leads()) {
      raft.OnLinkUp(context, up.peer);
      Touch(id);
    } else if (raft.leader() == up.peer) {
      forwarding_.OnLeaderChanged(forwarding, id);
    }
  }
}

void Replica::OnFrame(StepContext& context, const FrameReceived& frame) {
  if (frame.session == LinkSession() || frame.session != peers_.SessionOf(frame.from)) {
    for (std::size_t i = 0; i < frame.messages.size(); ++i)
      context.out.Drop(DropReason::kStaleLink);
    return;
  }
  peers_.Heard(frame.from, context.now.mono);
  for (const PeerMessage& message : frame.messages) {
    if (const auto* heartbeat = std::get_if<Heartbeat>(&message.message)) {
      OnHeartbeat(context, frame.from, *heartbeat);
    } else if (const auto* reply = std::get_if<HeartbeatReply>(&message.message)) {
      OnHeartbeatReply(context, frame.from, *reply);
    } else if (const auto* gossip = std::get_if<EraGossip>(&message.message)) {
      OnGossip(context, frame.from, message.group, *gossip);
    } else if (const auto* notice = std::get_if<ClockNotice>(&message.message)) {
      OnClockNotice(context, frame.from, *notice);
    } else if (const auto* version = std::get_if<VersionNotice>(&message.message)) {
      peer_versions_.Observe(frame.from, frame.session, version->supported);
    } else if (const auto* seen = std::get_if<InspectReply>(&message.message)) {
      Forwarding::Context forwarding = ForwardingAt(context);
      forwarding_.OnInspected(forwarding, seen->id, seen->inspection);
    } else if (const auto* asked = std::get_if<InspectRequest>(&message.message)) {
      Raft* raft = Find(message.group);
      if (raft == nullptr) continue;
      Payload inspection = Inspect(context.now, message.group);
      SOMETIMES(!inspection.empty(), "mode.inspected_from_elsewhere");
      raft->Send(context, frame.from, InspectReply{asked->id, std::move(inspection)},
                 raft->acts_since());
    } else if (Raft* raft = Find(message.group); raft != nullptr) {
      if (std::holds_alternative<Forward>(message.message)) ExpireRowsIfDue(context);
      Touch(message.group);
      if (const auto* report = std::get_if<DigestReport>(&message.message)) {
        digests_.OnReport(context, *raft, frame.from, *report);
      } else {
        raft->OnMessage(context, frame.from, message.message);
      }
    } else {
      context.out.Drop(DropReason::kUnknownGroup);  // not born here yet: the sender will try again
    }
  }
}

void Replica::OnWakeup(StepContext& context) {
  const MonoTime now = context.now.mono;
  if (now >= heartbeat_at_) {
    beat_due_ = true;
    heartbeat_at_ = now + options_.heartbeat;
    // Nobody leads on a disk that stands still, not even in his sleep.
    const std::vector<GroupId> led =
        context.disk_stalled ? GroupsLed() : std::vector<GroupId>(led_.begin(), led_.end());
    for (const GroupId group : led) {
      Touch(group);
      groups_.at(group).OnTimer(context);
    }
    DriveMembers(context);
  }
  const MonoTime silent{now.ns - options_.election_timeout_min.ns};
  if (sleepers_.LongestSilence() <= silent) {
    SOMETIMES(true, "group.woken_by_silence");
    const std::vector<GroupId> groups = sleepers_.SilentSince(silent);
    WakeUp(context, groups);
    for (const GroupId group : groups) groups_.at(group).OnTimer(context);
  }
  if (now >= group_wakeup_) {
    group_wakeup_ = kNever;
    for (auto& [id, raft] : groups_) {
      if (raft.next_wakeup() <= now) {
        Touch(id);
        raft.OnTimer(context);
      }
      group_wakeup_ = std::min(group_wakeup_, raft.next_wakeup());
    }
  }
  OnErasTimer(context);
  digests_.OnTimer(context, groups_);
  Forwarding::Context forwarding = ForwardingAt(context);
  forwarding_.OnTimer(forwarding);
}

void Replica::OnPersisted(StepContext& context, PersistSeq upto) {
  REQUIRE(upto <= out_.last_seq_);
  if (upto <= durable_) return;
  durable_ = upto;
  if (boot_write_ <= upto) context.boot_write = boot_write_ = PersistSeq();
  while (!pending_writes_.empty() && pending_writes_.front().seq <= upto) {
    const PendingWrite write = std::move(pending_writes_.front());
    pending_writes_.pop_front();
    for (const GroupId group : write.groups) {
      if (Raft* raft = Find(group); raft != nullptr) {
        Touch(group);
        raft->OnPersisted(context, upto);
      }
      OnEraPersisted(context, group, upto);
    }
  }
}

void Replica::OnMapFlushed(StepContext& context, const MapFlushed& flushed) {
  if (flushed.id != flush_) return context.out.Drop(DropReason::kStaleReply);
  flush_ = PortRequest();
  if (!flushed.ok) return Halt(context, StopReason::kStorageFailed);
  for (auto& [id, raft] : groups_) {
    if (id == kSystemGroup) continue;
    Touch(id);
    raft.OnMapFlushed(context, flushed);
  }
  OnEraMapFlushed(context, flushed);
}

// ---- the end of a step ----------------------------------------------------------------------------------------

// Groups send and apply what the input made possible; what they report may touch others, until nothing moves.
void Replica::Settle(StepContext& context) {
  do {
    SettleGroups(context);
    if (stopped_) return;
    UpdateClock(context);
    RaiseClusterVersion(context);
    FinishEras(context);
    DriveSwitches(context);
    ExpireRows(context);
  } while (!unsettled_.empty() || !context.out.events.touched.empty() ||
           !context.out.events.eventual.empty());
  for (const GroupId group : touched_) {
    const Raft* raft = Find(group);
    if (raft != nullptr && raft->leads() && !raft->asleep()) {
      led_.insert(group);
    } else {
      led_.erase(group);
    }
    NoteSleep(context, group);
  }
  if (flush_wanted_ && flush_ == PortRequest()) StartFlush(context);
  SendHeartbeats(context);
  AnswerHeartbeats(context);
  for (const Effect& effect : out_.effects_) {
    if (const auto* apply = std::get_if<Apply>(&effect)) expiries_.OnApply(*apply);
  }
  if (!out_.records_.empty()) RefreshTimeFloor(context);  // it costs no sync of its own
  if (cluster_version() >= kClusterVersion2) digests_.Enable();
  digests_.Finish(context);
  UpdateTimers(context);
}

void Replica::SettleGroups(StepContext& context) {
  while (!stopped_) {
    while (!unsettled_.empty()) {
      const GroupId group = unsettled_.back();
      unsettled_.pop_back();
      if (Raft* raft = Find(group); raft != nullptr) raft->Finish(context);
    }
    ActOnEvents(context);
    if (context.out.events.fatal) return Halt(context, *context.out.events.fatal);
    if (unsettled_.empty() && context.out.events.eventual.empty() &&
        context.out.events.inspected.empty())
      break;
  }
}

void Replica::ActOnEvents(StepContext& context) {
  RaftEvents& events = context.out.events;
  Forwarding::Context forwarding = ForwardingAt(context);
  if (events.catalogue_installed) {
    const Payload bytes = *std::exchange(events.catalogue_installed, std::nullopt);
    absl::StatusOr<Catalogue> catalogue = Catalogue::Decode(bytes.bytes());
    INVARIANT(catalogue.ok());  // it was looked at before it was taken
    catalogue_ = *std::move(catalogue);
    catalogue_bytes_ = bytes;
    FollowCatalogue(context, groups_.at(kSystemGroup).log().start().entry.index);
  }
  for (const auto& entries : std::exchange(events.catalogue_entries, {}))
    ApplyCatalogue(context, entries);
  for (const auto& changed : std::exchange(events.mode_changed, {})) FollowMode(context, changed);
  for (const auto& installed : std::exchange(events.installed, {})) OnInstalled(context, installed);
  for (const auto& asked : std::exchange(events.eventual, {})) OnEventualRequest(context, asked);
  for (const auto& waiting : std::exchange(events.waiting, {})) OnEntryWaits(context, waiting);
  for (const auto& resolved : std::exchange(events.resolved, {})) {
    Touch(resolved.group);
    forwarding_.OnResolved(forwarding, resolved);
  }
  for (const auto& answered : std::exchange(events.answered, {}))
    forwarding_.OnAnswered(forwarding, answered);
  for (const auto& inspected : std::exchange(events.inspected, {}))
    forwarding_.OnInspected(forwarding, inspected.request, Inspect(context.now, inspected.group));
  for (const auto& confirmed : std::exchange(events.confirmed, {})) {
    forwarding_.OnConfirmed(forwarding, confirmed);
  }
  events.not_confirmed.clear();  // whoever asked asks again when it hears of a leader, or in time
  for (const GroupId group : std::exchange(events.leader_changed, {})) {
    ExpireRowsOf(context, group);  // before a new leader takes the writes that waited
    forwarding_.OnLeaderChanged(forwarding, group);
  }
  for (const GroupId group : touched_) forwarding_.OnApplied(forwarding, group);
  for (const GroupId group : std::exchange(events.touched, {})) Touch(group);
  if (!events.flush_wanted.empty()) flush_wanted_ = true;
  events.flush_wanted.clear();
}

// One flush at a time for all groups: it covers what was wanted when it begins.
void Replica::StartFlush(StepContext& context) {
  flush_wanted_ = false;
  last_port_request_ = Next(last_port_request_);
  flush_ = last_port_request_;
  for (auto& [id, raft] : groups_) raft.OnFlushStarted(flush_);
  for (auto& [key, slot] : eras_) slot.era.OnFlushStarted();
  context.out.Emit(FlushMap{flush_});
}

void Replica::Halt(StepContext& context, StopReason reason) {
  if (stopped_) return;
  stopped_ = reason;
  std::vector<LogRecord>().swap(out_.records_);
  // Nothing of this step leaves but what clients are told: the truth about what is done, and about what is
  // under way.
  out_.effects_.erase(
      std::remove_if(std::next(out_.effects_.begin()), out_.effects_.end(),
                     [](const Effect& effect) { return !std::holds_alternative<Reply>(effect); }),
      out_.effects_.end());
  for (const RaftEvents::Eventual& asked : context.out.events.eventual)
    RefuseEventual(context, asked.request, Refusal::kStopped);
  context.out.events.Clear();
  unsettled_.clear();
  Forwarding::Context forwarding = ForwardingAt(context);
  forwarding_.OnStop(forwarding);
  while (!eras_.empty())
    EndEras(context, eras_.begin()->first.first, kAllEras, EraRefusal::kStopped);
  context.out.Emit(Stop{reason});
}

void Replica::UpdateTimers(StepContext& context) {
  static_cast<void>(context);
  for (const GroupId group : touched_) {
    if (const Raft* raft = Find(group); raft != nullptr) {
      group_wakeup_ = std::min(group_wakeup_, raft->next_wakeup());
    }
  }
}

MonoTime Replica::NextWakeup() const {
  if (stopped_) return kNever;
  const MonoTime quiet = sleepers_.LongestSilence();
  const MonoTime silence = quiet == kNever ? kNever : quiet + options_.election_timeout_min;
  return std::min({heartbeat_at_, group_wakeup_, silence, era_wakeup_, drive_wakeup_, forget_at_,
                   expiry_wakeup_, forwarding_.NextWakeup(), digests_.NextWakeup(),
                   groups_.at(kSystemGroup).replays() ? kNever : clock_.NextWakeup()});
}

// Puts the step's records into the place kept for them.
const Effects& Replica::Seal(Now now) {
  INVARIANT(std::holds_alternative<Persist>(out_.effects_.front()));
  if (out_.records_.empty()) {
    out_.effects_.erase(out_.effects_.begin());
    return out_.effects_;
  }
  out_.last_seq_ = Next(out_.last_seq_);
  PendingWrite write{.seq = out_.last_seq_, .since = now.mono, .groups = {}};
  for (const LogRecord& record : out_.records_) {
    const GroupId group = GroupOf(record);
    if (std::find(write.groups.begin(), write.groups.end(), group) == write.groups.end()) {
      write.groups.push_back(group);
    }
  }
  pending_writes_.push_back(std::move(write));
  out_.effects_.front() =
      Persist{.seq = out_.last_seq_, .records = std::exchange(out_.records_, {})};
  return out_.effects_;
}

Digest Replica::StateDigest() const {
  Digest digest{identity_.node.value()};
  digest = Chain(digest, boot_.value());
  digest = Chain(digest, out_.last_seq_.value());
  digest = Chain(digest, durable_.value());
  digest = Chain(digest, catalogue_bytes_.digest().value);
  digest = Chain(digest, forwarding_.size());
  digest = Chain(digest, stopped_ ? 1 + static_cast<std::uint64_t>(*stopped_) : 0);
  for (const PeerLink& link : peers_.links()) {
    digest = Chain(digest, link.node.value());
    digest = Chain(digest, link.session.value());
  }
  for (const auto& [id, raft] : groups_) digest = Chain(digest, raft.StateDigest().value);
  for (const auto& [key, slot] : eras_) digest = Chain(digest, slot.era.StateDigest().value);
  return digest;
}

std::string Replica::Render() const {
  std::string out = absl::StrCat("n", identity_.node.value(), " boot=", boot_.value(),
                                 " writes=", durable_.value(), "/", out_.last_seq_.value(),
                                 " requests=", forwarding_.size());
  if (stopped_) absl::StrAppend(&out, " STOPPED ", NameOf(*stopped_));
  for (const auto& [id, raft] : groups_) absl::StrAppend(&out, "\n  ", raft.Render());
  return out;
}

}  // namespace quorate
