#include "sim/check/late_writes.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/late/entry.h"
#include "sim/check/eras_show.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

constexpr OriginSeq kWholeLog(~std::uint64_t{0});

std::string NameOfLate(EraId era, OriginAt dot) {
  return absl::StrCat(Show(dot), " of era ", era.era, " of g", era.group.value());
}

bool IsRestoredLog(const FallbackCheck& fallback, EraId era, WriterId origin) {
  return std::ranges::any_of(fallback.logs(), [&](const FallbackCheck::Log& log) {
    return log.era == era && log.origin == origin && !log.forgotten.empty();
  });
}

bool WritesAny(const FallbackCheck::Logged& logged, const LateWriteCheck::Keys& keys) {
  return std::ranges::any_of(logged.writes,
                             [&](const auto& one) { return !keys || keys->contains(one.first); });
}

std::string RenderLate(const LateModel::Summary& summary) {
  std::string text =
      absl::StrCat(summary.applied, " applied, ", summary.listed, " listed, fallback ",
                   summary.policy.is_allowed ? "allowed" : "denied");
  for (const auto& [era, node] : summary.debts)
    absl::StrAppend(&text, ", n", node.value(), " owes era ", era);
  return text;
}

}  // namespace

const LateWriteCheck::Group* LateWriteCheck::Find(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() || found->second.is_dropped ? nullptr : &found->second;
}

// ---- the log -------------------------------------------------------------------------------------------

void LateWriteCheck::OnCommitted(GroupId group, const ReferenceModel& model) {
  const std::vector<LateModel::Event>& events = model.late().events();
  if (events.empty() && !restored_groups_.contains(group)) return;
  Group& known = groups_[group];
  known.model = &model;
  while (known.events < events.size()) CheckEvent(group, events[known.events++]);
}

void LateWriteCheck::OnRestored(NodeId node, GroupId group,
                                const std::vector<RecoveredOrigin>& logs,
                                const ReferenceModel* model) {
  restored_.insert(node);
  for (auto& [key, upto] : trimmed_) {
    const EraId era = std::get<EraId>(key);
    if (std::get<NodeId>(key) != node || era.group != group) continue;
    const auto copy =
        std::ranges::find_if(logs, [&, origin = std::get<WriterId>(key)](const auto& log) {
          return log.era == era.era && log.origin == origin;
        });
    upto = std::min(upto, copy == logs.end() ? OriginSeq() : copy->dropped.seq);
  }
  restored_groups_.insert(group);
  for (const RecoveredOrigin& log : logs) deleted_.erase({{group, log.era}, log.origin});
  fallback_.OnRestored(node, group, logs);
  if (model == nullptr) return;
  OnCommitted(group, *model);
  for (auto& [index, settlement] : groups_.at(group).settlements) {
    if (settlement.node != node || settlement.covers) continue;
    settlement.covers.emplace();
    for (const OwedEntry& owed : AcknowledgedIn({group, settlement.era})) {
      if (Contains(owed.holders, node))
        settlement.covers->emplace(settlement.era, owed.dot.origin, owed.entry.stamp);
    }
  }
}

void LateWriteCheck::NoteSettlements(const AppendEntries& append) {
  const auto group = groups_.find(append.group);
  Index index = Before(append.first);
  for (const Entry& entry : append.entries) {
    index = Next(index);
    if (entry.kind != EntryKind::kLate || group == groups_.end()) continue;
    const std::optional<LateEntry> late = DecodeLateEntry(entry.payload.bytes());
    const auto* const settle = late ? std::get_if<SettleDebt>(&*late) : nullptr;
    if (settle != nullptr && group->second.settlements[index].term < entry.term)
      group->second.settlements[index] = {entry.term, settle->node, settle->era};
  }
}

void LateWriteCheck::CheckEvent(GroupId id, const LateModel::Event& event) {
  using enum LateModel::Event::Kind;
  Group& group = groups_.at(id);
  const EraId era{id, event.era};
  if (event.kind == kAllowed) eras_.history.OnFallbackAllowed(era);
  if (group.is_dropped) return;
  if (event.kind == kSettled) {
    const Settlement& settlement = group.settlements[event.index];
    CheckReleased(event.node, era, std::nullopt, event.index, "is freed of its debt",
                  settlement.node == event.node ? settlement.covers : std::nullopt);
  }
  if (event.kind == kSkipped) CheckGap(id, event);
  if (event.kind != kDecided) return;
  const auto expect = [&](bool holds, const char* what) {
    verdicts_.Expect(Check::kLateDecidedOnce, holds, [&] {
      return absl::StrCat("index ", event.index.value(), " submits ", NameOfLate(era, event.dot),
                          what);
    });
  };
  expect(WasCreated(era, event.dot, event.entry), ", which its origin has not written durably");
  const bool is_new =
      group.decided.try_emplace({event.era, event.dot.origin, event.entry.stamp}, event.index)
          .second;
  if (!damaged_.empty() || IsRestoredLog(fallback_, era, event.dot.origin)) return;
  // Each restored node that holds it submits it under a cursor of its own.
  if (!is_new && event.node != NodeId() && restored_.contains(event.node)) return;
  const Index before(event.index.value() - 1);
  expect(
      is_new && event.dot.seq > group.model->late().CursorAt(event.era, event.dot.origin, before),
      ", which is decided or in the cut");
}

bool LateWriteCheck::WasCreated(EraId era, OriginAt dot, const OriginEntry& entry) const {
  for (const FallbackCheck::Log& log : fallback_.logs()) {
    if (log.era != era || log.origin != dot.origin) continue;
    if (std::ranges::count(log.forgotten, entry, &FallbackCheck::Logged::entry) > 0) return true;
    if (dot.seq.value() > log.entries.size()) continue;
    const FallbackCheck::Logged& logged = log.entries[dot.seq.value() - 1];
    return logged.entry == entry && logged.unsynced == PersistSeq();
  }
  return eras_.history.WasCreated(era, dot, entry);
}

void LateWriteCheck::CheckGap(GroupId id, const LateModel::Event& event) {
  const EraId era{id, event.era};
  for (const OwedEntry& owed : AcknowledgedIn(era)) {
    if (VerdictOf(era, owed)) continue;
    const bool is_skipped = owed.dot.origin == event.dot.origin && owed.dot.seq <= event.dot.seq;
    if (!is_skipped) continue;
    const auto is_excused = [this](NodeId node) { return IsGone(node) || damaged_.contains(node); };
    // Otherwise it stays owed, and a holder has to submit it.
    if (std::ranges::all_of(owed.holders, is_excused))
      groups_.at(id).decided[{event.era, owed.dot.origin, owed.entry.stamp}] = Index();
  }
}

// ---- what is owed --------------------------------------------------------------------------------------

std::vector<OwedEntry> LateWriteCheck::AcknowledgedIn(EraId era) const {
  std::vector<OwedEntry> entries = eras_.holders.OutsideCut(era);
  for (const FallbackCheck::Log& log : fallback_.logs()) {
    for (std::size_t i = 0; log.era == era && i < log.entries.size(); ++i) {
      if (log.entries[i].acknowledged_at != 0 && !log.entries[i].compacted_into)
        entries.push_back(
            {{log.origin, OriginSeq(i + 1)}, log.entries[i].entry, log.node, {log.node}});
    }
  }
  return entries;
}

std::optional<Index> LateWriteCheck::VerdictOf(EraId era, const OwedEntry& entry) const {
  const Group& group = groups_.at(era.group);
  const auto found = group.decided.find({era.era, entry.dot.origin, entry.entry.stamp});
  return found == group.decided.end() ? std::nullopt : std::optional(found->second);
}

void LateWriteCheck::CheckReleased(NodeId node, EraId era, std::optional<OriginAt> last, Index upto,
                                   const char* how,
                                   const std::optional<std::set<EntryName>>& only) {
  const Group* const group = Find(era.group);
  if (group == nullptr || IsGone(node)) return;
  // A write that only a fragile node holds may be lost, and is once the namespace keeps no cut of its era.
  const bool is_forgotten = restored_.contains(node) && !group->model->late().Remembers(era.era);
  for (const OwedEntry& owed : AcknowledgedIn(era)) {
    if (!Contains(owed.holders, node) || (last && !VectorOf(*last).Holds(owed.dot))) continue;
    if (only && !only->contains({era.era, owed.dot.origin, owed.entry.stamp})) continue;
    // The node may have lost its state since it trimmed the entry.
    const auto trimmed = trimmed_.find({node, era, owed.dot.origin});
    if (last && last->seq == kWholeLog && trimmed != trimmed_.end() &&
        owed.dot.seq <= trimmed->second)
      continue;
    const std::optional<Index> verdict = VerdictOf(era, owed);
    if (last && (!verdict || *verdict > upto) &&
        fallback_.OnCompacted(node, era, owed.dot, *last, *group->model))
      continue;
    if (is_forgotten) continue;
    const bool may_be_unreadable = damaged_.contains(node) && owed.holders.size() > 1;
    verdicts_.Expect(Check::kLateIsKept, verdict ? *verdict <= upto : may_be_unreadable, [&] {
      return absl::StrCat("n", node.value(), " ", how, ", but the acknowledged ",
                          NameOfLate(era, owed.dot),
                          verdict ? " has no verdict in its flushed state" : " is not decided");
    });
  }
}

void LateWriteCheck::OnRecord(NodeId node, PersistSeq seq, const LogRecord& record,
                              absl::FunctionRef<Index(GroupId)> flushed) {
  if (const auto* const append = std::get_if<AppendOrigin>(&record)) {
    if (eras_.history.HasFallback({append->group, append->era}))
      fallback_.OnAppend(node, seq, *append);
  } else if (const auto* const entries = std::get_if<AppendEntries>(&record)) {
    NoteSettlements(*entries);
  } else if (const auto* const trim = std::get_if<DropOriginPrefix>(&record)) {
    if (trim->skips) return;
    CheckReleased(node, {trim->group, trim->era}, OriginAt{trim->origin, trim->upto.seq},
                  flushed(trim->group), "trims its log");
    if (eras_.history.HasFallback({trim->group, trim->era}))
      trimmed_[{node, {trim->group, trim->era}, trim->origin}] = trim->upto.seq;
  } else if (const auto* const log = std::get_if<DeleteOrigin>(&record)) {
    CheckReleased(node, {log->group, log->era}, OriginAt{log->origin, kWholeLog},
                  flushed(log->group), "deletes its log");
    deleted_.emplace(EraId{log->group, log->era}, log->origin);
  } else if (const auto* const drop = std::get_if<DropEra>(&record)) {
    CheckReleased(node, {drop->group, drop->era}, std::nullopt, flushed(drop->group),
                  "drops its logs");
  } else if (const auto* const gone = std::get_if<DropGroup>(&record)) {
    groups_[gone->group].is_dropped = true;
  }
}

void LateWriteCheck::OnEnd() {
  for (const auto& [id, group] : groups_) {
    if (group.is_dropped) continue;
    const LateModel::Summary& now = group.model->late().now();
    for (std::uint32_t number = 0; number <= group.model->mode().era; ++number) {
      const EraId era{id, number};
      const auto will_drain = [&](NodeId node) {
        return now.debts.contains({number, node}) || now.Allows(number) ||
               restored_.contains(node);  // `Unsettled` waits for it
      };
      for (const OwedEntry& owed : AcknowledgedIn(era)) {
        verdicts_.Expect(
            Check::kLateIsKept,
            VerdictOf(era, owed) || IsGone(owed.creator) ||
                std::ranges::any_of(owed.holders, will_drain),
            [&] {
              return NameOfLate(era, owed.dot) +
                     " was acknowledged, but is neither decided nor owed by a node that holds it";
            });
      }
    }
  }
}

std::optional<std::string> LateWriteCheck::Unsettled(NodeId node, GroupId group) const {
  const Group* const known = Find(group);
  if (known == nullptr || IsGone(node)) return std::nullopt;
  const LateModel& model = known->model->late();
  for (const auto& [era, debtor] : model.now().debts) {
    if (debtor == node)
      return absl::StrCat("group ", group.value(), ": n", node.value(), " has not settled era ",
                          era);
  }
  for (std::uint32_t era = 0; restored_.contains(node) && era <= known->model->mode().era; ++era) {
    for (const OwedEntry& owed : AcknowledgedIn({group, era})) {
      if (Contains(owed.holders, node) && !VerdictOf({group, era}, owed) && model.Remembers(era) &&
          !damaged_.contains(node))
        return absl::StrCat("n", node.value(), " has not delivered ",
                            NameOfLate({group, era}, owed.dot));
    }
  }
  for (const FallbackCheck::Log& log : fallback_.logs()) {
    // A compaction deletes the logs of earlier boots whole.
    if (log.node == node && log.era.group == group && model.now().Allows(log.era.era) &&
        !deleted_.contains({log.era, log.origin}) &&
        (model.CursorAt(log.era.era, log.origin, known->model->applied()).value() <
             log.entries.size() ||
         (!log.entries.empty() && !damaged_.contains(node) &&
          !known->decided.contains({log.era.era, log.origin, log.entries.back().entry.stamp}))))
      return absl::StrCat("group ", group.value(), ": n", node.value(),
                          " has not drained its fallback writes");
  }
  return std::nullopt;
}

// ---- replicas and clients ------------------------------------------------------------------------------

void LateWriteCheck::OnState(NodeId node, GroupId group, Index applied, const LateState& state,
                             const std::optional<LateModel::List>& list) {
  const Group* const known = Find(group);
  if (known == nullptr || eras_.planted.MayBeAt(node, group)) return;
  const auto where = [&] {
    return absl::StrCat("n", node.value(), " g", group.value(), " at index ", applied.value(),
                        ": ");
  };
  const LateModel& model = known->model->late();
  if (list) {
    const LateModel::List due = model.ListAt(applied);
    verdicts_.Expect(Check::kLateVerdict, *list == due, [&] {
      const auto [has, wants] = std::ranges::mismatch(*list, due);
      const bool lacks = wants != due.end() && (has == list->end() || wants->first <= has->first);
      const auto& [name, write] = lacks ? *wants : *has;
      return absl::StrCat(where(), lacks ? "does not list" : "wrongly lists", " the write of ",
                          Show(write.value), " to ", RenderBytes(write.key), " by origin ",
                          name.first.origin, " in era ", name.first.era);
    });
  }
  const LateModel::Summary& due = model.At(applied);
  LateModel::Summary told{.policy = state.fallback,
                          .policy_era = due.policy_era,
                          .applied = state.applied,
                          .listed = state.listed};
  for (const LateEra& era : state.eras) {
    for (const NodeId debtor : era.debtors) told.debts.emplace(era.era, debtor);
  }
  verdicts_.Expect(Check::kLateVerdict, told == due, [&] {
    return absl::StrCat(where(), "has ", RenderLate(told), "; expected ", RenderLate(due));
  });
}

// A restore may have taken the only copy of a write outside the cut.
VersionVector LateWriteCheck::StillOwed(EraId era, const VersionVector& seen) const {
  VersionVector owed;
  for (const OwedEntry& entry : eras_.holders.OutsideCut(era)) {
    if (seen.Holds(entry.dot)) owed.Raise(entry.dot.origin, entry.dot.seq);
  }
  return owed;
}

void LateWriteCheck::CheckToken(const SubmittedRequest& submitted, const service::Result& result,
                                const Token& seen) {
  const Group* const group = Find(submitted.group);
  const Outcome& outcome = result.outcome;
  if (outcome.by_fallback && damaged_.contains(submitted.node)) return;
  Token shown;
  Decode(outcome.token.bytes(), shown);
  if (group == nullptr ||
      (!outcome.token.empty() && eras_.history.IsKnown({submitted.group, shown.era})))
    return;
  const LateModel& model = group->model->late();
  const auto expect = [&](bool holds, OriginAt dot) {
    verdicts_.Expect(Check::kLateIsSeen, holds, [&] {
      return absl::StrCat(Render(submitted), " -> ", Render(result), ": its client has seen ",
                          NameOfLate({submitted.group, seen.era}, dot),
                          ", which has no verdict there");
    });
  };
  if (submitted.at_least == seen && !outcome.by_fallback) CheckCompacted(submitted, result, seen);
  const VersionVector owed = eras_.history.IsTracked({submitted.group, seen.era}) &&
                                     eras_.history.HasRestore({submitted.group, seen.era})
                                 ? StillOwed({submitted.group, seen.era}, seen.seen)
                                 : seen.seen;
  // A node that has not noticed its restore can write in a closed era. No request waits for that, even if the era reopens.
  const bool was_closed = !model.At(submitted.committed).IsOpen(seen.era);
  for (const OriginAt& dot : owed.origins()) {
    const bool is_gone = std::ranges::any_of(fallback_.logs(), [&](const FallbackCheck::Log& log) {
      return log.origin == dot.origin && (IsGone(log.node) || !log.forgotten.empty() ||
                                          (was_closed && restored_.contains(log.node)));
    });
    const FallbackCheck::Logged* const logged = fallback_.Find({submitted.group, seen.era}, dot);
    // A compaction takes nothing of an entry without writes.
    const bool is_compacted =
        logged != nullptr &&
        (logged->compacted_into ||
         (logged->writes.empty() && deleted_.contains({{submitted.group, seen.era}, dot.origin})));
    if (dot.origin == WriterId() || is_gone || is_compacted ||
        eras_.history.SealedAt({submitted.group, seen.era}, outcome.serial).Holds(dot) ||
        !model.At(outcome.serial).IsOpen(seen.era))
      continue;
    expect(model.CursorAt(seen.era, dot.origin, outcome.serial) >= dot.seq ||
               (outcome.by_fallback && shown.era == seen.era &&
                std::ranges::any_of(shown.seen.origins(),
                                    [&](const OriginAt& last) {
                                      return last.origin.origin == dot.origin.origin && dot <= last;
                                    })),
           dot);
  }
}

bool LateWriteCheck::IsDecidedBy(EraId era, OriginAt dot, Index index) const {
  const FallbackCheck::Logged* const logged = fallback_.Find(era, dot);
  if (logged == nullptr) return true;
  const std::optional<Index> verdict = VerdictOf(era, {dot, logged->entry, {}, {}});
  return (verdict && *verdict <= index) ||
         (logged->compacted_into && IsDecidedBy(era, *logged->compacted_into, index));
}

// A cursor passes compacted entries long before their writes are decided.
void LateWriteCheck::CheckCompacted(const SubmittedRequest& submitted,
                                    const service::Result& result, const Token& seen) {
  const EraId era{submitted.group, seen.era};
  const Index serial = result.outcome.serial;
  if (HasDiskFault() || !groups_.at(era.group).model->late().At(serial).IsOpen(era.era)) return;
  for (const OriginAt& dot : seen.seen.origins()) {
    for (const FallbackCheck::Log& log : fallback_.logs()) {
      if (log.era != era || log.origin.origin != dot.origin.origin || IsGone(log.node)) continue;
      for (std::size_t i = 0; i < log.entries.size(); ++i) {
        const OriginAt at{log.origin, OriginSeq(i + 1)};
        if (at > dot || !log.entries[i].compacted_into) continue;
        verdicts_.Expect(Check::kLateIsSeen, IsDecidedBy(era, at, serial), [&] {
          return absl::StrCat(Render(submitted), " -> ", Render(result),
                              ": its client has seen the compacted ", NameOfLate(era, at),
                              ", whose writes have no verdict there");
        });
      }
    }
  }
}

void LateWriteCheck::CheckOwnWrites(const SubmittedRequest& submitted, const Keys& keys,
                                    const service::Result& result) {
  // A retry may get the result of an attempt at another node.
  if (submitted.request.required_mode || submitted.id) return;
  for (const FallbackCheck::Log& log : fallback_.logs()) {
    if (log.node != submitted.node || log.era.group != submitted.group) continue;
    const auto last = std::find_if(
        log.entries.rbegin(), log.entries.rend(), [&](const FallbackCheck::Logged& one) {
          return one.acknowledged_at != 0 && one.acknowledged_at < submitted.event &&
                 WritesAny(one, keys);
        });
    if (last == log.entries.rend()) continue;
    const OriginSeq seq(static_cast<std::uint64_t>(log.entries.rend() - last));
    CheckToken(submitted, result, {log.era.era, VectorOf({log.origin, seq})});
  }
}

// A transaction may name more keys than it writes, such as those whose TTL it could not set.
void LateWriteCheck::CheckEarlierWrite(const SubmittedRequest& submitted, const Keys& keys,
                                       const service::Result& result,
                                       std::pair<std::uint32_t, OriginAt> write) {
  const auto& [era, dot] = write;
  const FallbackCheck::Logged* const logged = fallback_.Find({submitted.group, era}, dot);
  if (logged == nullptr || WritesAny(*logged, keys))
    CheckToken(submitted, result, {era, VectorOf(dot)});
}

// A node knows the keys only of its fallback writes in the current era, and after a restart it must read them first.
void LateWriteCheck::CheckWait(const SubmittedRequest& submitted, const Keys& keys) {
  const Group* const group = Find(submitted.group);
  if (group == nullptr || !keys || submitted.request.required_mode || submitted.at_least ||
      restored_groups_.contains(submitted.group) || group->model->mode().era > 0)
    return;
  const bool has_reason = std::ranges::any_of(fallback_.logs(), [&](const FallbackCheck::Log& log) {
    return log.node == submitted.node && log.era.group == submitted.group &&
           (log.is_closed ||
            std::ranges::any_of(log.entries, [&](const FallbackCheck::Logged& one) {
              return WritesAny(one, keys);
            }));
  });
  verdicts_.Expect(Check::kHealingStopsNoRequest, has_reason, [&] {
    return Render(submitted) +
           " has waited for late writes, but fallback has written none of its keys";
  });
}

const ReferenceModel* LateWriteCheck::ModelOf(GroupId group) const {
  const Group* const known = Find(group);
  return known == nullptr ? nullptr : known->model;
}

}  // namespace quorate::sim
