#include "sim/machine/watch_streams.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/rows/row.h"
#include "sim/history/reference_model.h"
#include "sim/network/messages.h"
#include "storage/state/cache_loader.h"

namespace quorate::sim {
namespace {

// A client with this many watches on a namespace adds no more.
constexpr std::size_t kMaxWatchesOfAClient = 5;

service::WatchCommand WatchCommandOf(const ScriptedWatch& command) {
  if (command.kind == ScriptedWatch::Kind::kProgress) return service::RequestProgress{};
  if (command.kind == ScriptedWatch::Kind::kCancel) return service::CancelWatch{command.id};
  return service::AddWatch{.key = command.key,
                           .end = command.end,
                           .id = command.id,
                           .from_revision = command.from_revision,
                           .with_previous = command.with_previous,
                           .skips_puts = command.skips_puts,
                           .skips_deletes = command.skips_deletes,
                           .reports_progress = command.reports_progress,
                           .resets = command.resets,
                           .starts_with_rows = command.resets && command.starts_with_rows};
}

std::int64_t NextMessageAt(const Reader& reader) {
  if (reader.slow_every_ns == 0) return reader.slow_until;
  return std::min(reader.slow_until, reader.last_message_at + reader.slow_every_ns);
}

// nullopt: the store cannot be read.
std::optional<ModelRows> StoredRowsOf(const MapStore& map, const MapSpace& space) {
  const absl::StatusOr<MapPage> page =
      map.Scan(space, Table::kRow, {}, std::nullopt, {.rows = kAnySize, .bytes = kAnySize});
  if (!page.ok() || page->more) return std::nullopt;
  ModelRows rows;
  for (const MapRow& stored : page->rows) {
    RowView row;
    if (!DecodeRow(stored.value, row)) return std::nullopt;
    if (row.tombstone()) continue;
    rows.emplace_hint(rows.end(), stored.key,
                      ModelRow{std::string(row.value), row.version, row.expiry_ms});
  }
  return rows;
}

}  // namespace

void WatchStreams::Attach(const Host& host, const MapStore& map) {
  host_ = &host;
  map_ = &map;
}

WatchStreams::Stream& WatchStreams::Open(Reader& reader, GroupId group) {
  const auto [found, is_new] = streams_.try_emplace({reader.client, group});
  Stream& stream = found->second;
  if (!is_new) return stream;
  const bool needs_leader = reader.client % 2 == 0;
  stream = {&reader, group, hub_.Open(group, needs_leader), needs_leader,
            WatchTranslation::Open(protocols_, reader.client, group, needs_leader)};
  const auto max_watches = static_cast<std::size_t>(shared_.config.cluster.service.max_watches);
  WatchCheck& watches = reader.watches.try_emplace(group, max_watches).first->second;
  for (service::AddWatch& spec : watches.Reconnect()) {
    if (spec.from_revision != 0 || !spec.resume_token.empty()) Mark(shared_, "watch.resumed");
    if (shared_.trace.textual())
      shared_.trace.Say(ContextOf(stream).who + " resumes " + Render(spec));
    Send(stream, std::move(spec));
  }
  return stream;
}

void WatchStreams::Send(Stream& stream, service::WatchCommand command) {
  if (stream.translation) command = stream.translation->Translate(std::move(command));
  hub_.Submit(stream.id, std::move(command));
}

void WatchStreams::Submit(Reader& reader, GroupId group, const ScriptedWatch& command) {
  Stream& stream = Open(reader, group);
  WatchCheck& watches = reader.watches.at(group);
  service::WatchCommand sent = WatchCommandOf(command);
  const auto* const add = std::get_if<service::AddWatch>(&sent);
  if (hub_.IsFull(stream.id) || (add != nullptr && watches.watch_count() >= kMaxWatchesOfAClient))
    return;
  if (shared_.trace.textual()) {
    const std::string what = add != nullptr ? Render(*add) : NameOf(command.kind);
    shared_.trace.Say(ContextOf(stream).who + " submits " + what);
  }
  watches.OnSubmitted(sent, acknowledged_[group]);
  Send(stream, std::move(sent));
  stream.drained_at.reset();
}

void WatchStreams::Resume(Reader& reader) {
  for (const auto& [group, watches] : reader.watches) {
    if (watches.watch_count() > 0) Open(reader, group);
  }
}

void WatchStreams::Close(const Reader& reader) {
  std::erase_if(streams_, [&](const auto& one) {
    if (one.second.reader == &reader) hub_.Close(one.second.id);
    return one.second.reader == &reader;
  });
}

void WatchStreams::OnAcknowledged(GroupId group, Revision revision) {
  acknowledged_[group] = std::max(acknowledged_[group], history::Signed(revision));
}

std::optional<std::int64_t> WatchStreams::NextRead() const {
  std::optional<std::int64_t> next;
  for (const auto& one : streams_) {
    const std::int64_t at = NextMessageAt(*one.second.reader);
    if (one.second.may_have_message) next = std::min(next.value_or(at), at);
  }
  return next;
}

void WatchStreams::Iterate(MonoTime now, const std::vector<service::StreamId>& ready) {
  for (auto at = streams_.begin(); at != streams_.end();) {
    Stream& stream = at->second;
    stream.may_have_message |= std::ranges::count(ready, stream.id) > 0;
    const bool has_ended = TakeMessages(stream);
    if (has_ended) hub_.Close(stream.id);
    at = has_ended ? streams_.erase(at) : std::next(at);
  }
  if (hub_.HasWork()) return;
  for (auto& one : streams_) {
    CheckHasLeader(one.second, now);
    NoteReadTime(one.second, now);
    CheckDrained(one.second, now);
  }
}

WatchCheck::Context WatchStreams::ContextOf(const Stream& stream) const {
  const bool is_checked = shared_.has_ghost_state();
  const ReferenceModel* const model = is_checked ? shared_.serial.model(stream.group) : nullptr;
  return {shared_.verdicts, model == nullptr ? nullptr : &model->history(),
          absl::StrCat(ClientName(stream.reader->client), " at ", NodeName(node_), " g",
                       stream.group.value())};
}

bool WatchStreams::TakeMessages(Stream& stream) {
  Reader& reader = *stream.reader;
  while (stream.may_have_message && NextMessageAt(reader) <= shared_.now()) {
    const std::size_t max_changes =
        reader.client % 3 == 0 ? SIZE_MAX : reader.client;  // splits messages
    std::optional<service::WatchMessage> message = hub_.Take(stream.id, max_changes);
    stream.may_have_message = message.has_value();
    if (!message) break;
    reader.last_message_at = shared_.now();
    stream.drained_at.reset();
    shared_.trace.FoldAll(reader.client, static_cast<int>(message->kind), message->changes.size());
    // A client acts only on whole writes.
    if (message->kind == service::WatchMessage::Kind::kChanges) {
      message->changes.insert(message->changes.begin(), stream.partial.begin(),
                              stream.partial.end());
      stream.partial.clear();
      if (message->is_partial) stream.partial = std::move(message->changes);
      if (message->is_partial) continue;
    }
    const WatchCheck::Context context = ContextOf(stream);
    if (shared_.trace.textual()) shared_.trace.Say(context.who + " takes " + Render(*message));
    reader.watches.at(stream.group).OnMessage(context, *message);
    if (stream.translation) stream.translation->OnMessage(*message);
    if (message->kind != service::WatchMessage::Kind::kEnded ||
        message->watch != service::kWholeStream)
      continue;
    if (message->why == service::WatchEnd::kNoNamespace) reader.watches.erase(stream.group);
    return true;
  }
  return false;
}

void WatchStreams::CheckHasLeader(Stream& stream, MonoTime now) {
  const Raft* const raft = host_->replica().group(stream.group);
  if (!stream.needs_leader || raft == nullptr || raft->mode().mode != Mode::kStrong ||
      raft->leader() != NodeId()) {
    stream.leaderless_since.reset();
    return;
  }
  const MonoTime since = std::max(stream.leaderless_since.value_or(now), raft->leader_changed_at());
  stream.leaderless_since = since;
  if (!stream.may_have_message)
    WatchCheck::OnDrainedWithoutLeader(ContextOf(stream), now - since, host_->replica().options());
}

void WatchStreams::NoteReadTime(Stream& stream, MonoTime now) const {
  constexpr Duration kExpiryReportedWithin = Milliseconds(500);
  const Era* const era = host_->replica().era(stream.group);
  if (era == nullptr || era->fence().is_fenced()) {
    stream.read_time_ms = stream.overdue_ms = 0;
  } else if (now >= stream.read_time_at + kExpiryReportedWithin) {
    stream.overdue_ms =
        std::exchange(stream.read_time_ms, host_->replica().clock().ReadTimeAt(now));
    stream.read_time_at = now;
    stream.drained_at.reset();
  }
}

void WatchStreams::CheckDrained(Stream& stream, MonoTime now) {
  const Raft* const raft = host_->replica().group(stream.group);
  const StateMachine* const machine = host_->machine(stream.group);
  if (stream.may_have_message || raft == nullptr || machine == nullptr || raft->replays() ||
      raft->state_fault() != StateFault::kNone || machine->applied().index == Index())
    return;
  if (shared_.unreadable_states.contains({node_, stream.group})) return;
  // The disk may still be reading old changes, for which the lagging watches of all namespaces wait.
  const auto* const loader = dynamic_cast<const CacheLoader*>(host_->loader());
  if (loader != nullptr && !loader->is_idle()) return;
  // A new watch waits for a leader, which the service notices within an election timeout.
  const EntryId applied = machine->applied();
  const bool is_current =
      applied.index == shared_.serial.committed(stream.group) && applied.term == raft->term() &&
      applied.index == raft->commit() && raft->leader() != NodeId() &&
      now - raft->leader_changed_at() > shared_.config.cluster.options.election_timeout_max;
  const Digest place = Chain(Chain(machine->digest(), applied.index.value()), is_current ? 1 : 0);
  if (std::exchange(stream.drained_at, place) == place) return;
  std::optional<ModelRows> rows = StoredRowsOf(*map_, machine->space());
  if (!rows) return;
  const bool is_eventual = machine->mode().mode == Mode::kEventual;
  const WatchedState state{
      .era = machine->mode().era,
      .revision = machine->history() == nullptr ? 0 : history::Signed(machine->revision()),
      .is_current = is_current,
      .rows = *std::move(rows),
      .date_ms = std::max(machine->stored().meta.expired_before, is_eventual ? date_ms_ : 0),
      .overdue_ms = is_eventual ? stream.overdue_ms : 0};
  stream.reader->watches.at(stream.group).OnDrained(ContextOf(stream), state);
}

}  // namespace quorate::sim
