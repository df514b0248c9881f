#include "sim/check/watches.h"

#include <algorithm>
#include <array>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {
namespace {

using WatchKind = service::WatchMessage::Kind;
using service::WatchEnd;

void ExpectOfWatch(const WatchCheck::Context& context, Check check, bool holds,
                   absl::FunctionRef<std::string()> what) {
  if (context.model == nullptr) return;
  context.verdicts.Expect(check, holds, [&] { return absl::StrCat(context.who, ": ", what()); });
}

bool IsWanted(const service::AddWatch& spec, const history::Change& change) {
  return IsInRange(spec.keys(), change.row.key) &&
         !(change.is_delete ? spec.skips_deletes : spec.skips_puts);
}

// nullopt: the history has a gap there, or has not come so far.
std::optional<std::vector<history::Change>> ChangesBetween(const HistoryModel* model,
                                                           const service::AddWatch& spec,
                                                           std::int64_t first, std::int64_t last) {
  std::vector<history::Change> changes;
  for (std::int64_t revision = first; model != nullptr && revision <= last; ++revision) {
    const auto found = model->revisions().find(revision);
    if (found == model->revisions().end()) return std::nullopt;
    for (const history::Change& change : found->second.changes) {
      if (!IsWanted(spec, change)) continue;
      changes.push_back(change);
      if (!spec.with_previous) changes.back().previous.reset();
    }
  }
  return changes;
}

// In the model's form: it has the changes of a plain write in key order, and no previous row that was not requested.
std::vector<history::Change> ChangesIn(const service::WatchMessage& message,
                                       const service::AddWatch& spec, const HistoryModel* model) {
  std::vector<history::Change> changes;
  for (const history::SharedChange& change : message.changes) {
    changes.push_back(*change);
    if (!spec.with_previous) changes.back().previous.reset();
  }
  for (auto first = changes.begin(); model != nullptr && first != changes.end();) {
    const std::int64_t revision = first->position;
    const auto end = std::find_if(first, changes.end(),
                                  [revision](const auto& one) { return one.position != revision; });
    const auto found = model->revisions().find(revision);
    if (found != model->revisions().end() && !found->second.is_ordered)
      std::sort(first, end, [](const auto& a, const auto& b) { return a.row.key < b.row.key; });
    first = end;
  }
  return changes;
}

std::string RenderChange(const history::Change& change) {
  const history::KeyValue& row = change.row;
  return absl::StrCat(" [", change.position, change.is_delete ? " delete " : " put ",
                      RenderBytes(row.key), " created=", row.created, " writes=", row.writes,
                      change.previous ? " with previous]" : "]");
}

std::string RenderChanges(const std::optional<std::vector<history::Change>>& changes) {
  if (!changes) return " a gap";
  std::string text;
  for (const history::Change& change : *changes) text += RenderChange(change);
  return text.empty() ? " nothing" : text;
}

bool HasFullView(const service::AddWatch& spec) { return !spec.skips_puts && !spec.skips_deletes; }

}  // namespace

// ---- commands ------------------------------------------------------------------------------------------

void WatchCheck::OnSubmitted(const service::WatchCommand& command, std::int64_t acknowledged) {
  if (const auto* const add = std::get_if<service::AddWatch>(&command)) {
    requested_.push_back({*add, acknowledged});
  } else if (const auto* const cancel = std::get_if<service::CancelWatch>(&command)) {
    cancelled_.insert(cancel->id);
  } else {
    awaits_progress_ = true;
  }
}

std::vector<service::AddWatch> WatchCheck::Reconnect() {
  for (auto& one : std::exchange(watches_, {})) {
    Watch& watch = requested_.emplace_back(std::move(one.second));
    service::AddWatch& spec = watch.spec;
    spec.from_revision = spec.resets ? 0 : watch.next;
    spec.resume_token = watch.token;
    spec.starts_with_rows = spec.resets && watch.token.empty();
  }
  cancelled_.clear();
  awaits_progress_ = false;
  std::vector<service::AddWatch> commands;
  for (Watch& watch : requested_) {
    watch.spec.id = 0;
    watch.acknowledged = 0;
    commands.push_back(watch.spec);
  }
  return commands;
}

// ---- messages ------------------------------------------------------------------------------------------

void WatchCheck::OnMessage(const Context& context, const service::WatchMessage& message) {
  if (message.kind == WatchKind::kCreated || message.kind == WatchKind::kRefused)
    return OnAnswer(context, message);
  if (message.watch == service::kWholeStream && message.kind == WatchKind::kEnded) return;
  if (message.watch == service::kWholeStream && message.kind == WatchKind::kProgress) {
    awaits_progress_ = false;
    for (auto& one : watches_) OnProgress(context, one.second, message);
    return;
  }
  const auto found = watches_.find(message.watch);
  ExpectOfWatch(context, Check::kWatchPosition, found != watches_.end(),
                [&] { return Render(message) + " is for no watch"; });
  if (found == watches_.end()) return;
  Watch& watch = found->second;
  // A client that resumes with one token cannot both get these changes and be spared them.
  if (message.kind == WatchKind::kChanges && !message.resume_token.empty()) {
    ExpectOfWatch(context, Check::kWatchPosition, message.resume_token != watch.token,
                  [&] { return Render(message) + " repeats the previous resume token"; });
  }
  if (!message.resume_token.empty()) watch.token = message.resume_token;
  if (message.kind == WatchKind::kProgress) return OnProgress(context, watch, message);
  if (message.kind == WatchKind::kSynced) return OnSynced(context, watch, message);
  if (message.kind == WatchKind::kEnded) {
    OnEnded(context, watch, message);
    watches_.erase(found);
  } else if (message.kind == WatchKind::kReset) {
    ExpectOfWatch(context, Check::kWatchPosition, watch.spec.resets,
                  [&] { return Render(watch.spec) + " is reset"; });
    watch = {
        .spec = watch.spec, .era = message.standing.era, .is_listing = true, .view = KeyValues()};
  } else {
    OnChanges(context, watch, message);
  }
}

void WatchCheck::OnAnswer(const Context& context, const service::WatchMessage& message) {
  const bool is_expected = !requested_.empty() && !watches_.contains(message.watch);
  ExpectOfWatch(context, Check::kWatchPosition, is_expected,
                [&] { return Render(message) + " answers no request, or reuses an ID"; });
  if (!is_expected) return;
  Watch watch = std::move(requested_.front());
  requested_.pop_front();
  const service::AddWatch& spec = watch.spec;
  if (message.kind == WatchKind::kRefused) return CheckRefusal(context, spec, message);
  const bool has_history = message.revision != 0;
  ExpectOfWatch(context, Check::kWatchPosition,
                has_history ? message.revision >= watch.acknowledged : spec.resets, [&] {
                  return absl::StrCat(Render(spec), " -> ", Render(message),
                                      ", after the node had acknowledged ", watch.acknowledged);
                });
  if (spec.resume_token.empty()) {
    watch.era = message.standing.era;
    watch.next = spec.from_revision != 0 ? spec.from_revision : message.revision + 1;
    if (!has_history) watch.next = 0;
    watch.needs_reset = spec.starts_with_rows || (!has_history && spec.from_revision != 0);
  }
  if (!message.resume_token.empty()) watch.token = message.resume_token;
  watches_.emplace(message.watch, std::move(watch));
}

void WatchCheck::CheckRefusal(const Context& context, const service::AddWatch& spec,
                              const service::WatchMessage& message) const {
  const bool has_no_keys =
      !spec.end.empty() && spec.end != history::kNoUpperBound && spec.end <= spec.key;
  const bool is_justified =
      (message.why == WatchEnd::kNoHistory && !spec.resets && message.revision == 0) ||
      (message.why == WatchEnd::kEmptyRange && has_no_keys) ||
      (message.why == WatchEnd::kDuplicateId && spec.id != 0 && watches_.contains(spec.id)) ||
      (message.why == WatchEnd::kTooMany && watches_.size() >= max_watches_);
  ExpectOfWatch(context, Check::kWatchPosition, is_justified,
                [&] { return absl::StrCat(Render(spec), " -> ", Render(message)); });
}

void WatchCheck::OnEnded(const Context& context, const Watch& watch,
                         const service::WatchMessage& message) {
  bool is_justified = message.why == WatchEnd::kCancelled && cancelled_.contains(message.watch);
  if (!watch.spec.resets && message.why == WatchEnd::kNoHistory)
    is_justified = message.standing.mode == Mode::kEventual;
  if (!watch.spec.resets && message.why == WatchEnd::kCompacted && context.model != nullptr)
    is_justified = (watch.next < message.floor || watch.era != message.standing.era) &&
                   message.floor <= context.model->now().floor;
  ExpectOfWatch(context, Check::kWatchPosition, is_justified, [&] {
    return absl::StrCat(Render(watch.spec), " at revision ", watch.next, " -> ", Render(message));
  });
}

void WatchCheck::OnChanges(const Context& context, Watch& watch,
                           const service::WatchMessage& message) {
  const bool are_rows = message.kind == WatchKind::kRows;
  const auto is_wanted = [&](const history::SharedChange& change) {
    return are_rows ? IsInRange(watch.spec.keys(), change->row.key) : IsWanted(watch.spec, *change);
  };
  const bool has_same_source =
      watch.era == message.standing.era &&
      (watch.is_listing || (!are_rows && (watch.next != 0) == (message.revision != 0)));
  const bool is_expected = has_same_source && !watch.needs_reset && !message.changes.empty() &&
                           std::ranges::all_of(message.changes, is_wanted);
  ExpectOfWatch(context, Check::kWatchEvents, is_expected, [&] {
    return absl::StrCat(Render(watch.spec), " of era ", watch.era, " gets ", Render(message));
  });
  if (!is_expected) return;
  for (const history::SharedChange& change : message.changes) {
    if (watch.view) watch.view->erase(change->row.key);
    if (watch.view && !change->is_delete) watch.view->emplace(change->row.key, change->row);
  }
  if (watch.next == 0) return;
  const std::int64_t last = message.changes.back()->position;
  const auto expected = ChangesBetween(context.model, watch.spec, watch.next, last);
  ExpectOfWatch(context, Check::kWatchEvents,
                expected == ChangesIn(message, watch.spec, context.model), [&] {
                  return absl::StrCat(Render(watch.spec), " at revision ", watch.next, " gets ",
                                      Render(message), "; expected", RenderChanges(expected));
                });
  watch.next = last + 1;
}

void WatchCheck::OnProgress(const Context& context, Watch& watch,
                            const service::WatchMessage& message) {
  const bool is_in_place =
      !watch.needs_reset && !watch.is_listing && watch.era == message.standing.era &&
      (watch.next != 0) == (message.revision != 0) && message.revision + 1 >= watch.next;
  ExpectOfWatch(context, Check::kWatchPosition, is_in_place, [&] {
    return absl::StrCat(Render(watch.spec), " at revision ", watch.next, " gets ", Render(message));
  });
  if (!is_in_place || watch.next == 0) return;
  const auto missed = ChangesBetween(context.model, watch.spec, watch.next, message.revision);
  ExpectOfWatch(context, Check::kWatchPosition, missed && missed->empty(), [&] {
    return absl::StrCat(Render(watch.spec), " gets ", Render(message), ", which overtakes",
                        RenderChanges(missed));
  });
  // A resetting watch resumes at its last token, and progress of the whole stream carries none.
  if (!watch.spec.resets || !message.resume_token.empty()) watch.next = message.revision + 1;
}

void WatchCheck::OnSynced(const Context& context, Watch& watch,
                          const service::WatchMessage& message) {
  ExpectOfWatch(context, Check::kWatchPosition, std::exchange(watch.is_listing, false),
                [&] { return Render(message) + " follows no reset"; });
  if (message.revision == 0) return;
  watch.next = message.revision + 1;
  if (context.model == nullptr || !HasFullView(watch.spec)) return;
  std::optional<KeyValues> expected;
  const auto found = context.model->revisions().find(message.revision);
  if (found != context.model->revisions().end()) {
    expected = *found->second.rows;
    std::erase_if(*expected, [&](auto& row) { return !IsInRange(watch.spec.keys(), row.first); });
  }
  ExpectOfWatch(context, Check::kWatchEvents, expected && watch.view == expected, [&] {
    return absl::StrCat(Render(watch.spec), " has not listed the rows of revision ",
                        message.revision);
  });
}

// ---- drained streams -----------------------------------------------------------------------------------

void WatchCheck::OnDrainedWithoutLeader(const Context& context, Duration lasts,
                                        const Options& options) {
  const Duration bound = options.election_timeout_max * 2 + options.election_timeout_min;
  context.verdicts.Expect(Check::kLeaderlessWatchEnds, lasts <= bound, [&] {
    return absl::StrCat(context.who, ": the stream is still open after ", lasts.ns,
                        " ns without a leader");
  });
}

void WatchCheck::OnDrained(const Context& context, const WatchedState& state) const {
  bool has_future_watch = false;
  for (const auto& one : watches_) {
    const Watch& watch = one.second;
    const auto missed = ChangesBetween(watch.next == 0 ? nullptr : context.model, watch.spec,
                                       watch.next, state.revision);
    const bool is_level = !watch.needs_reset && !watch.is_listing && watch.era == state.era &&
                          (watch.next != 0) == (state.revision != 0) && missed && missed->empty();
    ExpectOfWatch(context, Check::kWatchLevel, is_level, [&] {
      return absl::StrCat(Render(watch.spec), " stays at revision ", watch.next, " of era ",
                          watch.era, ", but its node is at ", state.revision, " of era ", state.era,
                          "; it lacks", RenderChanges(missed));
    });
    const bool is_ahead = watch.next > state.revision + 1;
    has_future_watch |= is_ahead;
    if (is_level && !is_ahead) CheckView(context, watch, state);
  }
  if (!state.is_current) return;
  ExpectOfWatch(context, Check::kWatchLevel, requested_.empty(),
                [&] { return Render(requested_.front().spec) + " is never answered"; });
  ExpectOfWatch(context, Check::kWatchLevel, !awaits_progress_ || has_future_watch,
                [] { return std::string("a progress request is never answered"); });
}

// An expired row may be missing, but none may outlast its removal, or stay long after reads have hidden it.
void WatchCheck::CheckView(const Context& context, const Watch& watch, const WatchedState& state) {
  if (!watch.view || !HasFullView(watch.spec)) return;
  std::optional<std::string> differs;
  for (const auto& [key, row] : *watch.view) {
    const auto stored = state.rows.find(key);
    if (stored == state.rows.end() ||
        stored->second != ModelRow{row.value, row.version, row.expiry_ms} ||
        (row.expiry_ms != 0 && row.expiry_ms <= state.overdue_ms))
      differs = key;
  }
  for (const auto& [key, row] : state.rows) {
    const bool has_expired = row.expiry_ms != 0 && row.expiry_ms <= state.date_ms;
    if (!has_expired && IsInRange(watch.spec.keys(), key) && !watch.view->contains(key))
      differs = key;
  }
  ExpectOfWatch(context, Check::kWatchLevel, !differs, [&] {
    const auto show = [&](const auto& rows) {
      const auto row = rows.find(*differs);
      return row == rows.end() ? ShowRow(*differs, ModelRow{}) : ShowRow(*differs, row->second);
    };
    return absl::StrCat(Render(watch.spec), " has ", show(*watch.view), "; its node has ",
                        show(state.rows), " at time ", state.date_ms);
  });
}

std::string Render(const service::AddWatch& spec) {
  std::string text =
      absl::StrCat(spec.resets ? "resetting" : "strict", " watch of ", RenderBytes(spec.key));
  if (!spec.end.empty()) absl::StrAppend(&text, " to ", RenderBytes(spec.end));
  if (spec.from_revision != 0) absl::StrAppend(&text, " from ", spec.from_revision);
  return spec.resume_token.empty() ? text : text + " with a token";
}

std::string Render(const service::WatchMessage& message) {
  constexpr std::array kKinds = {"created", "refused", "changes", "progress",
                                 "reset",   "rows",    "synced",  "ended"};
  constexpr std::array kReasons = {"cancelled",    "compacted",  "no_history",   "empty_range",
                                   "duplicate_id", "too_many",   "no_namespace", "no_leader",
                                   "restoring",    "unavailable"};
  static_assert(kKinds.size() == static_cast<std::size_t>(WatchKind::kEnded) + 1);
  static_assert(kReasons.size() == static_cast<std::size_t>(service::WatchEnd::kUnavailable) + 1);
  std::string text =
      absl::StrCat(kKinds.at(static_cast<std::size_t>(message.kind)), " watch=", message.watch,
                   " revision=", message.revision, " era=", message.standing.era);
  if (message.kind == WatchKind::kEnded || message.kind == WatchKind::kRefused)
    absl::StrAppend(&text, " ", kReasons.at(static_cast<std::size_t>(message.why)));
  if (message.floor != 0) absl::StrAppend(&text, " floor=", message.floor);
  for (const history::SharedChange& change : message.changes) text += RenderChange(*change);
  return text;
}

}  // namespace quorate::sim
