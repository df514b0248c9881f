#include "sim/check/eras.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "engine/eventual/collect.h"
#include "engine/eventual/token.h"
#include "engine/mode/switch.h"
#include "sim/check/eras_show.h"

namespace quorate::sim {

std::string Eras::Where(NodeId node, EraId era) {
  return absl::StrCat("n", node.value(), " g", era.group.value(), " era ", era.era, ": ");
}

const EraId* Eras::Latest(GroupId group) const {
  auto behind = groups_.lower_bound({GroupId(group.value() + 1), 0});
  if (behind == groups_.begin()) return nullptr;
  --behind;
  return behind->first.group == group ? &behind->first : nullptr;
}

bool Eras::IsEventualAt(GroupId group, Index index) const {
  // Latest first: nearly all questions are about recent entries.
  for (auto at = std::make_reverse_iterator(groups_.lower_bound({GroupId(group.value() + 1), 0}));
       at != groups_.rend() && at->first.group == group; ++at) {
    if (index >= at->second.began) return !at->second.ended || index < *at->second.ended;
  }
  return false;
}

// ---- what leaves a node ------------------------------------------------------------------------------------

void Eras::OnLeft(NodeId id, GroupId number, const EraGossip& gossip) {
  const EraId group{number, gossip.era};
  // What was said before an era ended may leave after its logs are gone.
  if (const auto known = groups_.find(group); known != groups_.end() && known->second.ended) return;
  Node& node = nodes_[id];
  const VersionVector durable = node.durable[group];
  if (const auto* entries = std::get_if<EraEntries>(&gossip.message)) {
    const OriginAt last{entries->origin,
                        OriginSeq(entries->before.seq.value() + entries->entries.size())};
    verdicts_.Expect(Check::kShownIsDurable, durable.Holds(last), [&] {
      return absl::StrCat(Where(id, group), "sends ", Show(last), ", its disk holds ",
                          Render(durable));
    });
  } else if (const auto* have = std::get_if<EraHave>(&gossip.message)) {
    const VersionVector said = Expand(group, have->have);
    const bool holds = std::ranges::all_of(said.origins(), [&](const OriginAt& last) {
      return HoldsUpTo(node, group, last.origin) >= last.seq;
    });
    verdicts_.Expect(Check::kShownIsDurable, holds, [&] {
      return absl::StrCat(Where(id, group), "reports holding ", Render(said), ", its disk holds ",
                          Render(durable));
    });
    node.promised[group].Join(said);
    fences_.OnSaid(id, number, gossip.era,
                   {.have = said, .fence = have->fence, .still = have->still});
  }
}

void Eras::OnMode(NodeId node, GroupId number, const ModeState& mode, const Configuration& now) {
  const auto group = groups_.find({number, mode.era});
  if (group == groups_.end()) return;
  ModeState whole = mode;
  whole.cut = Expand(group->first, mode.cut);
  fences_.OnMode(node, number, whole, now);  // a node goes on until it learns of a drop
  if (group->second.dropped) return;
  const std::vector<Configuration>& known = group->second.members;
  const bool is_known = std::any_of(known.begin(), known.end(), [&](const Configuration& one) {
    return one.epoch == now.epoch && one.Members() == now.Members();
  });
  verdicts_.Expect(Check::kFence, is_known, [&] {
    return absl::StrCat(Where(node, group->first), "continues with the members ", Render(now),
                        ", which no configuration names");
  });
  ModeState& latest = group->second.latest_mode;
  if (std::pair(mode.epoch, mode.phase) > std::pair(latest.epoch, latest.phase)) latest = mode;
  // What would differ is found at each replica by itself; damage of a store is found when it is read.
  const bool may_differ = ever_spoiled_.contains(number);
  verdicts_.Expect(Check::kMergeOfVector, may_differ || mode.given_up != GivenUp::kDiffers, [&] {
    return absl::StrCat(Where(node, group->first), "a switch is aborted because n",
                        mode.blocked_by.value(), " had diverged");
  });
}

void Eras::OnStateSent(NodeId node, EraId era, const VersionVector& merged) {
  if (IsSpoiled(node, era.group)) passed_on_.insert(era.group);
  fences_.OnStateSent(era.group, era.era, Expand(era, merged));
}

// The receiver may fetch what that state has merged, unless it is an absentee's.
void Eras::OnRowsSent(NodeId node, GroupId group) {
  for (const auto& [era, durable] : nodes_[node].durable) {
    if (era.group == group && IsKnown(era) && !IsAbsent(node, era))
      fences_.OnStateSent(group, era.era, durable);
  }
}

void Eras::OnCut(GroupId number, std::string_view payload) {
  const std::optional<SwitchStep> step = DecodeSwitchStep(payload);
  const EraId* latest = Latest(number);
  const bool differs = step && step->why == GivenUp::kDiffers && !ever_spoiled_.contains(number);
  verdicts_.Expect(Check::kMergeOfVector, !differs, [&] {
    return absl::StrCat("g", number.value(), ": a switch is aborted because n",
                        step->blocked_by.value(), " has diverged from other replicas");
  });
  if (step && step->kind == StepKind::kCut && latest != nullptr)
    groups_.at(*latest).due.Join(Expand(*latest, step->upto));
}

void Eras::OnCollect(NodeId id, GroupId of, std::string_view payload) {
  const std::optional<Collect> collect = DecodeCollect(payload);
  const EraId number{of, collect ? collect->era : 0};
  const auto found = groups_.find(number);
  const bool good = collect && found != groups_.end();
  if (!verdicts_.Expect(Check::kCollected, good, [&] {
        return Where(id, number) + "drops tombstones for an entry that belongs to no era";
      }))
    return;
  Group& group = found->second;
  if (group.dropped || group.ended) return;  // it does nothing any more
  group.horizon = std::max(group.horizon, collect->upto);
  group.latest_date_ms = std::max(group.latest_date_ms, collect->upto.value() >> 16);
  for (const auto& each : group.logs) {
    const std::vector<Made>& log = each.second;
    const auto later = std::partition_point(
        log.begin(), log.end(), [&](const Made& made) { return made.stamp <= collect->upto; });
    const OriginAt last{each.first, OriginSeq(static_cast<std::uint64_t>(later - log.begin()))};
    if (last.seq == OriginSeq() ||
        (IsOfRestoredNode(number, last.origin) && !Contains(collect->named, last.origin)))
      continue;
    // What a lost node goes on making nobody takes.
    const bool is_lost = StandsOnlyWithLost(number, last);
    verdicts_.Expect(Check::kCollected, is_lost || AllHold(number, last), [&] {
      return absl::StrCat(Where(id, number), "drops tombstones up to ", collect->upto.value(), ", ",
                          Show(last), " is older and is on ", HoldersOf(number, last),
                          " disks, not on those of all members");
    });
  }
}

void Eras::OnCommitted(GroupId number, const ModeState& mode, Index index, const Entry& entry) {
  const auto group = groups_.find({number, mode.era});
  if (group == groups_.end()) return;
  EraCoverage& coverage = group->second.coverage;
  coverage.OnCommitted(mode.era, mode.phase > Phase::kPredrain, index, entry);
  // What a Raft entry needs passes the fence.
  if (mode.phase > Phase::kPredrain) fences_.OnStateSent(number, mode.era, coverage.needed());
}

VersionVector Eras::Expand(EraId era, const VersionVector& vector) const {
  return IsKnown(era) ? groups_.at(era).coverage.Expand(vector) : vector;
}

bool Eras::DecodeToken(GroupId group, std::string_view bytes, Token& token) const {
  if (!Decode(bytes, token)) return false;
  if (token.seen.seal() != Index()) token.seen = Expand({group, token.era}, token.seen);
  return true;
}

VersionVector Eras::SealedAt(EraId era, Index index) const {
  return IsKnown(era) ? groups_.at(era).coverage.SealedAt(index) : VersionVector();
}

void Eras::OnStrip(GroupId number, std::string_view payload) {
  const Strip strip = DecodeStrip(payload).value_or(Strip());
  const auto group = groups_.find({number, strip.era});
  if (group == groups_.end() || group->second.ended) return;
  std::uint64_t& latest_ms = group->second.latest_date_ms;
  latest_ms = std::max(latest_ms, Decoder(strip.end).BigU64());
}

void Eras::OnState(NodeId id, EraId number, const VersionVector& merged, Index applied,
                   Digest state) {
  const auto group = groups_.find(number);
  if (!verdicts_.Expect(Check::kMergeOfVector, group != groups_.end(), [&] {
        return Where(id, number) + "acts in an era that its namespace's log has not begun";
      }))
    return;
  if (group->second.dropped) return;
  const VersionVector& durable = nodes_[id].durable[number];
  // An old copy of the state store may be of an era whose logs the node has since dropped.
  const bool is_old_copy = HasLostMap(id) && group->second.ended && durable.empty();
  verdicts_.Expect(Check::kShownIsDurable, is_old_copy || durable.Covers(merged), [&] {
    return absl::StrCat(Where(id, number), "has merged ", Render(merged), ", its disk holds ",
                        Render(durable));
  });
  if (IsSpoiled(id, number.group)) return;
  auto& known = group->second.states[{merged.digest().value, applied}];
  if (std::ranges::find(known, state) == known.end()) known.push_back(state);
  verdicts_.Expect(Check::kMergeOfVector, known.size() == 1, [&] {
    return absl::StrCat(Where(id, number), "its state at ", Render(merged), " has digest ",
                        state.value, "; expected ", known.front().value, ", as first seen there");
  });
}

// ---- old disks ---------------------------------------------------------------------------------------------

// Otherwise two restores could take every copy of a released entry.
bool Eras::HaveRestoresCaughtUp(NodeId id, GroupId number) const {
  const EraId* const era = Latest(number);
  if (era == nullptr || groups_.at(*era).ended) return true;
  return std::ranges::all_of(nodes_, [&](const auto& one) {
    const auto forgotten = one.second.forgotten.find(*era);
    if (one.first == id || forgotten == one.second.forgotten.end()) return true;
    return std::ranges::all_of(forgotten->second.origins(), [&](const OriginAt& last) {
      return HoldsUpTo(one.second, *era, last.origin) >=
             std::min(last.seq, HeldByAnyMember(*era, last.origin));
    });
  });
}

void Eras::OnRestored(NodeId id, GroupId number, const std::vector<RecoveredOrigin>& logs,
                      Index applied) {
  Node& node = nodes_[id];
  for (auto& [era_id, group] : groups_) {
    const EraId era = era_id;
    if (era.group != number) continue;
    const bool is_in_era = applied < group.ended.value_or(kAllApplied);
    VersionVector held = is_in_era ? group.coverage.SealedAt(applied) : VersionVector();
    node.dropped.erase(era);
    node.skipped.erase(era);
    for (const RecoveredOrigin& log : logs) {
      if (log.era != era.era) continue;
      const bool is_lacked = log.skipped && !held.Holds({log.origin, log.dropped.seq});
      if (log.skipped) node.skipped[era][log.origin] = {log.merged, log.dropped.seq, is_lacked};
      if (!log.skipped) node.dropped[era].Raise(log.origin, log.dropped.seq);
      held.Raise(log.origin, log.last.seq);
    }
    Insert(group.restored, id);
    node.forgotten[era].Join(node.durable[era]);
    node.written[era] = node.durable[era] = held;
    node.promised[era].Meet(held);
    fences_.OnRestored(id, number, era.era);
    // Only this disk had these writes, and a majority may have included it.
    std::erase_if(group.acked, [&](const Acked& acked) { return !IsOnSomeDisk(era, acked.dot); });
    for (Acked& acked : group.acked) acked.copies = std::max<std::size_t>(acked.copies, 2) - 1;
    group.acked_by_majority.Meet(held);
    for (auto& one : nodes_) {
      for (auto& [request, asked] : one.second.asked) {
        if (asked.era == era) asked.floor.Meet(held);
      }
    }
  }
}

bool Eras::WasRestored(NodeId node, EraId era) const {
  return IsKnown(era) && Contains(groups_.at(era).restored, node);
}

void Eras::OnActedUnaware(NodeId node) {
  for (auto& [era, group] : groups_) {
    if (Contains(group.restored, node)) Insert(group.unaware, node);
  }
}

bool Eras::HasActedUnaware(NodeId node, EraId era) const {
  return IsKnown(era) && Contains(groups_.at(era).unaware, node);
}

bool Eras::IsOfUnawareNode(EraId era, WriterId writer) const {
  return IsOfRestoredNode(era, writer) && HasActedUnaware(groups_.at(era).makers.at(writer), era);
}

bool Eras::IsOfRestoredNode(EraId era, WriterId writer) const {
  if (!HasRestore(era)) return false;
  const auto maker = groups_.at(era).makers.find(writer);
  return maker != groups_.at(era).makers.end() && WasRestored(maker->second, era);
}

OriginSeq Eras::HeldByAnyMember(EraId era, WriterId writer) const {
  OriginSeq most;
  for (const NodeId member : groups_.at(era).members.back().Members()) {
    const auto node = nodes_.find(member);
    if (node != nodes_.end() && !node->second.lost)
      most = std::max(most, HoldsUpTo(node->second, era, writer));
  }
  return most;
}

const CreatedLogs* Eras::PlainLogsOf(EraId era) const {
  return WritesOf(era) != nullptr && !EndOf(era) ? &groups_.at(era).logs : nullptr;
}

bool Eras::HeldBefore(const Node& node, EraId era, OriginAt dot) {
  return node.forgotten.contains(era) && node.forgotten.at(era).Holds(dot);
}

bool Eras::IsOnSomeDisk(EraId era, OriginAt dot) const { return HoldersOf(era, dot) > 0; }

bool Eras::IsOnDiskOf(NodeId id, EraId era, OriginAt dot) const {
  const auto node = nodes_.find(id);
  return node != nodes_.end() && Holds(node->second, era, dot);
}

// ---- removals ----------------------------------------------------------------------------------------------

void Eras::CheckHandover(EraId era) {
  const Group& group = groups_.at(era);
  if (group.dropped) return;
  // What a lost or wiped disk held may vanish with it.
  NodeSet keepers = group.members.back().Members();
  for (const auto& [id, node] : nodes_) {
    // So may what a node holds that was removed, or handed over, before it returned with an old disk.
    if (node.lost || node.wiped || WasRestored(id, era)) Insert(keepers, id);
  }
  for (const Acked& acked : group.acked) {
    const auto keeps = [&](NodeId id) {
      if (!nodes_[id].wiped) return HoldsOrLost(id, era, acked.dot);
      return nodes_[id].held_when_wiped[era].Holds(acked.dot);
    };
    verdicts_.Expect(Check::kWritesAreHandedOver, std::ranges::any_of(keepers, keeps), [&] {
      return absl::StrCat(Where(group.makers.at(acked.dot.origin), era), "has acknowledged ",
                          Show(acked.dot), ", which none of the remaining members ",
                          Render(group.members.back()), " holds");
    });
  }
}

// ---- absentees ---------------------------------------------------------------------------------------------

bool Eras::IsAbsent(NodeId node, EraId era) const {
  const auto group = groups_.find(era);
  return group != groups_.end() && Contains(group->second.latest_mode.absent, node);
}

const VersionVector* Eras::CutOf(EraId era) const {
  return IsTracked(era) && groups_.at(era).ended ? &groups_.at(era).cut : nullptr;
}

std::vector<Eras::Owed> Eras::OutsideCut(EraId era) const {
  std::vector<Owed> entries;
  if (!IsTracked(era) || !groups_.at(era).ended) return entries;
  const Group& group = groups_.at(era);
  for (const Acked& acked : group.acked) {
    if (group.cut.Holds(acked.dot)) continue;
    const Made& made = group.logs.at(acked.dot.origin).at(acked.dot.seq.value() - 1);
    if (made.payload.empty()) continue;
    Owed& owed = entries.emplace_back(
        Owed{acked.dot, {made.stamp, made.payload}, group.makers.at(acked.dot.origin), {}});
    for (const auto& [node, disk] : nodes_) {
      if ((IsAbsent(node, era) || WasRestored(node, era)) && Holds(disk, era, acked.dot))
        owed.holders.push_back(node);
    }
    // Its node has left or forgotten it, and a restore or a lost disk took the other copies.
    const auto had_it = [&](const auto& one) { return HeldBefore(one.second, era, acked.dot); };
    const bool is_maker_out = !group.members.back().IsMember(owed.maker) ||
                              HeldBefore(nodes_.at(owed.maker), era, acked.dot);
    if (owed.holders.empty() && is_maker_out && std::ranges::any_of(nodes_, had_it))
      entries.pop_back();
  }
  return entries;
}

bool Eras::WasCreated(EraId era, OriginAt dot, const OriginEntry& entry) const {
  if (!IsTracked(era)) return IsKnown(era);
  return std::ranges::any_of(groups_.at(era).logs, [&](const auto& log) {
    if (log.first != dot.origin || dot.seq.value() > log.second.size()) return false;
    const Made& made = log.second[dot.seq.value() - 1];
    return made.stamp == entry.stamp && made.payload == entry.payload;
  });
}

// ---- the end -----------------------------------------------------------------------------------------------

std::size_t Eras::Wiped() const {
  return static_cast<std::size_t>(std::count_if(nodes_.begin(), nodes_.end(),
                                                [](const auto& one) { return one.second.wiped; }));
}

void Eras::OnEnd() {
  const std::size_t wiped = Wiped();
  for (const auto& [number, group] : groups_) {
    if (group.dropped || group.ended) continue;
    if (group.members.size() > 1) CheckHandover(number);
    for (const Acked& acked : group.acked) {
      if (acked.copies <= wiped) continue;  // all who held it may have lost their disks
      const EraId at = number;
      verdicts_.Expect(Check::kFate, IsOnSomeDisk(at, acked.dot), [&] {
        return absl::StrCat("g", at.group.value(), " era ", at.era, ": ", Show(acked.dot),
                            " was acknowledged, but is on no disk");
      });
    }
  }
}

}  // namespace quorate::sim
