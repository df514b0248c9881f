#include "storage/recovery/salvage_log.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "engine/kv/envelope.h"
#include "storage/keys.h"
#include "storage/log/log_outline.h"
#include "storage/rows.h"

namespace quorate {
namespace {

// One line for each run of consecutive numbers.
void ListLostEntries(const std::set<std::uint64_t>& numbers, const std::string& log,
                     std::vector<std::string>& losses) {
  for (auto at = numbers.begin(); at != numbers.end();) {
    const std::uint64_t first = *at;
    std::uint64_t last = first;
    while (++at != numbers.end() && *at == last + 1) ++last;
    losses.push_back(first == last ? absl::StrCat("entry ", first, " of ", log)
                                   : absl::StrCat("entries ", first, " to ", last, " of ", log));
  }
}

}  // namespace

LogSalvage::LogSalvage(Kv& log, const Identity& identity, const RecoveredGroup& group)
    : log_(log), seed_(SeedOf(identity)), group_(group) {}

std::optional<std::string> LogSalvage::ReadRow(const std::string& key) const {
  const std::optional<std::string> row = log_.Get(key).value_or(std::nullopt);
  const std::optional<std::string_view> content = row ? Unseal(key, *row, seed_) : std::nullopt;
  return content ? std::optional<std::string>(*content) : std::nullopt;
}

absl::Status LogSalvage::WriteRow(const std::string& key, std::string content) {
  return log_.Write({KvPut{key, Seal(key, std::move(content), seed_)}});
}

Term LogSalvage::TermAt(Index index) const { return LogOutline{group_.terms, {}}.TermAt(index); }

std::optional<Entry> LogSalvage::ReadEntry(Index index) const {
  const auto content = ReadRow(EntryKey(group_.group, group_.start.generation, index));
  std::optional<EntryRow> row = content ? DecodeEntryRow(*content) : std::nullopt;
  if (!row || row->entry.term != TermAt(index)) return std::nullopt;
  return std::move(row->entry);
}

std::optional<OriginEntry> LogSalvage::ReadEntry(const RecoveredOrigin& origin,
                                                 OriginSeq seq) const {
  const auto content = ReadRow(OriginEntryKey(group_.group, origin.era, origin.origin, seq));
  std::optional<OriginEntryRow> row = content ? DecodeOriginEntry(*content) : std::nullopt;
  if (!row) return std::nullopt;
  return std::move(row->entry);
}

LogSurvey LogSalvage::Survey() const {
  LogSurvey survey{.last = group_.start.entry};
  bool has_hole = false;
  for (Index at = Next(survey.last.index); at <= group_.last; at = Next(at)) {
    const std::optional<Entry> entry = ReadEntry(at);
    survey.last = {at, TermAt(at)};
    has_hole = has_hole || !entry;
    const bool may_be_switch =
        entry ? entry->kind == EntryKind::kSwitchMode || entry->kind == EntryKind::kSwitchStep
              : at <= group_.acted;
    survey.may_switch_mode = survey.may_switch_mode || may_be_switch;
  }
  for (const RecoveredOrigin& origin : group_.origins) {
    has_hole = has_hole || origin.dropped.seq > OriginSeq();
    for (OriginSeq at = Next(origin.dropped.seq); at <= origin.last.seq && !has_hole; at = Next(at))
      has_hole = !ReadEntry(origin, at);
  }
  // The origin logs of an era are deleted when it ends.
  survey.is_complete = group_.start.entry.index == Index() && !has_hole && !survey.may_switch_mode;
  return survey;
}

absl::Status LogSalvage::FillHoles(const SalvagedState& state, std::vector<std::string>& losses) {
  absl::Status status = FillRaftLog(state, losses);
  for (const RecoveredOrigin& origin : group_.origins) {
    OriginSeq in_state = origin.era < state.mode.era ? origin.last.seq : OriginSeq();
    if (origin.era == state.mode.era) in_state = state.merged.Of(origin.origin);
    if (status.ok()) status = FillOriginLog(origin, in_state, losses);
  }
  return status;
}

absl::Status LogSalvage::FillRaftLog(const SalvagedState& state, std::vector<std::string>& losses) {
  std::set<std::uint64_t> lost;
  std::set<std::pair<SessionId, SessionSeq>> detached;
  for (Index at = Next(group_.start.entry.index); at <= group_.last; at = Next(at)) {
    const std::optional<Entry> entry = ReadEntry(at);
    Entry replacement{TermAt(at), EntryKind::kBarrier, Payload()};
    if (!entry) {
      if (at > state.applied) lost.insert(at.value());
    } else {
      Envelope command;
      if (at <= state.applied || !IsCommand(entry->kind) || !DecodeEnvelope(*entry, command))
        continue;
      // The ID of a session is the index of the entry that opened it.
      const bool was_in_state =
          IsNamed(command.session) || command.session.value() <= state.applied.value();
      const bool is_orphan = was_in_state
                                 ? state.has_lost_sessions && command.session != SessionId()
                                 : lost.contains(command.session.value());
      if (!is_orphan) continue;
      if (detached.emplace(command.session, command.seq).second) {
        replacement.kind = entry->kind;
        replacement.payload = Payload(EncodeEnvelope(
            {}, {}, command.command, static_cast<std::uint32_t>(command.era), {}, command.sizes));
      }
    }
    absl::Status written = WriteRow(EntryKey(group_.group, group_.start.generation, at),
                                    EncodeEntryRow(0, replacement));
    if (!written.ok()) return written;
  }
  ListLostEntries(lost, "the Raft log", losses);
  if (!lost.empty() && Index(*lost.begin()) <= group_.acted)
    losses.emplace_back("if a lost entry was part of a mode switch, all writes after that switch");
  return absl::OkStatus();
}

// From the first hole on, every entry gets a new chain digest.
absl::Status LogSalvage::FillOriginLog(const RecoveredOrigin& origin, OriginSeq in_state,
                                       std::vector<std::string>& losses) {
  std::set<std::uint64_t> lost;
  bool has_hole = false;
  for (OriginPlace at = origin.dropped; at.seq < origin.last.seq;) {
    at.seq = Next(at.seq);
    const std::optional<OriginEntry> found = ReadEntry(origin, at.seq);
    if (!found && at.seq > in_state) lost.insert(at.seq.value());
    has_hole = has_hole || !found;
    // The last stamp is kept, because the node's next write must have a later one.
    const Stamp filler = at.seq == origin.last.seq ? origin.last.stamp : Next(at.stamp);
    const OriginEntry entry = found.value_or(OriginEntry{filler, Payload()});
    at.stamp = entry.stamp;
    at.chain = ChainOf(at.chain, at.seq, entry);
    if (!has_hole) continue;
    absl::Status written = WriteRow(OriginEntryKey(group_.group, origin.era, origin.origin, at.seq),
                                    EncodeOriginEntry({at.chain, entry}));
    if (!written.ok()) return written;
  }
  ListLostEntries(lost, absl::StrCat("origin ", origin.origin.value(), " in era ", origin.era),
                  losses);
  return absl::OkStatus();
}

}  // namespace quorate
