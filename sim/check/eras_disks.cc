// Eventual eras: what each disk holds of each origin's log, and which entries there are at all.
#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "sim/check/eras.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {
namespace {

template <class In>
bool IsMajorityOfSome(std::span<const Configuration> known, const In& in) {
  return std::any_of(known.begin(), known.end(), [&](const Configuration& one) {
    const auto count = std::count_if(one.incoming.begin(), one.incoming.end(), in);
    return 2 * static_cast<std::size_t>(count) > one.incoming.size();
  });
}

}  // namespace

void Eras::OnBoot(NodeId id, const Recovered& recovered) {
  Node& node = nodes_[id];
  node.pending.clear();
  node.asked.clear();
  node.writing.clear();
  node.ends.clear();
  for (auto& each : groups_) {
    const EraId era = each.first;
    const auto found =
        std::find_if(recovered.groups.begin(), recovered.groups.end(),
                     [&](const RecoveredGroup& one) { return one.group == era.group; });
    if (found == recovered.groups.end()) continue;
    VersionVector held;
    VersionVector skipped;
    VersionVector starts;
    // FORK-2 and STEP-4 check that a sealed log is deleted only once the state holds it.
    if (node.durable.contains(era)) {
      held = each.second.coverage.sealed();
      held.Meet(node.durable.at(era));
    }
    for (const RecoveredOrigin& origin : found->origins) {
      if (origin.era != era.era) continue;
      held.Raise(origin.origin, origin.last.seq);
      node.ends[era][origin.origin] = origin.last.seq;
      starts.Raise(origin.origin, origin.dropped.seq);
      if (origin.skipped) skipped.Raise(origin.origin, origin.dropped.seq);
    }
    // What was written last may be lost, be it that entries were skipped, or that a state stands for them.
    std::erase_if(node.skipped[era], [&](const auto& one) {
      return skipped.Of(one.first) == OriginSeq() && starts.Of(one.first) != one.second.to;
    });
    for (auto& one : node.skipped[era]) one.second.lacked = skipped.Of(one.first) != OriginSeq();
    const VersionVector& promised = node.promised[era];
    verdicts_.Expect(Check::kVectorStays, held.Covers(promised), [&] {
      return absl::StrCat(Where(id, era), "recovers ", Render(held),
                          " after it had reported holding ", Render(promised));
    });
    verdicts_.Expect(Check::kRecovery, !node.booted || held == node.durable[era], [&] {
      return absl::StrCat(Where(id, era), "recovers ", Render(held), " where its disk holds ",
                          Render(node.durable[era]));
    });
  }
  node.written = node.durable;
  node.stalled.clear();
  node.booted = true;
}

void Eras::OnWrite(NodeId id, PersistSeq seq, const LogRecord& record) {
  const auto is_of_fallback = [this](const auto& one) {
    if constexpr (requires { one.era; }) return this->HasFallback({one.group, one.era});
    return false;
  };
  if (!with_fallback_.empty() && std::visit(is_of_fallback, record)) return;
  if (const auto* reset = std::get_if<ResetLog>(&record)) {
    OnLogStart(id, seq, reset->group, reset->start);
    if (reset->start.mode.mode != Mode::kEventual || reset->start.entry != EntryId{}) return;
    Group& group = groups_[{reset->group, reset->start.mode.era}];
    if (group.members.empty()) group.members.push_back(reset->start.configuration);
  } else if (const auto* append = std::get_if<AppendOrigin>(&record)) {
    OnAppend(id, seq, *append);
  } else if (const auto* start = std::get_if<DropPrefix>(&record)) {
    OnLogStart(id, seq, start->group, start->start);
  } else if (const auto* deletion = std::get_if<DeleteOrigin>(&record)) {
    OnDelete(id, *deletion);
  } else if (const auto* repair = std::get_if<RepairOrigin>(&record)) {
    OnRepair(id, *repair);
  } else if (const auto* prefix = std::get_if<DropOriginPrefix>(&record)) {
    OnDropPrefix(id, seq, *prefix);
  } else if (const auto* drop = std::get_if<DropGroup>(&record)) {
    for (auto& [era, group] : groups_) {
      if (era.group != drop->group) continue;
      group.dropped = true;
      nodes_[id].ends.erase(era);
      nodes_[id].pending.push_back({seq, era, {}, {}});
    }
  } else if (const auto* over = std::get_if<DropEra>(&record)) {
    const EraId era{over->group, over->era};
    const auto group = groups_.find(era);
    const bool ended = group == groups_.end() || group->second.dropped || group->second.ended;
    verdicts_.Expect(Check::kFate, ended, [&] {
      return Where(id, era) + "drops the logs of an era that has not ended";
    });
    nodes_[id].ends.erase(era);
    nodes_[id].pending.push_back({seq, era, {}, {}});
  }
}

// The state that a log starts from holds what was sealed by then.
void Eras::OnLogStart(NodeId id, PersistSeq seq, GroupId number, const LogStart& start) {
  Node& node = nodes_[id];
  for (const auto& [era, group] : groups_) {
    if (era.group != number || group.ended.value_or(kAllApplied) <= start.entry.index) continue;
    const VersionVector sealed = group.coverage.SealedAt(start.entry.index);
    for (const OriginAt& last : sealed.origins()) {
      if (node.written[era].Holds(last)) continue;
      node.written[era].Raise(last.origin, last.seq);
      node.pending.push_back({seq, era, last.origin, last.seq});
    }
  }
}

void Eras::OnDelete(NodeId id, const DeleteOrigin& deletion) {
  const EraId era{deletion.group, deletion.era};
  const OriginAt last{deletion.origin, std::exchange(nodes_[id].ends[era][deletion.origin], {})};
  const Group& group = groups_.at(era);
  verdicts_.Expect(
      Check::kOnlySealedLogGoes, group.dropped || group.coverage.sealed().Holds(last), [&] {
        return Where(id, era) + "deletes a log up to " + Show(last) + ", which is not sealed";
      });
}

void Eras::OnRepair(NodeId id, const RepairOrigin& repair) {
  const EraId era{repair.group, repair.era};
  Group& group = groups_[era];
  if (group.dropped) return;
  const OriginAt last{repair.origin, OriginSeq(repair.before.seq.value() + repair.entries.size())};
  const std::vector<Made>& log = group.logs[last.origin];
  std::uint64_t at = repair.before.seq.value();
  for (const OriginEntry& entry : repair.entries) {
    const bool is_same = at < log.size() && log[at].stamp == entry.stamp &&
                         log[at].payload.digest() == entry.payload.digest();
    ++at;
    verdicts_.Expect(Check::kRepairRestoresEntry, is_same, [&] {
      return absl::StrCat(Where(id, era), "repairs ", Show({repair.origin, OriginSeq(at)}),
                          " with a different entry");
    });
  }
}

void Eras::OnDropPrefix(NodeId id, PersistSeq seq, const DropOriginPrefix& prefix) {
  if (prefix.skips) return OnSkip(id, seq, prefix);
  const EraId era{prefix.group, prefix.era};
  const OriginAt last{prefix.origin, prefix.upto.seq};
  Node& node = nodes_[id];
  const Group& group = groups_.at(era);
  if (OriginSeq& end = node.ends[era][last.origin]; end < last.seq) {
    end = last.seq;
    verdicts_.Expect(
        Check::kOnlySealedLogGoes, group.dropped || node.written[era].Holds(last), [&] {
          return Where(id, era) + "continues a log after " + Show(last) + ", which its state lacks";
        });
    return;
  }
  // A later snapshot repeats the start of a log that has skipped entries, and so drops none.
  if (const auto skipped = node.skipped[era].find(prefix.origin);
      skipped != node.skipped[era].end() &&
      (skipped->second.lacked || skipped->second.to == last.seq)) {
    skipped->second.lacked = false;  // its map is another one from this write on
    return;
  }
  node.dropped[era].Raise(last.origin, last.seq);
  if (group.dropped || group.ended || AllHold(era, last)) return;
  const std::uint64_t kept = group.logs.at(last.origin).size() - last.seq.value();
  const bool is_due = kept >= keep_most_ || group.coverage.sealed().Holds(last);
  verdicts_.Expect(Check::kCollected, is_due && IsKept(era), [&] {
    return absl::StrCat(Where(id, era), "drops ", Show(last), ", which is on ",
                        HoldersOf(era, last), " disks, and only ", kept,
                        " entries were created since");
  });
  ReachMark("era.entries_dropped_that_a_member_lacks");
}

void Eras::OnSkip(NodeId id, PersistSeq seq, const DropOriginPrefix& prefix) {
  const EraId era{prefix.group, prefix.era};
  Node& node = nodes_[id];
  Group& group = groups_[era];
  const OriginAt last{prefix.origin, prefix.upto.seq};
  VersionVector& written = node.written[era];
  const auto log = group.logs.find(last.origin);
  const bool made = log != group.logs.end() && last.seq > OriginSeq() &&
                    last.seq.value() <= log->second.size() &&
                    log->second[last.seq.value() - 1].stamp == prefix.upto.stamp;
  const bool own = node.writing.contains({era, last.origin});
  const OriginSeq end = std::exchange(node.ends[era][last.origin], last.seq);
  verdicts_.Expect(Check::kOneDot, group.dropped || (made && !own && end < last.seq), [&] {
    return absl::StrCat(Where(id, era), "resumes after ", Show(last), ", having ", Render(written));
  });
  Skipped& skipped = node.skipped[era].try_emplace(last.origin).first->second;
  if (!skipped.lacked) skipped.from = written.Of(last.origin);
  skipped.to = last.seq;
  skipped.lacked = true;
  written.Raise(last.origin, last.seq);
  node.pending.push_back({seq, era, last.origin, last.seq});
  ever_lacked_.insert(era.group);
}

bool Eras::IsKept(EraId era) const {
  VersionVector gone;
  for (const auto& [id, node] : nodes_) {
    const auto dropped = node.dropped.find(era);
    if (dropped != node.dropped.end()) gone.Join(dropped->second);
  }
  const auto keeps = [&](NodeId voter) {
    const auto node = nodes_.find(voter);
    if (node == nodes_.end() || node->second.wiped) return node != nodes_.end();
    return std::all_of(gone.origins().begin(), gone.origins().end(), [&](const OriginAt& last) {
      return HoldsUpTo(node->second, era, last.origin) >= last.seq ||
             HeldBefore(node->second, era, last);
    });
  };
  return IsMajorityOfSome(groups_.at(era).members, keeps);
}

// To whom nothing of the era is known yet, these rows are what stands there: they are below every version of it.
void Eras::OnBegun(EraId era, const Configuration& now, Index at, const std::vector<ReplyRow>& rows,
                   std::uint64_t date_ms) {
  Group& group = groups_[era];
  group.members = {now};
  group.began = at;
  group.date_ms = group.latest_date_ms = date_ms;
  // What an earlier era had deleted may stand there still, as nothing. The last one names the keys of all before it.
  if (auto earlier = groups_.find(era);
      earlier != groups_.begin() && (--earlier)->first.group == era.group) {
    for (const auto& [key, writes] : earlier->second.writes) group.writes.try_emplace(key);
  }
  for (const ReplyRow& row : rows)
    group.writes[row.key].push_back({.dot = {},
                                     .version = row.version,
                                     .value = row.value,
                                     .replaced = {},
                                     .expiry_ms = row.expiry_ms});
}

EraOutcome Eras::OnEnded(EraId era, Index at, const VersionVector& logged_cut) {
  EraOutcome merged;
  const auto found = groups_.find(era);
  if (found == groups_.end()) return merged;
  Group& group = found->second;
  group.ended = at;
  const NodeSet& absent = group.latest_mode.absent;
  NodeSet members = group.members.empty() ? NodeSet() : group.members.back().Members();
  for (const NodeId node : absent) Remove(members, node);
  const VersionVector cut = group.coverage.Expand(logged_cut);
  group.cut = cut;
  const auto expect = [&](Check check, bool holds, const std::string& what) {
    verdicts_.Expect(check, group.dropped || holds, [&] {
      return absl::StrCat("g", era.group.value(), " era ", era.era, " ends with ", Render(cut),
                          ", without ", what);
    });
  };
  if (!group.dropped) fences_.OnEnded(era.group, era.era, cut);
  if (!group.restored.empty()) ReachMark("fork.era_ended");
  if (!absent.empty()) {
    expect(Check::kCut,
           IsMajorityOfSome(std::span(group.members).last(1),
                            [&](NodeId voter) { return Contains(members, voter); }),
           "a majority of its voters");
  }
  const auto is_late = [&](const Acked& acked) {
    // A restore can take a quorum write from the only participant that had it.
    const auto has_forgotten = [&](NodeId node) {
      const std::map<EraId, VersionVector>& forgotten = nodes_[node].forgotten;
      return forgotten.contains(era) && forgotten.at(era).Holds(acked.dot);
    };
    if (acked.needs_quorum && std::ranges::none_of(members, has_forgotten)) return false;
    const auto holds = [&](NodeId node) { return HoldsOrLost(node, era, acked.dot); };
    return std::ranges::any_of(absent, holds) || std::ranges::any_of(group.restored, holds);
  };
  for (const Acked& acked : group.acked)
    expect(Check::kFate,
           cut.Holds(acked.dot) || StandsOnlyWithLost(era, acked.dot) || is_late(acked),
           Show(acked.dot) + ", which was acknowledged");
  for (const auto& [node, one] : nodes_) {
    const auto promised = one.promised.find(era);
    if (promised == one.promised.end() || one.lost || Contains(absent, node) ||
        Contains(group.restored, node))
      continue;
    // A node that does not know of its removal yet still accepts an absentee's entries. They return from there, as late writes.
    const bool was_removed = !group.members.empty() && !Contains(members, node);
    const auto is_kept = [&](const OriginAt& last) {
      const auto holds = [&](NodeId absentee) { return HoldsOrLost(absentee, era, last); };
      return cut.Holds(last) || (was_removed && std::ranges::any_of(absent, holds));
    };
    const VersionVector reported = StillThere(era, promised->second);
    expect(Check::kCut, std::ranges::all_of(reported.origins(), is_kept),
           absl::StrCat("all that n", node.value(),
                        " had reported holding: ", Render(promised->second)));
  }
  for (const OriginAt& last : cut.origins()) {
    const auto log = group.logs.find(last.origin);
    const bool made = log != group.logs.end() && last.seq.value() <= log->second.size();
    expect(Check::kCut, made, "any node having created " + Show(last));
  }
  for (const KeyWrites& writes : group.writes) {
    const std::string& key = writes.first;
    const Write* latest = Latest(group, writes, cut);
    if (latest == nullptr) continue;
    const bool is_of_era = latest->dot != OriginAt{};
    if (is_of_era) merged.written.insert(key);
    const auto position = static_cast<std::size_t>(latest - writes.second.data());
    if (!latest->value && group.coverage.RemovedAt(key, writes.second)[position] != Index())
      merged.collected.insert(key);
    if (latest->refreshed != Version{}) merged.refreshed[key] = latest->refreshed;
    if (is_of_era || latest->value)
      merged.rows.push_back({key, latest->version, latest->value, latest->expiry_ms});
  }
  return merged;
}

void Eras::OnDate(NodeId id, WallTime date, MonoTime now) {
  Node& node = nodes_[id];
  const Duration offset{date.ns - now.ns};
  // One that was agreed on in this very step may not have been in force yet when an entry came in.
  node.date = offset == node.offset ? std::optional(date) : std::nullopt;
  node.offset = offset;
}

void Eras::OnAppend(NodeId id, PersistSeq seq, const AppendOrigin& append) {
  Node& node = nodes_[id];
  const EraId era{append.group, append.era};
  Group& group = groups_[era];
  VersionVector& written = node.written[era];
  if (group.dropped) {  // somebody forgot what it had made, and after a crash makes it anew
    written.Raise(append.origin, OriginSeq(append.first.value() + append.entries.size() - 1));
    node.pending.push_back({seq, era, append.origin, written.Of(append.origin)});
    return;
  }
  OriginSeq& end = node.ends[era][append.origin];
  verdicts_.Expect(Check::kOneDot, append.first == Next(end), [&] {
    return absl::StrCat(Where(id, era), "writes ", Show({append.origin, append.first}), " after ",
                        end.value());
  });
  OriginAt dot{append.origin, append.first};
  for (const OriginEntry& entry : append.entries) {
    std::vector<Made>& log = group.logs[dot.origin];
    if (dot.seq.value() == log.size() + 1) {
      const NodeId maker = group.makers.try_emplace(append.origin, id).first->second;
      verdicts_.Expect(Check::kOneDot, maker == id, [&] {
        return absl::StrCat(Where(id, era), "creates ", Show(dot), ", whose entries n",
                            maker.value(), " creates");
      });
      verdicts_.Expect(Check::kOneDot, log.empty() || entry.stamp > log.back().stamp, [&] {
        return absl::StrCat(Where(id, era), "timestamps ", Show(dot), " ", entry.stamp.value(),
                            " after ", log.back().stamp.value());
      });
      node.writing.emplace(era, dot.origin);
      Make(id, append.era, group, dot, entry);
    } else {
      const bool known = dot.seq.value() >= 1 && dot.seq.value() <= log.size();
      const Made* made = known ? &log[dot.seq.value() - 1] : nullptr;
      verdicts_.Expect(Check::kOneDot,
                       made != nullptr && made->stamp == entry.stamp &&
                           made->payload.digest() == entry.payload.digest(),
                       [&] {
                         return absl::StrCat(Where(id, era), "writes a different ", Show(dot),
                                             " from the one that was created");
                       });
      const bool ahead = node.date && !group.due.Holds(dot) &&
                         DateOf(entry.stamp) > WallTime{node.date->ns + bound_.ns};
      verdicts_.Expect(Check::kOfItsTime, !ahead, [&] {
        return absl::StrCat(Where(id, era), "accepts ", Show(dot), ", timestamped ",
                            (DateOf(entry.stamp).ns - node.date->ns) / 1'000'000,
                            "ms ahead of its cluster time");
      });
      LookForOldWrites(node, era, dot, entry);
      if (made != nullptr && group.makers.at(dot.origin) == id) ReachMark("fork.branch_adopted");
    }
    written.Raise(dot.origin, end = dot.seq);
    dot.seq = Next(dot.seq);
  }
  node.pending.push_back({seq, era, append.origin, written.Of(append.origin)});
}

// An older write may come when the later one that it finds is over already: that one stays, as nothing.
void Eras::LookForOldWrites(const Node& node, EraId era, OriginAt dot, const OriginEntry& entry) {
  const Group& group = groups_.at(era);
  EventualWrites writes;
  if (!group.expires || !node.date || !DecodeWrites(entry.payload.bytes(), writes)) return;
  const Version version{era.era, entry.stamp.value(), dot.origin.origin.value()};
  const std::uint64_t date_ms = MillisOf(*node.date);
  for (const EventualWrite& write : writes) {
    const auto known = group.writes.find(std::string(write.key));
    if (known == group.writes.end()) continue;
    for (const Write& other : known->second) {
      const bool is_over = other.expiry_ms != 0 && other.expiry_ms <= date_ms;
      if (is_over && other.version > version && node.written.at(era).Holds(other.dot))
        ReachMark("expiry.old_write_found_it_over");
    }
  }
}

void Eras::Make(NodeId id, std::uint32_t era, Group& group, OriginAt dot,
                const OriginEntry& entry) {
  std::vector<Made>& log = group.logs[dot.origin];
  log.push_back({entry.stamp, entry.payload,
                 ChainOf(log.empty() ? Digest{} : log.back().chain, dot.seq, entry)});
  const bool is_restored = Contains(group.restored, id);
  const bool is_lost = IsLost(group.makers.at(dot.origin));  // it does not hear how the era goes on
  verdicts_.Expect(Check::kCollected, is_lost || is_restored || entry.stamp > group.horizon, [&] {
    return absl::StrCat(Show(dot), " has timestamp ", entry.stamp.value(),
                        ", but tombstones were collected up to ", group.horizon.value());
  });
  EventualWrites writes;
  const bool good = DecodeWrites(entry.payload.bytes(), writes);
  verdicts_.Expect(Check::kOneDot, good, [&] { return Show(dot) + " cannot be read"; });
  const Version version{era, entry.stamp.value(), dot.origin.origin.value()};
  const bool is_absent = Contains(group.latest_mode.absent, group.makers.at(dot.origin));
  verdicts_.Expect(Check::kFate, is_lost || is_absent || is_restored || !group.ended,
                   [&] { return Show(dot) + " is created in an era that has ended"; });
  for (const EventualWrite& write : writes) {
    std::optional<std::string> value;
    group.expires = group.expires || write.expiry_ms != 0;
    if (write.value) value = std::string(*write.value);
    std::vector<Write>& writes_of_key = group.writes[std::string(write.key)];
    Write made{dot, version, std::move(value), write.replaced, write.expiry_ms};
    made.seen = write.seen;
    if (write.is_refresh) {
      made.refreshed = std::exchange(made.version, write.value_version);
      // The fault `disk.other_row` flips a value's last bit, and a refresh repeats what its replica has.
      std::optional<std::string> unflipped = made.value;
      if (!ever_spoiled_.empty() && unflipped && !unflipped->empty()) unflipped->back() ^= 1;
      const auto repeats = [&](const std::optional<std::string>& repeated) {
        return std::ranges::any_of(writes_of_key, [&](const Write& earlier) {
          return earlier.version == made.version && earlier.value == repeated;
        });
      };
      const bool is_right = repeats(made.value);
      group.has_wrong_refresh = group.has_wrong_refresh || !is_right;
      verdicts_.Expect(Check::kEventualResult, is_right || repeats(unflipped), [&] {
        return absl::StrCat(Show(dot), " refreshes a value of ", std::string(write.key),
                            " that was never written with that version");
      });
    }
    const auto before =
        std::find_if(writes_of_key.rbegin(), writes_of_key.rend(), [&](const Write& earlier) {
          return is_restored ? earlier.dot.origin == dot.origin
                             : earlier.dot.origin.origin == dot.origin.origin;
        });
    const bool finds = before == writes_of_key.rend() || Finds(group, made, *before);
    verdicts_.Expect(Check::kOneDot, finds, [&] {
      return absl::StrCat(Show(dot), " does not see ", Show(before->dot), " at ",
                          std::string(write.key));
    });
    writes_of_key.push_back(made);
  }
}

bool Eras::Finds(const Group& group, const Write& write, const Write& other) {
  const Version found = write.refreshed == Version{} ? write.replaced : write.version;
  // Every tombstone of the era outranks an inherited row, whatever its stamp.
  const bool is_inherited = other.dot == OriginAt{};
  return found >= other.version ||
         (is_inherited ? group.horizon > Stamp() : Stamp(other.version.ord) <= group.horizon);
}

// Entries from there on are on no disk: their numbers are free again.
void Eras::GiveUp(Group& group, WriterId origin, OriginSeq from) {
  std::vector<Made>& log = group.logs[origin];
  if (log.size() < from.value()) return;
  ReachMark("era.entry_lost_unsynced");
  log.resize(from.value() - 1);
  for (auto& [key, writes] : group.writes) {
    std::erase_if(writes, [&](const Write& write) {
      return write.dot.origin == origin && write.dot.seq >= from;
    });
  }
}

void Eras::OnDurable(NodeId id, PersistSeq upto) {
  Node& node = nodes_[id];
  while (!node.pending.empty() && node.pending.front().seq <= upto) {
    const Written& one = node.pending.front();
    if (one.last == OriginSeq()) {
      node.written.erase(one.era);
      node.durable.erase(one.era);
      node.promised.erase(one.era);
      node.dropped.erase(one.era);
      node.skipped.erase(one.era);
      std::erase_if(node.writing, [&](const auto& log) { return log.first == one.era; });
    } else {
      // A member that lacks a sealed log may decide on a snapshot, and get the entries before its request leaves.
      if (SealedAt(one.era, kAllApplied).Of(one.origin) > node.durable[one.era].Of(one.origin))
        ever_lacked_.insert(one.era.group);
      node.durable[one.era].Raise(one.origin, one.last);
    }
    node.pending.pop_front();
  }
}

void Eras::OnCrash(NodeId id, PersistSeq surviving) {
  OnDurable(id, surviving);
  Node& node = nodes_[id];
  node.pending.clear();
  node.asked.clear();
  for (const auto& [era, writer] : node.writing) {
    Group& group = groups_.at(era);
    if (group.dropped) continue;
    GiveUp(group, writer, Next(node.durable[era].Of(writer)));
  }
  node.written = node.durable;
}

void Eras::OnWiped(NodeId id) {
  const bool was_declared_lost = IsLost(id);  // by the catalogue, not by this disk
  if (nodes_[id].wiped) return;
  std::map<EraId, VersionVector> held = std::move(nodes_[id].durable);
  nodes_[id] = Node{};
  nodes_[id].held_when_wiped = std::move(held);
  nodes_[id].wiped = true;
  nodes_[id].lost = was_declared_lost;
}

void Eras::OnSpoiled(NodeId id, GroupId group) {
  nodes_[id].spoiled.insert(group);
  ever_spoiled_.insert(group);
}

void Eras::OnMapReplaced(NodeId id, GroupId group) {
  nodes_[id].spoiled.erase(group);
  if (IsPassedOn(group)) nodes_[id].copied.insert(group);
}

bool Eras::IsSpoiledEverywhere(EraId era) const {
  if (IsKnown(era) && groups_.at(era).has_wrong_refresh) return true;
  if (!IsPassedOn(era.group) || !IsKnown(era) || groups_.at(era).members.empty()) return false;
  return std::ranges::all_of(groups_.at(era).members.back().Members(), [&](NodeId member) {
    const auto node = nodes_.find(member);
    return node == nodes_.end() || IsAbsent(member, era) ||
           node->second.spoiled.contains(era.group) || node->second.copied.contains(era.group);
  });
}

void Eras::OnSaying(NodeId id, GroupId group, const EraGossip& gossip) {
  const auto* have = std::get_if<EraHave>(&gossip.message);
  if (have != nullptr && have->spoiled) nodes_[id].stalled.insert(group);
}

void Eras::OnStateAsked(NodeId id, GroupId group) {
  const bool may_have_missed = std::ranges::any_of(groups_, [&](const auto& one) {
    if (one.first.group != group) return false;
    const Node& node = nodes_[id];
    const VersionVector sealed = one.second.coverage.sealed();
    const bool lacks_sealed = !sealed.empty() && !(node.durable.contains(one.first) &&
                                                   node.durable.at(one.first).Covers(sealed));
    if (lacks_sealed) ever_lacked_.insert(group);
    return IsAbsent(id, one.first) || WasRestored(id, one.first) || lacks_sealed;
  });
  const bool due = may_have_missed || ever_spoiled_.contains(group) ||
                   ever_lacked_.contains(group) || HasLostMap(id);
  verdicts_.Expect(Check::kMergeOfVector, due, [&] {
    return absl::StrCat(
        "n", id.value(), " g", group.value(),
        ": requests a snapshot although its state has neither diverged nor missed entries");
  });
}

bool Eras::IsSpoiled(NodeId id, GroupId group) const {
  const auto node = nodes_.find(id);
  return passed_on_.contains(group) ||
         (node != nodes_.end() && node->second.spoiled.contains(group));
}

OriginSeq Eras::HoldsUpTo(const Node& node, EraId era, WriterId origin) {
  const auto held = node.durable.find(era);
  if (held == node.durable.end()) return {};
  if (const auto skipped = node.skipped.find(era); skipped != node.skipped.end()) {
    const auto one = skipped->second.find(origin);
    if (one != skipped->second.end() && one->second.lacked)
      return std::min(one->second.from, held->second.Of(origin));
  }
  return held->second.Of(origin);
}

bool Eras::Holds(const Node& node, EraId era, OriginAt dot) {
  if (dot.seq <= HoldsUpTo(node, era, dot.origin)) return true;
  const auto held = node.durable.find(era);
  const auto skipped = node.skipped.find(era);
  if (held == node.durable.end() || skipped == node.skipped.end()) return false;
  const auto one = skipped->second.find(dot.origin);
  return one != skipped->second.end() && dot.seq > one->second.to && held->second.Holds(dot);
}

std::size_t Eras::HoldersOf(EraId era, OriginAt dot) const {
  return static_cast<std::size_t>(std::count_if(nodes_.begin(), nodes_.end(), [&](const auto& one) {
    return IsOnDiskOf(one.first, era, dot);
  }));
}

void Eras::OnMembers(GroupId number, const Configuration& now) {
  const EraId* latest = Latest(number);
  if (latest == nullptr) return;
  Group& group = groups_.at(*latest);
  const bool is_new = group.members.empty() || now.epoch > group.members.back().epoch;
  if (!is_new || group.ended) return;
  const bool removes = !group.members.empty() &&
                       !std::ranges::includes(now.Members(), group.members.back().Members());
  group.members.push_back(now);
  if (removes) CheckHandover(*latest);
}

bool Eras::HoldsOrLost(NodeId id, EraId era, OriginAt dot) const {
  const auto node = nodes_.find(id);
  if (node == nodes_.end()) return false;
  return node->second.wiped || Holds(node->second, era, dot) || HeldBefore(node->second, era, dot);
}

bool Eras::AllHold(EraId era, OriginAt dot) const {
  const std::vector<Configuration>& known = groups_.at(era).members;
  return std::any_of(known.begin(), known.end(), [&](const Configuration& one) {
    const NodeSet members = one.Members();
    return std::all_of(members.begin(), members.end(),
                       [&](NodeId member) { return HoldsOrLost(member, era, dot); });
  });
}

bool Eras::MajorityHolds(EraId era, OriginAt dot) const {
  return IsMajorityOfSome(groups_.at(era).members,
                          [&](NodeId voter) { return HoldsOrLost(voter, era, dot); });
}

bool Eras::VotersHold(EraId era, OriginAt dot, std::size_t count) const {
  const std::vector<Configuration>& known = groups_.at(era).members;
  return std::any_of(known.begin(), known.end(), [&](const Configuration& one) {
    const auto hold = std::count_if(one.incoming.begin(), one.incoming.end(),
                                    [&](NodeId voter) { return HoldsOrLost(voter, era, dot); });
    return static_cast<std::size_t>(hold) >= count;
  });
}

bool Eras::MajorityHoldsNow(EraId era, OriginAt dot) const {
  const std::vector<Configuration>& known = groups_.at(era).members;
  return IsMajorityOfSome(std::span(known).last(1), [&](NodeId voter) {
    const auto node = nodes_.find(voter);
    return node != nodes_.end() && Holds(node->second, era, dot);
  });
}

VersionVector Eras::StillThere(EraId era, const VersionVector& seen) const {
  VersionVector there;
  const Group& group = groups_.at(era);
  for (const OriginAt& at : seen.origins()) {
    const auto maker = group.makers.find(at.origin);
    const bool may_be_gone =
        !group.restored.empty() || (maker != group.makers.end() && IsLost(maker->second));
    there.Raise(at.origin,
                may_be_gone ? std::min(at.seq, HeldByAnyMember(era, at.origin)) : at.seq);
  }
  return there;
}

// A restored member can fetch the writes of a removed, lost node after the others have given them up.
VersionVector Eras::OwedToClient(EraId era, const VersionVector& seen) const {
  const Group& group = groups_.at(era);
  const VersionVector there = StillThere(era, seen);
  VersionVector owed;
  for (const OriginAt& at : there.origins()) {
    const auto maker = group.makers.find(at.origin);
    const bool is_given_up = maker != group.makers.end() && IsLost(maker->second) &&
                             !group.members.back().IsMember(maker->second);
    if (!is_given_up || group.restored.empty()) owed.Raise(at.origin, at.seq);
  }
  return owed;
}

bool Eras::StandsOnlyWithLost(EraId era, OriginAt dot) const {
  const Group& group = groups_.at(era);
  const auto maker = group.makers.find(dot.origin);
  if (maker == group.makers.end() || !IsLost(maker->second)) return false;
  const NodeSet members = group.members.back().Members();
  return std::none_of(members.begin(), members.end(), [&](NodeId member) {
    const auto node = nodes_.find(member);
    return node != nodes_.end() && !node->second.lost && Holds(node->second, era, dot);
  });
}

}  // namespace quorate::sim
