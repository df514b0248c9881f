#include "engine/service/watch_hub.h"

#include <algorithm>
#include <utility>

#include <set>
#include "engine/request/admission.h"

namespace quorate::service {
namespace {

// A client that reconnects to the same node within this time can resume from the feed.
constexpr Duration kFeedLingers = Seconds(60);
// It bounds how late an expiry is reported.
constexpr Duration kMaxTickInterval = Milliseconds(250);

// The time by which a read of an eventual era would hide expired keys now.
std::uint64_t ExpiryDateOf(const Context& context, GroupId group) {
  const Era* const era = context.replica().era(group);
  if (era == nullptr) return 0;
  return era->fence().is_fenced() ? era->fence().read_time_ms()
                                  : context.replica().clock().ReadTimeAt(context.now.mono);
}

bool HasLostLeader(const Context& context, GroupId group) {
  const Raft* const raft = context.replica().group(group);
  return raft != nullptr && raft->mode().mode == Mode::kStrong && raft->leader() == NodeId() &&
         context.now.mono - raft->leader_changed_at() > admission::RecoveryTime(context.options);
}

// After a restart, a replica shows an old state until it has heard from a leader. A watch that starts "now" would then
// report old changes, and a strict one might find no history yet.
bool MayRun(const Context& context, const StateMachine& machine, WatchStream::Pending& pending) {
  const auto* const add = std::get_if<AddWatch>(&pending.command);
  const bool needs_present =
      add != nullptr && machine.mode().mode == Mode::kStrong &&
      (machine.history() == nullptr || (add->from_revision == 0 && add->resume_token.empty()));
  if (needs_present && pending.acknowledged == Index()) {
    const Raft& raft = *context.replica().group(machine.space().group);
    if (raft.leader() == NodeId() || machine.applied().term < raft.term()) return false;
    pending.acknowledged = raft.commit();
  }
  return pending.acknowledged <= machine.applied().index;
}

}  // namespace

// ---- adapters ------------------------------------------------------------------------------------------

StreamId WatchHub::Open(GroupId group, bool needs_leader) {
  last_stream_ = Next(last_stream_);
  streams_.try_emplace(last_stream_, last_stream_, group, needs_leader, limits_.max_watch_bytes);
  runnable_.insert(last_stream_);
  return last_stream_;
}

void WatchHub::Close(StreamId id) {
  Detach(streams_.at(id));
  ready_.erase(id);
  streams_.erase(id);
}

void WatchHub::Detach(WatchStream& stream) {
  stream.has_ended = true;
  stream.commands.clear();
  runnable_.erase(stream.id);
  const auto watched = namespaces_.find(stream.group);
  if (watched == namespaces_.end()) return;
  stream.lagging.clear();
  while (!stream.watchers.empty()) watched->second.watches.Remove(stream.watchers.begin()->second);
  watched->second.streams.erase(stream.id);
  watched->second.waiting.erase(stream.id);
}

void WatchHub::Submit(StreamId id, WatchCommand command) {
  WatchStream& stream = streams_.at(id);
  if (stream.has_ended) return;
  if (const auto* const add = std::get_if<AddWatch>(&command)) stream.spec_bytes += SpecBytes(*add);
  stream.commands.push_back({std::move(command), acknowledged_.Of(stream.group)});
  runnable_.insert(id);
}

std::optional<WatchMessage> WatchHub::Take(StreamId id, std::size_t max_changes) {
  WatchStream& stream = streams_.at(id);
  const bool was_full = !stream.has_space();
  const bool is_too_long = stream.has_messages() && stream.Peek()->changes.size() > max_changes;
  std::optional<WatchMessage> message = is_too_long ? stream.PopPart(max_changes) : stream.Pop();
  if (was_full && stream.has_space() && !stream.has_ended) runnable_.insert(id);
  return message;
}

bool WatchHub::IsFull(StreamId id) const {
  return streams_.at(id).commands.size() >= options_.max_watch_commands;
}

std::size_t WatchHub::HeldBytes(StreamId id) const {
  const WatchStream& stream = streams_.at(id);
  return stream.message_bytes() + stream.spec_bytes;
}

std::vector<StreamId> WatchHub::TakeReady() {
  std::vector<StreamId> ready;
  auto next = ready_.upper_bound(last_ready_);
  while (!ready_.empty() && ready.size() < options_.watch_streams_at_once) {
    if (next == ready_.end()) next = ready_.begin();
    ready.push_back(*next);
    next = ready_.erase(next);
  }
  last_ready_ = ready_.empty() ? StreamId() : ready.back();
  return ready;
}

std::size_t WatchHub::watch_count() const {
  std::size_t count = 0;
  for (const auto& one : streams_) count += one.second.watchers.size();
  return count;
}

// ---- the service ---------------------------------------------------------------------------------------

history::Feed* WatchHub::FeedOf(GroupId group) {
  const auto watched = namespaces_.find(group);
  return watched == namespaces_.end() ? nullptr : &watched->second.watches.feed();
}

void WatchHub::OnStateChanged(GroupId group) {
  if (namespaces_.contains(group)) changed_.insert(group);
}

void WatchHub::Advance(const Context& context) {
  if (reader_.Resume(context.host.loader(), context.now.mono,
                     context.options.election_timeout_max)) {
    for (const auto& [group, watched] : namespaces_) changed_.insert(group);
  }
  const bool is_tick = context.now.mono >= NextWakeup();
  if (changed_.empty() && runnable_.empty() && !is_tick && !progress_from_) return;
  const KvLimits& kv = context.options.kv;
  const WatchRound fresh{.page = {kv.max_range_rows, kv.max_range_bytes},
                         .pages_left = options_.watch_pages,
                         .bytes_left = limits_.max_evaluated_bytes};
  // The shared cursor of each namespace, and the lagging watches together, have a budget of their own: neither starves.
  WatchRound round = fresh;
  for (const GroupId group : std::exchange(changed_, {})) {
    round.pages_left = fresh.pages_left;
    round.bytes_left = std::max<std::size_t>(round.bytes_left, 1);
    Follow(context, group, round);
  }
  if (is_tick) Tick(context, round);
  if (progress_from_) ReportProgress(round);
  runnable_.insert(round.touched.begin(), round.touched.end());
  round.pages_left = fresh.pages_left;
  round.bytes_left = fresh.bytes_left;
  for (std::size_t turns = runnable_.size(); turns > 0 && !runnable_.empty() && !round.is_spent();
       --turns) {
    const auto next = runnable_.upper_bound(last_run_);
    last_run_ = next == runnable_.end() ? *runnable_.begin() : *next;
    runnable_.erase(last_run_);
    Run(context, streams_.at(last_run_), round);
  }
  ready_.insert(round.touched.begin(), round.touched.end());
  LimitFeeds();
}

const StateMachine* WatchHub::MachineOf(const Context& context, GroupId group, WatchRound& round) {
  const Raft* const raft = context.replica().group(group);
  if (context.replica().catalogue().IsGone(group)) {
    EndAll(group, WatchEnd::kNoNamespace, round);
  } else if (context.replica().catalogue().restores().contains(group)) {
    EndAll(group, WatchEnd::kRestoring, round);
  } else if (context.host.stopped() || (raft != nullptr && raft->refuses_clients())) {
    EndAll(group, WatchEnd::kUnavailable, round);
  } else if (raft != nullptr && !raft->replays()) {
    return context.host.machine(group);
  }
  return nullptr;
}

WatchHub::Watched& WatchHub::WatchedOf(const Context& context, GroupId group) {
  if (const auto found = namespaces_.find(group); found != namespaces_.end()) return found->second;
  std::string owner;
  Encoder out(owner);
  out.Varint(context.replica().self().value());
  out.Varint(context.replica().boot().value());
  out.Varint(++feeds_made_);
  // A boot number repeats after a restore, or if the boot has ended before its first sync.
  out.U64(static_cast<std::uint64_t>(context.now.wall.ns));
  changed_.insert(group);
  return namespaces_.emplace(group, Watched{{group, std::move(owner), reader_}}).first->second;
}

void WatchHub::Follow(const Context& context, GroupId group, WatchRound& round) {
  const auto found = namespaces_.find(group);
  const StateMachine* const machine = MachineOf(context, group, round);
  if (found == namespaces_.end() || machine == nullptr) return;
  Watched& watched = found->second;
  if (!watched.watches.Follow(*machine, ExpiryDateOf(context, group), round))
    return EndAll(group, WatchEnd::kUnavailable, round);
  round.pages_left = options_.watch_sweep_pages;
  round.bytes_left = std::max(round.bytes_left, limits_.max_evaluated_bytes / 2 + 1);
  if (!watched.watches.Sweep(*machine, round)) return EndAll(group, WatchEnd::kUnavailable, round);
  if (watched.watches.is_behind() || watched.watches.has_expiries() ||
      watched.watches.is_sweeping())
    changed_.insert(group);
  runnable_.insert(watched.waiting.begin(), watched.waiting.end());
  watched.waiting.clear();
}

void WatchHub::Run(const Context& context, WatchStream& stream, WatchRound& round) {
  if (stream.has_ended) return;
  Watched& watched = WatchedOf(context, stream.group);
  watched.streams.insert(stream.id);
  watched.unused_since = kNever;
  if (stream.commands.empty() && stream.lagging.empty() && !stream.wants_progress) return;
  const StateMachine* const machine = MachineOf(context, stream.group, round);
  if (stream.has_ended) return;
  WatchedNamespace& watches = watched.watches;
  if (machine == nullptr || !watches.IsFollowing(*machine)) {
    watched.waiting.insert(stream.id);
    if (machine != nullptr) changed_.insert(stream.group);
    return;
  }
  while (stream.has_space() && !stream.commands.empty() &&
         MayRun(context, *machine, stream.commands.front()))
    RunCommand(stream, watches, *machine, round);
  for (std::size_t turns = stream.lagging.size();
       turns > 0 && stream.has_space() && !round.is_spent(); --turns) {
    if (!watches.CatchUp(stream, *machine, round))
      return End(stream, WatchEnd::kUnavailable, round);
  }
  if (watches.is_sweeping()) changed_.insert(stream.group);
  if (!stream.has_space()) return;
  const auto is_level = [&](const auto& one) { return watches.IsLevel(one.second); };
  if (stream.wants_progress && !watches.is_behind() &&
      std::all_of(stream.watchers.begin(), stream.watchers.end(), is_level)) {
    stream.wants_progress = false;
    stream.Push(watches.Message(WatchMessage::Kind::kProgress, nullptr));
    round.touched.insert(stream.id);
  }
  if (!stream.lagging.empty())
    (reader_.is_waiting() ? watched.waiting : runnable_).insert(stream.id);
  if (!stream.commands.empty() || stream.wants_progress) watched.waiting.insert(stream.id);
}

void WatchHub::RunCommand(WatchStream& stream, WatchedNamespace& watches,
                          const StateMachine& machine, WatchRound& round) {
  WatchCommand command = std::move(stream.commands.front().command);
  stream.commands.pop_front();
  round.touched.insert(stream.id);
  if (auto* const add = std::get_if<AddWatch>(&command))
    return Add(stream, std::move(*add), watches, machine, round);
  const auto* const cancel = std::get_if<CancelWatch>(&command);
  stream.wants_progress |= cancel == nullptr;
  const auto watcher = cancel == nullptr ? stream.watchers.end() : stream.watchers.find(cancel->id);
  if (watcher == stream.watchers.end()) return;
  stream.Push(watches.Message(WatchMessage::Kind::kEnded, &watcher->second));
  watches.Remove(watcher->second);
}

void WatchHub::Add(WatchStream& stream, AddWatch spec, WatchedNamespace& watches,
                   const StateMachine& machine, WatchRound& round) const {
  std::optional<WatchEnd> refusal;
  if (stream.watchers.size() >= limits_.max_watches) refusal = WatchEnd::kTooMany;
  if (spec.id < 0 || (spec.id != 0 && stream.watchers.contains(spec.id)))
    refusal = WatchEnd::kDuplicateId;
  if (spec.keys().is_empty()) refusal = WatchEnd::kEmptyRange;
  if (!spec.resets && machine.history() == nullptr) refusal = WatchEnd::kNoHistory;
  if (refusal) {
    WatchMessage refused = watches.Message(WatchMessage::Kind::kRefused, nullptr);
    refused.why = *refusal;
    stream.spec_bytes -= SpecBytes(spec);
    return stream.Push(std::move(refused));
  }
  if (spec.id == 0) {
    while (stream.watchers.contains(stream.next_id)) ++stream.next_id;
    spec.id = stream.next_id++;
  }
  const std::int64_t id = spec.id;
  watches.Start(stream.watchers[id] = {&stream, std::move(spec)}, machine, round);
}

void WatchHub::End(WatchStream& stream, WatchEnd why, WatchRound& round) {
  SOMETIMES(why == WatchEnd::kNoLeader, "watch.ended_without_leader");
  Detach(stream);
  stream.Push({.kind = WatchMessage::Kind::kEnded, .why = why});
  round.touched.insert(stream.id);
}

void WatchHub::EndAll(GroupId group, WatchEnd why, WatchRound& round) {
  const auto watched = namespaces_.find(group);
  while (watched != namespaces_.end() && !watched->second.streams.empty())
    End(streams_.at(*watched->second.streams.begin()), why, round);
}

void WatchHub::Tick(const Context& context, WatchRound& round) {
  const MonoTime now = context.now.mono;
  tick_at_ = now + std::min(context.options.election_timeout_min, kMaxTickInterval);
  if (now >= progress_at_ && !progress_from_) {
    progress_at_ = now + limits_.watch_progress_every;
    progress_from_ = StreamId();
  }
  for (auto& [group, watched] : namespaces_) {
    changed_.insert(group);
    if (HasLostLeader(context, group)) {
      for (const StreamId id : std::set<StreamId>(watched.streams)) {
        if (streams_.at(id).needs_leader) End(streams_.at(id), WatchEnd::kNoLeader, round);
      }
    }
    if (watched.streams.empty()) watched.unused_since = std::min(watched.unused_since, now);
  }
  std::erase_if(namespaces_, [now](const auto& one) {
    return one.second.unused_since != kNever && now - one.second.unused_since >= kFeedLingers;
  });
}

void WatchHub::ReportProgress(WatchRound& round) {
  auto next = streams_.lower_bound(*std::exchange(progress_from_, std::nullopt));
  for (std::size_t visited = 0; next != streams_.end(); ++next) {
    auto& [id, stream] = *next;
    if (visited >= options_.watch_streams_at_once) {
      progress_from_ = id;
      return;
    }
    visited += std::max<std::size_t>(stream.watchers.size(), 1);
    if (stream.watchers.empty()) continue;
    Watched& watched = namespaces_.at(stream.group);
    for (auto& one : stream.watchers) {
      Watcher& watcher = one.second;
      if (!std::exchange(watcher.was_quiet, true) || !watcher.spec.reports_progress ||
          !watched.watches.IsLevel(watcher) || !stream.has_space())
        continue;
      stream.Push(watched.watches.Message(WatchMessage::Kind::kProgress, &watcher));
      round.touched.insert(id);
    }
  }
}

// A feed that is within its equal share keeps all that it has.
void WatchHub::LimitFeeds() {
  std::size_t total = 0;
  for (auto& one : namespaces_) total += one.second.watches.feed().bytes();
  if (total <= limits_.max_feed_bytes) return;
  const std::size_t share = limits_.max_feed_bytes / namespaces_.size();
  for (auto& one : namespaces_) {
    history::Feed& feed = one.second.watches.feed();
    const std::size_t before = feed.bytes();
    const std::size_t excess = total - std::min(total, limits_.max_feed_bytes);
    feed.ShrinkTo(std::max(share, before - std::min(before, excess)));
    total -= before - feed.bytes();
  }
}

}  // namespace quorate::service
