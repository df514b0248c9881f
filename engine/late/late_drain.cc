#include "engine/late/late_drain.h"

#include <algorithm>
#include <utility>

namespace quorate {
namespace {

// Whether `late()` and `mode()` are of the same state, and that state includes all that the node has acted on.
bool HasUsableLateState(const Raft& raft) {
  const std::optional<Incoming>& incoming = raft.incoming();
  return !raft.replays() && !(incoming && incoming->phase == InstallPhase::kSwitching);
}

bool IsFallbackLog(const Raft& raft, const LateLogId& id) {
  return ModeOfEra(raft.mode(), id.era) == Mode::kStrong;
}

OriginPlace AppliedCursor(const Raft& raft, const LateLogId& id, NodeId branch) {
  return raft.late().CursorOf(id.era, id.origin, branch);
}

// A node's own log without a boot ID is short only on an old copy of its disk, where it may have forked.
bool MayBeShortCopy(const ReplicaContext& context, const LateLogId& id) {
  const auto origin = context.catalogue.origins().find(id.origin.origin);
  return id.origin.boot != BootId() || origin == context.catalogue.origins().end() ||
         origin->second.node != context.self();
}

const LateEra* OldestDebt(const Raft& raft) {
  for (const LateEra& era : raft.late().eras) {
    if (Contains(era.debtors, raft.self())) return &era;
  }
  return nullptr;
}

// A fallback log is trimmed on its own, so it does not wait for earlier eras.
bool HoldsEntriesOfDebt(const LateLogs& late, const Raft& raft, std::uint32_t era) {
  if (ModeOfEra(raft.mode(), era) != Mode::kStrong) return late.HoldsUpTo(raft.group(), era);
  return std::ranges::any_of(late.IdsOf(raft.group()), [&](const LateLogId& id) {
    const OriginLog& log = late.logs().at(id).log;
    return id.era == era && log.dropped().seq < log.last().seq;
  });
}

}  // namespace

LateDrain::SentPage LateDrain::Window::Sum() const {
  SentPage sum;
  for (const SentPage& page : sent) {
    sum.bytes += page.bytes;
    sum.writes += page.writes;
  }
  return sum;
}

bool LateDrain::Window::IsFull(const Options& options) const {
  const SentPage sum = Sum();
  // The leader decides the smallest window in about this time. More would only delay the writes of its clients.
  constexpr Duration kTimePerWindow = Milliseconds(3);
  const std::size_t factor = std::min(
      options.max_late_window_factor,
      1 + static_cast<std::size_t>(round_trip.value_or(Duration()).ns / kTimePerWindow.ns));
  const std::size_t max_bytes =
      std::max(options.late_window_bytes,
               std::min(factor * options.late_window_bytes, options.max_inflight_bytes));
  return sum.bytes >= max_bytes || sum.writes >= factor * options.late_window_writes;
}

// For one more page, whatever the round trip.
void LateDrain::Window::AssertHasRoom(const Options& options) const {
  REQUIRE(!IsFull(options));
  const SentPage sum = Sum();
  INVARIANT(sum.bytes < std::max(options.late_window_bytes, options.max_inflight_bytes));
  INVARIANT(sum.writes < options.max_late_window_factor * options.late_window_writes);
}

void LateDrain::Drain::Restart() {
  window = {window.id};
  retry_at = kNever;
}

void LateDrain::Drive(ReplicaContext& context) {
  for (const GroupId group : context.groups.touched()) {
    Raft* const raft = context.groups.Find(group);
    if (raft == nullptr) continue;
    if (!HasUsableLateState(*raft)) {
      Forget(group);
      continue;
    }
    if (context.late.Pending(group).entries > 0 || OldestDebt(*raft) != nullptr) {
      DriveGroup(context, *raft);
    } else {
      Forget(group);
    }
    context.late.Release(context, *raft);
  }
}

void LateDrain::DriveGroup(ReplicaContext& context, Raft& raft) {
  REQUIRE(HasUsableLateState(raft));
  Drain& drain = drains_[raft.group()];
  std::optional<LateLogId> oldest;
  for (const LateLogId& id : context.late.IdsOf(raft.group())) {
    FollowCursor(context, id, drain);
    if (!oldest && context.late.logs().at(id).pending() > 0) oldest = id;
  }
  const LinkSession link = context.step.peers.SessionOf(raft.leader());
  const std::tuple route(raft.leader(), raft.term(), link);
  if (std::exchange(drain.route, route) != route ||
      drain.window.id != oldest.value_or(LateLogId())) {
    drain.window.id = oldest.value_or(LateLogId());
    drain.pause = {};
    drain.Restart();
  }
  if (raft.leader() == NodeId() || context.is_removed) return;
  // A node that cannot apply the verdicts would only repeat its first window.
  if ((!raft.leads() && link == LinkSession()) || raft.needs_state())
    return ArmRetry(context.step, drain);
  if (oldest) return Submit(context, raft, drain);
  const LateEra* const debt = OldestDebt(raft);
  if (debt != nullptr && !HoldsEntriesOfDebt(context.late, raft, debt->era))
    Settle(context, raft, drain, *debt);
}

// ---- cursors ---------------------------------------------------------------------------------------------------

void LateDrain::FollowCursor(ReplicaContext& context, const LateLogId& id, Drain& drain) {
  const Raft& raft = context.groups.at(id.group);
  const LateLog& late = context.late.logs().at(id);
  const OriginPlace& last = late.log.last();
  const bool is_fallback = IsFallbackLog(raft, id);
  const bool is_open = raft.late().IsOpen(id.era);
  const OriginSeq decided_before = late.decided.seq;
  context.late.SetChecked(id, true);
  // A copy may simply be short. Timestamps ascend within a log, so one that is short and later has forked.
  const OriginPlace shared = AppliedCursor(raft, id, NodeId());
  if (last == shared ||
      (last.seq < shared.seq && last.stamp < shared.stamp && MayBeShortCopy(context, id)) ||
      (!is_fallback && !raft.late().Remembers(id.era)))
    context.late.SetDecided(id, last);
  // Only this node holds a fallback log, so only a verdict lets it drop an entry.
  INVARIANT(!is_fallback || late.decided.seq <= std::max(shared.seq, decided_before));
  if (late.pending() == 0) {
    drain.cursors.erase(id);
    return;
  }

  Cursor& cursor = drain.cursors[id];
  const bool has_branch = is_fallback ? !is_open
                                      : cursor.branch != NodeId() ||
                                            AppliedCursor(raft, id, raft.self()) != OriginPlace();
  const NodeId branch = has_branch ? raft.self() : NodeId();
  if (cursor.branch != branch) cursor = {branch};
  const OriginPlace place = AppliedCursor(raft, id, branch);
  if (cursor.place == place) return;

  const bool was_sent =
      drain.window.id == id && std::ranges::count(drain.window.sent, place, &SentPage::end) > 0;
  if (was_sent || place == last || place == late.decided || (has_branch && place == OriginPlace()))
    return OnCursorInLog(context, id, drain, place);
  if (place.seq <= late.decided.seq || place.seq >= last.seq)
    return OnFork(context, id, drain, place);
  context.late.SetChecked(id, false);
  if (drain.prober.is_reading()) return;
  drain.probed = place;
  drain.prober.Read(context.step, id, late.log, OriginSeq(place.seq.value() - 1));
}

void LateDrain::OnCursorInLog(ReplicaContext& context, const LateLogId& id, Drain& drain,
                              const OriginPlace& place) {
  drain.cursors[id].place = place;
  context.late.SetDecided(id, place);
  if (drain.window.id != id) return;
  drain.pause = {};
  drain.retry_at = kNever;
  std::deque<SentPage>& sent = drain.window.sent;
  const auto page = std::ranges::find(sent, place, &SentPage::end);
  if (page == sent.end()) return drain.Restart();
  const Duration taken = context.step.now.mono - page->at;
  drain.window.round_trip = std::min(taken, drain.window.round_trip.value_or(taken));
  sent.erase(sent.begin(), std::next(page));
}

// The cursor of a fallback log has one holder, which moves it to its own branch. Holders that share one would never agree.
void LateDrain::OnFork(ReplicaContext& context, const LateLogId& id, Drain& drain,
                       const OriginPlace& place) {
  Cursor& cursor = drain.cursors[id];
  cursor.place = place;
  if (drain.window.id == id) drain.Restart();
  if (cursor.branch == NodeId() && !IsFallbackLog(context.groups.at(id.group), id))
    cursor = {context.self(), OriginPlace()};
}

bool LateDrain::OnRead(ReplicaContext& context, const OriginRead& read) {
  const auto found = drains_.find(read.group);
  if (found == drains_.end()) return false;
  Drain& drain = found->second;
  const bool is_probe = drain.prober.Awaits(read);
  LateReader& reader = is_probe ? drain.prober : drain.window.reader;
  if (!reader.Awaits(read)) return false;
  context.groups.Touch(read.group);
  const LateLogId id{read.group, read.era, read.origin};
  const LateLog* const late = context.late.Find(id);
  if (late == nullptr) {
    reader = {};
    return true;
  }
  std::optional<LatePage> page = reader.OnRead(context.step, late->log, read);
  if (!is_probe || !page) {
    if (page) drain.window.next = std::move(page);
    return true;
  }
  if (page->lost == 0) page->entries.erase(page->entries.begin());
  // Within a gap nothing can be compared. The rest of the gap is reported as lost.
  if (page->lost > 1 || page->Continues(drain.probed)) {
    OnCursorInLog(context, id, drain, drain.probed);
  } else {
    OnFork(context, id, drain, drain.probed);
  }
  return true;
}

// ---- proposals -------------------------------------------------------------------------------------------------

void LateDrain::Submit(ReplicaContext& context, Raft& raft, Drain& drain) {
  Window& window = drain.window;
  const LateLog& late = context.late.logs().at(window.id);
  REQUIRE(late.pending() > 0);
  INVARIANT(!window.next || !window.reader.is_reading());
  if (!late.is_checked) return;
  // A compaction has dropped the entries that would follow.
  if (!window.sent.empty() && window.sent.back().end.seq < late.log.dropped().seq) drain.Restart();
  const auto is_busy = [](const auto& one) { return !one.second.window.is_idle(); };
  if (window.is_idle()) {
    if (drain.retry_at != kNever) return;
    if (context.step.space == Space::kLow ||
        std::cmp_greater_equal(std::ranges::count_if(drains_, is_busy),
                               context.step.options.max_late_drains)) {
      drain.retry_at = context.step.now.mono + context.step.options.heartbeat;
      return;
    }
  }
  if (window.next && window.next->end.seq <= late.log.durable() &&
      !window.IsFull(context.step.options)) {
    // Another holder may have the lost entries, so the shared cursor must not pass them. That of a closed era is final.
    Cursor& cursor = drain.cursors.at(window.id);
    const bool needs_branch = (window.next->lost > 0 || !raft.late().IsOpen(window.id.era)) &&
                              cursor.branch == NodeId() && !IsFallbackLog(raft, window.id);
    if (!needs_branch || window.sent.empty()) {
      INVARIANT(std::cmp_less_equal(std::ranges::count_if(drains_, is_busy),
                                    context.step.options.max_late_drains));
      if (needs_branch) cursor = {context.self(), OriginPlace()};
      SendPage(context, raft, drain, *std::move(window.next));
      window.next.reset();
    }
  }
  if (!window.sent.empty()) ArmRetry(context.step, drain);
  const OriginSeq after = window.sent.empty() ? late.decided.seq : window.sent.back().end.seq;
  if (!window.next && !window.reader.is_reading() && !window.IsFull(context.step.options) &&
      after < late.log.durable())
    window.reader.Read(context.step, window.id, late.log, after);
}

void LateDrain::SendPage(ReplicaContext& context, Raft& raft, Drain& drain, LatePage page) {
  Window& window = drain.window;
  const Cursor& cursor = drain.cursors.at(window.id);
  window.AssertHasRoom(context.step.options);
  const OriginLog& log = context.late.logs().at(window.id).log;
  REQUIRE(page.end.seq <= log.durable());
  INVARIANT(cursor.branch == NodeId() || cursor.branch == context.self());
  INVARIANT(context.late.logs().at(window.id).is_checked);
  // A shared cursor moves only while its era is open, and past lost entries only if no other node can hold them.
  const bool is_shared = cursor.branch == NodeId();
  const bool is_open = raft.late().IsOpen(window.id.era);
  INVARIANT(IsFallbackLog(raft, window.id) ? is_shared == is_open
                                           : !is_shared || (is_open && page.lost == 0));
  SOMETIMES(page.lost > 0, "late.gap_skipped");
  SOMETIMES(true, "late.page_sent");
  std::size_t writes = 1;
  for (const OriginEntry& entry : page.entries)
    writes += std::max<std::size_t>(CountWrites(entry), 1);
  const OriginPlace follows =
      window.sent.empty() ? cursor.place.value_or(OriginPlace()) : window.sent.back().end;
  const bool is_compacted = IsFallbackLog(raft, window.id) && follows.seq < log.dropped().seq;
  SOMETIMES(is_compacted, "fallback.compacted_log_drained");
  Payload payload(
      EncodeLateEntry(LateWrites{.era = window.id.era,
                                 .origin = window.id.origin,
                                 .branch = cursor.branch,
                                 .follows = follows,
                                 .end = page.end,
                                 .lost = page.lost,
                                 .entries = std::move(page.entries),
                                 .is_version7 = true,
                                 .complete_at = is_compacted ? log.durable() : OriginSeq()}));
  window.sent.push_back({page.end, payload.size(), writes, context.step.now.mono});
  drain.retry_at = kNever;
  Propose(context, raft, std::move(payload));
}

void LateDrain::Settle(ReplicaContext& context, Raft& raft, Drain& drain, const LateEra& era) {
  REQUIRE(drain.window.is_idle());
  REQUIRE(context.late.Pending(raft.group()).entries == 0);
  REQUIRE(!HoldsEntriesOfDebt(context.late, raft, era.era));
  if (std::exchange(drain.debt, era.since) != era.since) {
    drain.debt_write = context.step.out.Record(ActInMode{raft.group(), raft.applied()});
    drain.retry_at = kNever;
  }
  if (context.durable < drain.debt_write || drain.retry_at != kNever) return;
  Propose(context, raft, Payload(EncodeLateEntry(SettleDebt{era.era, context.self(), era.since})));
  ArmRetry(context.step, drain);
}

// A refusal is treated like a lost message.
void LateDrain::Propose(ReplicaContext& context, Raft& raft, Payload payload) {
  REQUIRE(raft.leader() != NodeId() && !raft.needs_state() && !context.is_removed);
  REQUIRE(raft.leads() || context.step.peers.SessionOf(raft.leader()) != LinkSession());
  const RequestId id = last_request_ = Next(last_request_);
  if (raft.leads()) {
    raft.Propose(context.step, EntryKind::kLate, std::move(payload),
                 {context.self(), context.boot, id});
    return;
  }
  Forward forward{.term = raft.term(), .requests = {}};
  forward.requests.push_back({.id = id, .kind = EntryKind::kLate, .payload = std::move(payload)});
  raft.Send(context.step, raft.leader(), std::move(forward));
}

// ---- retries ---------------------------------------------------------------------------------------------------

void LateDrain::ArmRetry(const StepContext& step, Drain& drain) {
  if (drain.retry_at != kNever) return;
  std::uint64_t bytes = 0;
  for (const SentPage& page : drain.window.sent) bytes += page.bytes;
  drain.pause = std::max(drain.pause, step.options.resend);
  // The pages travel to the leader, and back in its log.
  drain.retry_at = step.now.mono + drain.pause + step.options.TimeToSend(2 * bytes);
}

void LateDrain::OnTimer(ReplicaContext& context) {
  const StepContext& step = context.step;
  for (auto& [group, drain] : drains_) {
    if (step.now.mono < drain.retry_at) continue;
    const bool has_stalled = !drain.window.sent.empty();
    drain.pause = std::min(drain.pause * 2, step.options.election_timeout_max * 2);
    drain.Restart();
    // A namespace that waits for a window gets its turn meanwhile.
    if (has_stalled && drains_.size() > step.options.max_late_drains)
      drain.retry_at = step.now.mono + step.options.heartbeat * 2;
    context.groups.Touch(group);
  }
}

MonoTime LateDrain::NextWakeup() const {
  MonoTime at = kNever;
  for (const auto& [group, drain] : drains_) at = std::min(at, drain.retry_at);
  return at;
}

}  // namespace quorate
