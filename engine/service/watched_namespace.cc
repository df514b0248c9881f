#include "engine/service/watched_namespace.h"

#include <algorithm>
#include <utility>

namespace quorate::service {
namespace {

using MessageKind = WatchMessage::Kind;

history::Interest InterestOf(const Watcher& watcher) {
  return watcher.spec.with_previous ? history::Interest::kRowAndPrevious : history::Interest::kRow;
}

bool Concerns(const Watcher& watcher, const history::Change& change) {
  return change.position >= watcher.next &&
         !(change.is_delete ? watcher.spec.skips_deletes : watcher.spec.skips_puts);
}

// In a sweep it would hold the others back, or fall out again.
bool IsBusy(const std::vector<history::SharedChange>& changes, MapLimit page) {
  constexpr std::size_t kPartOfPage = 32;
  std::size_t bytes = 0;
  for (const history::SharedChange& change : changes) bytes += change->bytes();
  return changes.size() > 1 + page.rows / kPartOfPage || bytes > page.bytes / kPartOfPage;
}

void Emit(WatchStream& stream, WatchMessage message, WatchRound& round) {
  round.bytes_left -= std::min(round.bytes_left, message.bytes());
  round.touched.insert(stream.id);
  stream.Push(std::move(message));
}

}  // namespace

WatchMessage WatchedNamespace::Message(WatchMessage::Kind kind, const Watcher* watcher) const {
  WatchMessage message{
      .kind = kind, .revision = has_history_ ? next_ - 1 : 0, .standing = standing_};
  if (watcher == nullptr) return message;
  message.watch = watcher->spec.id;
  if (watcher->spec.resets && !watcher->list_from && watcher->source == source_)
    message.resume_token =
        ResumeToken(source_, std::max(watcher->next, watcher->place == Place::kSynced ? next_ : 0));
  return message;
}

// A history is the same on every replica, also after a snapshot. A feed has a gap whenever the state is replaced.
std::string WatchedNamespace::SourceOf(const StateMachine& machine) const {
  std::string source;
  Encoder out(source);
  out.Varint(group_.value());
  out.Varint(machine.mode().era);
  if (machine.history() != nullptr) return source;
  out.Raw(owner_);
  out.Varint(machine.space().generation.value());
  return source;
}

bool WatchedNamespace::IsFollowing(const StateMachine& machine) const {
  if (source_ != SourceOf(machine)) return false;
  if (!has_history_) return head_ == feed_.head();
  return head_ == history::Signed(machine.revision()) &&
         oldest_ == machine.history()->intact_from();
}

void WatchedNamespace::FollowSource(const StateMachine& machine, WatchRound& round) {
  const history::State* const history = machine.history();
  has_history_ = history != nullptr;
  standing_ = StandingOf(machine.mode());
  oldest_ = has_history_ ? history->intact_from() : feed_.oldest();
  head_ = has_history_ ? history::Signed(machine.revision()) : feed_.head();
  std::string source = SourceOf(machine);
  if (source != source_ || sweep_next_ < oldest_) {
    for (Watcher* const watcher : swept_.All()) Demote(*watcher, round);
  }
  if (source != source_) {
    for (Watcher* const watcher : queued_.All()) Demote(*watcher, round);
  }
  if (source != source_ || next_ < oldest_) {
    for (Watcher* const watcher : synced_.All()) Demote(*watcher, round);
    next_ = head_ + 1;
  }
  source_ = std::move(source);
  if (synced_.empty()) next_ = head_ + 1;
}

absl::StatusOr<history::ChangePage> WatchedNamespace::Read(
    const StateMachine& machine, const history::ChangeQuery& query) const {
  if (!has_history_) return feed_.Read(query);
  // The latest changes are usually in memory, and must not wait for the loads of old ones.
  const bool is_old = next_ - query.from > static_cast<std::int64_t>(query.limit.rows / 16);
  return is_old ? reader_.Read(machine.stored(), query)
                : history::ReadChanges(machine.stored(), query);
}

bool WatchedNamespace::Follow(const StateMachine& machine, std::uint64_t date_ms,
                              WatchRound& round) {
  const bool is_eventual = machine.mode().mode == Mode::kEventual;
  const bool is_new = source_ != SourceOf(machine);
  date_ms_ = is_eventual ? std::max({date_ms, machine.expired_before(), is_new ? 0 : date_ms_}) : 0;
  if (is_new) feed_.SkipExpiries(date_ms_);
  FollowSource(machine, round);
  // One page at a time, so that expiries do not push undelivered changes out of the feed.
  has_expiries_ = date_ms_ != 0;
  if (has_expiries_ && head_ - next_ < static_cast<std::int64_t>(round.page.rows)) {
    const absl::StatusOr<bool> found = feed_.AppendExpiries(machine.stored(), date_ms_, round.page);
    if (!found.ok()) return false;
    has_expiries_ = *found;
    FollowSource(machine, round);
  }
  for (; is_behind() && !round.is_spent(); --round.pages_left) {
    if (!Dispatch(machine, synced_, next_, head_, round).ok()) return false;
  }
  return true;
}

bool WatchedNamespace::Sweep(const StateMachine& machine, WatchRound& round) {
  if (swept_.empty()) {
    sweep_next_ = next_;
    for (Watcher* const watcher : queued_.All()) {
      if (watcher->next < oldest_) {
        Demote(*watcher, round);
        continue;
      }
      sweep_next_ = std::min(sweep_next_, watcher->next);
      MoveTo(*watcher, Place::kSwept);
    }
  }
  // Once a stream is half full, its client gets the chance to read.
  for (bool pauses = false; !pauses && !swept_.empty() && sweep_next_ < next_ && !round.is_spent();
       --round.pages_left) {
    SOMETIMES(true, "watch.swept");
    const auto concerned = Dispatch(machine, swept_, sweep_next_, next_ - 1, round);
    if (!concerned.ok()) return false;
    for (Watcher* const watcher : *concerned) {
      pauses |= watcher->stream->is_half_full();
      if (watcher->is_busy && watcher->place == Place::kSwept) Demote(*watcher, round);
    }
  }
  if (sweep_next_ < next_) return true;
  for (Watcher* const watcher : swept_.All()) MoveTo(*watcher, Place::kSynced);
  return true;
}

absl::StatusOr<std::vector<Watcher*>> WatchedNamespace::Dispatch(const StateMachine& machine,
                                                                 const WatchIndex& watchers,
                                                                 std::int64_t& cursor,
                                                                 std::int64_t last,
                                                                 WatchRound& round) {
  const auto interest = [&watchers](std::string_view key) {
    history::Interest wanted = history::Interest::kNone;
    watchers.ForEachMatch(key,
                          [&](const Watcher& one) { wanted = std::max(wanted, InterestOf(one)); });
    return wanted;
  };
  const auto page = Read(machine, {cursor, last, round.page, interest});
  if (!page.ok()) return page.status();
  std::vector<Watcher*> concerned;
  for (const history::SharedChange& change : page->changes) {
    watchers.ForEachMatch(change->row.key, [&](Watcher& watcher) {
      if (!Concerns(watcher, *change)) return;
      if (watcher.gathered.empty()) concerned.push_back(&watcher);
      watcher.gathered.push_back(change);
    });
  }
  const std::int64_t first = std::exchange(cursor, page->next);
  for (Watcher* const watcher : concerned) {
    if (watcher->stream->has_space() && round.bytes_left > 0) {
      Deliver(*watcher, page->next, round);
      continue;
    }
    const std::int64_t undelivered = std::max(watcher->next, first);
    Demote(*watcher, round);
    watcher->next = undelivered;
  }
  return concerned;
}

void WatchedNamespace::Deliver(Watcher& watcher, std::int64_t next, WatchRound& round) {
  watcher.next = next;
  // A page that a load has cut short does not show that the watcher sees few changes.
  watcher.is_busy =
      IsBusy(watcher.gathered, round.page) || (watcher.is_busy && reader_.is_waiting());
  if (watcher.gathered.empty()) return;
  WatchMessage message = Message(MessageKind::kChanges, &watcher);
  if (has_history_) message.revision = next - 1;
  message.changes = std::exchange(watcher.gathered, {});
  watcher.was_quiet = false;
  Emit(*watcher.stream, std::move(message), round);
}

WatchIndex* WatchedNamespace::IndexOf(Place place) {
  if (place == Place::kLagging) return nullptr;
  if (place == Place::kQueued) return &queued_;
  return place == Place::kSwept ? &swept_ : &synced_;
}

// The caller keeps the stream's list of lagging watchers.
void WatchedNamespace::MoveTo(Watcher& watcher, Place place) {
  if (watcher.place == Place::kSynced) watcher.next = std::max(watcher.next, next_);
  if (watcher.place == Place::kSwept) watcher.next = std::max(watcher.next, sweep_next_);
  if (WatchIndex* const index = IndexOf(watcher.place)) index->Remove(watcher);
  if (WatchIndex* const index = IndexOf(place)) index->Add(watcher);
  watcher.place = place;
}

void WatchedNamespace::Demote(Watcher& watcher, WatchRound& round) {
  SOMETIMES(!watcher.stream->has_space(), "watch.slow_client");
  MoveTo(watcher, Place::kLagging);
  watcher.gathered.clear();
  watcher.stream->lagging.push_back(watcher.spec.id);
  round.touched.insert(watcher.stream->id);
}

void WatchedNamespace::Start(Watcher& watcher, const StateMachine& machine, WatchRound& round) {
  const AddWatch& spec = watcher.spec;
  watcher.source = source_;
  watcher.next = head_ + 1;
  if (!spec.resume_token.empty()) {
    Decoder token(spec.resume_token);
    watcher.source = token.Raw(token.left() - std::min<std::size_t>(token.left(), 8));
    watcher.next = static_cast<std::int64_t>(token.U64());
    if (!has_history_ && watcher.next > head_ + 1) watcher.source.clear();
  } else if (spec.from_revision != 0) {
    // Compacted changes may still be stored, but only for the watches that have started.
    const bool is_kept = has_history_ && spec.from_revision >= machine.history()->floor;
    watcher.next = is_kept ? spec.from_revision : -1;
  }
  if (spec.starts_with_rows) watcher.source.clear();
  WatchMessage created = Message(MessageKind::kCreated, &watcher);
  if (has_history_) created.revision = head_;
  Emit(*watcher.stream, std::move(created), round);
  watcher.stream->lagging.push_back(spec.id);
}

void WatchedNamespace::Remove(Watcher& watcher) {
  WatchStream& stream = *watcher.stream;
  const std::int64_t id = watcher.spec.id;
  if (watcher.place == Place::kLagging) std::erase(stream.lagging, id);
  MoveTo(watcher, Place::kLagging);
  stream.spec_bytes -= SpecBytes(watcher.spec);
  stream.watchers.erase(id);
}

bool WatchedNamespace::CatchUp(WatchStream& stream, const StateMachine& machine,
                               WatchRound& round) {
  Watcher& watcher = stream.watchers.at(stream.lagging.front());
  if (watcher.source != source_ || watcher.next < (has_history_ ? oldest_ : feed_.oldest())) {
    if (!watcher.spec.resets) {
      WatchMessage ended = Message(MessageKind::kEnded, &watcher);
      ended.why = has_history_ ? WatchEnd::kCompacted : WatchEnd::kNoHistory;
      ended.floor = has_history_ ? std::max(machine.history()->floor, oldest_) : 0;
      SOMETIMES(has_history_, "watch.compacted");
      Emit(stream, std::move(ended), round);
      Remove(watcher);
      return true;
    }
    Reset(watcher, round);
  }
  const bool is_far_behind = next_ - watcher.next > static_cast<std::int64_t>(round.page.rows / 16);
  if (is_far_behind && !watcher.is_busy && !watcher.list_from) {
    stream.lagging.pop_front();
    MoveTo(watcher, swept_.empty() || watcher.next < sweep_next_ ? Place::kQueued : Place::kSwept);
    return true;
  }
  if (!Step(watcher, machine, round)) return false;
  stream.lagging.pop_front();
  if (watcher.next >= next_ && !watcher.list_from) {
    MoveTo(watcher, Place::kSynced);
  } else {
    stream.lagging.push_back(watcher.spec.id);
  }
  return true;
}

void WatchedNamespace::Reset(Watcher& watcher, WatchRound& round) {
  SOMETIMES(true, "watch.reset");
  watcher.source = source_;
  watcher.next = head_ + 1;
  watcher.list_from = watcher.spec.key;
  Emit(*watcher.stream, Message(MessageKind::kReset, &watcher), round);
}

// While it lists rows, it delivers the changes of those that it has listed. It lists more only when it has delivered all
// changes, so the rows and the changes always add up to the current state.
bool WatchedNamespace::Step(Watcher& watcher, const StateMachine& machine, WatchRound& round) {
  const std::int64_t last = watcher.list_from ? head_ : next_ - 1;
  if (watcher.next <= last) {
    SOMETIMES(true, "watch.caught_up_from_behind");
    const auto interest = [&watcher](std::string_view key) {
      const bool is_listed = !watcher.list_from || key < *watcher.list_from;
      return is_listed && watcher.spec.keys().Contains(key) ? InterestOf(watcher)
                                                            : history::Interest::kNone;
    };
    --round.pages_left;
    const auto page = Read(machine, {watcher.next, last, round.page, interest});
    if (!page.ok()) return false;
    for (const history::SharedChange& change : page->changes) {
      if (Concerns(watcher, *change)) watcher.gathered.push_back(change);
    }
    Deliver(watcher, page->next, round);
  }
  return !watcher.list_from || watcher.next <= head_ || ListRows(watcher, machine, round);
}

bool WatchedNamespace::ListRows(Watcher& watcher, const StateMachine& machine, WatchRound& round) {
  round.pages_left -= std::min<std::size_t>(round.pages_left, 1);
  const std::string from = watcher.list_from.value_or("");
  auto page = history::ReadRows(machine.stored(), {from, watcher.spec.end}, date_ms_, round.page);
  if (!page.ok()) return false;
  WatchMessage rows = Message(MessageKind::kRows, &watcher);
  rows.changes = std::move(page->rows);
  if (!rows.changes.empty()) Emit(*watcher.stream, std::move(rows), round);
  watcher.list_from = std::move(page->next);
  if (watcher.list_from) return true;
  WatchMessage synced = Message(MessageKind::kSynced, &watcher);
  if (has_history_) synced.revision = head_;
  Emit(*watcher.stream, std::move(synced), round);
  return true;
}

}  // namespace quorate::service
