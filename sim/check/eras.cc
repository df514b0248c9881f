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
  const VersionVector durable = MayShow(node, group);
  if (const auto* entries = std::get_if<EraEntries>(&gossip.message)) {
    const OriginAt last{entries->origin,
                        OriginSeq(entries->before.seq.value() + entries->entries.size())};
    verdicts_.Expect(Check::kShownIsDurable, durable.Holds(last), [&] {
      return absl::StrCat(Where(id, group), "sends ", Show(last), ", its disk holds ",
                          Render(durable));
    });
  } else if (const auto* have = std::get_if<EraHave>(&gossip.message)) {
    const bool holds = std::all_of(have->have.origins().begin(), have->have.origins().end(),
                                   [&](const OriginAt& last) {
                                     return HoldsUpTo(node, group, last.origin) >= last.seq ||
                                            node.given_up[group].Holds(last);
                                   });
    verdicts_.Expect(Check::kShownIsDurable, holds, [&] {
      return absl::StrCat(Where(id, group), "reports holding ", Render(have->have),
                          ", its disk holds ", Render(durable));
    });
    node.promised[group].Join(BeforeForks(group, have->have));
    fences_.OnSaid(id, number, gossip.era, *have);
  }
}

void Eras::OnMode(NodeId node, GroupId number, const ModeState& mode, const Configuration& now) {
  const Concerning about(verdicts_, number);
  const auto group = groups_.find({number, mode.era});
  if (group == groups_.end() || group->second.dropped) return;
  const std::vector<Configuration>& known = group->second.members;
  const bool is_known = std::any_of(known.begin(), known.end(), [&](const Configuration& one) {
    return one.epoch == now.epoch && one.Members() == now.Members();
  });
  verdicts_.Expect(Check::kFence, is_known, [&] {
    return absl::StrCat(Where(node, group->first), "continues with the members ", Render(now),
                        ", which no configuration names");
  });
  fences_.OnMode(node, number, mode, now);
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
  fences_.OnStateSent(era.group, era.era, merged);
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
    groups_.at(*latest).due.Join(step->upto);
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
    OriginAt last{each.first, OriginSeq(static_cast<std::uint64_t>(later - log.begin()))};
    // One branch is lost or republished. `Make` compares the copies with the horizon.
    if (last.origin != Branches::OriginOf(last.origin)) continue;
    if (group.branches.IsAfterFork(last)) last.seq = group.branches.forks().at(last.origin).base;
    if (last.seq == OriginSeq()) continue;
    // What a lost node goes on making nobody takes.
    const bool is_lost = StandsOnlyWithLost(number, last);
    verdicts_.Expect(Check::kCollected, is_lost || AllHold(number, last), [&] {
      return absl::StrCat(Where(id, number), "drops tombstones up to ", collect->upto.value(), ", ",
                          Show(last), " is older and is on ", HoldersOf(number, last),
                          " disks, not on those of all members");
    });
  }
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
  const VersionVector durable = MayShow(nodes_[id], number);
  // An old copy of the state store may be of an era whose logs the node has since dropped.
  const bool is_old_copy = HasLostMap(id) && group->second.ended && durable.empty();
  verdicts_.Expect(Check::kShownIsDurable, is_old_copy || durable.Covers(merged), [&] {
    return absl::StrCat(Where(id, number), "has merged ", Render(merged), ", its disk holds ",
                        Render(durable));
  });
  if (IsSpoiled(id, number.group)) return;
  auto& known = group->second.states[{merged.digest().value, applied}];
  if (std::ranges::find(known, state) == known.end()) known.push_back(state);
  const bool is_same =
      known.size() == 1 || known.size() <= group->second.branches.Resolutions(merged).size();
  verdicts_.Expect(Check::kMergeOfVector, is_same, [&] {
    return absl::StrCat(Where(id, number), "its state at ", Render(merged), " has digest ",
                        state.value, "; expected ", known.front().value, ", as first seen there");
  });
}

// ---- forks -------------------------------------------------------------------------------------------------

// Each restore must have been repaired before the next, or the two could take every copy of a compacted entry.
std::optional<EraId> Eras::RestorableEra(NodeId id, GroupId number) const {
  const EraId* const era = Latest(number);
  if (era == nullptr || Wiped() > 0) return std::nullopt;
  const Group& group = groups_.at(*era);
  const NodeSet members = group.members.back().Members();
  if (group.dropped || group.ended || group.latest_mode.phase > Phase::kPredrain ||
      members.size() < 2 || !Contains(members, id) || !AreOnOneBranch(*era, members))
    return std::nullopt;
  for (const auto& [other, node] : nodes_) {
    const auto forgotten = node.forgotten.find(*era);
    if (forgotten == node.forgotten.end()) continue;
    if (other == id) return std::nullopt;
    for (const OriginAt& last : forgotten->second.origins()) {
      if (HoldsUpTo(node, *era, last.origin) < last.seq) return std::nullopt;
    }
  }
  return *era;
}

void Eras::OnRestored(NodeId id, EraId era, const VersionVector& held,
                      const VersionVector& dropped) {
  Node& node = nodes_[id];
  Group& group = groups_.at(era);
  node.forgotten[era] = std::exchange(node.durable[era], held);
  node.written[era] = held;
  node.dropped[era] = dropped;
  node.promised[era].Meet(held);
  node.skipped.erase(era);
  for (const auto& [origin, maker] : std::map(group.makers)) {
    if (maker != id || group.logs[origin].size() == held.Of(origin).value()) continue;
    group.branches.Add({origin, held.Of(origin)}, group.logs);
    group.makers[Branches::NewerOf(origin)] = id;
  }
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

void Eras::OnRestoredAfterEnd(NodeId id, EraId era, const VersionVector& held) {
  Node& node = nodes_[id];
  node.written[era] = node.durable[era] = held;
  node.promised.erase(era);
}

void Eras::Untrack(GroupId group) {
  for (auto& one : groups_) one.second.dropped |= one.first.group == group;
}

const CreatedLogs* Eras::PlainLogsOf(EraId era) const {
  return WritesOf(era) != nullptr && !EndOf(era) ? &groups_.at(era).logs : nullptr;
}

bool Eras::HasEndedAfter(GroupId group, Index index) const {
  return std::ranges::any_of(groups_, [&](const auto& one) {
    return one.first.group == group && one.second.ended.value_or(Index()) > index;
  });
}

void Eras::OnAdopt(NodeId id, PersistSeq seq, const AdoptOrigin& adopt) {
  const EraId era{adopt.group, adopt.era};
  Node& node = nodes_[id];
  Group& group = groups_[era];
  const OriginAt own{adopt.origin, node.written[era].Of(adopt.origin)};
  const OriginAt place{adopt.origin, adopt.place.seq};
  const OriginAt given_up = group.branches.Resolve(id, own);
  group.branches.Follow(id, place, adopt.place.chain, group.logs);
  node.given_up[era].Raise(own.origin, own.seq);
  node.written[era] = WithSeq(node.written[era], place);
  node.skipped[era][own.origin] = {.from = own.seq, .to = place.seq, .lacked = true};
  node.pending.push_back({seq, era, place.origin, place.seq, true});
  ever_lacked_.insert(era.group);
  const bool is_other_branch = group.branches.IsAfterFork(own) &&
                               group.branches.IsAfterFork(place) &&
                               group.branches.Resolve(id, place).origin != given_up.origin;
  if (group.dropped || !verdicts_.Expect(Check::kBranchIsKept, is_other_branch, [&] {
        return Where(id, era) + "replaces its log up to " + Show(own) +
               " by one of the same branch";
      }))
    return;
  const bool is_maker = group.makers.at(own.origin) == id;
  if (is_maker) group.branches.OnYielded(own.origin);
  if (!is_maker) ReachMark("fork.peer_yielded");
  std::vector<Made> copies;
  for (const auto& [origin, log] : group.logs) {
    if (!log.empty() && (!is_maker || group.makers.at(origin) == id))
      copies.insert(copies.end(), log.begin(), log.end());
  }
  const std::optional<OriginAt> lost = group.branches.FindUncopied(
      era.era, given_up, copies, is_maker ? adopt.place.stamp : Stamp(), group.logs);
  verdicts_.Expect(Check::kBranchIsKept, !lost, [&] {
    return Where(id, era) + "gives up its branch, but has not republished " + Show(*lost) +
           " after the other one";
  });
}

void Eras::OnTipsReceived(NodeId id, NodeId from, EraId era) {
  const auto group = groups_.find(era);
  if (group == groups_.end()) return;
  for (const auto& [origin, fork] : group->second.branches.forks()) {
    if (fork.on_newer.contains(id) && !fork.on_newer.contains(from) &&
        nodes_[from].durable[era].Of(origin) > fork.base)
      nodes_[id].shown_older_branch.emplace(era, origin);
  }
}

// The two cases in which ADR 20 cannot find the start of a fork.
void Eras::LookAtForkLimits(EraId era) {
  const Group& group = groups_.at(era);
  for (const auto& [origin, fork] : group.branches.forks()) {
    const std::vector<Made>& newer = group.logs.at(Branches::NewerOf(origin));
    if (fork.on_newer.empty() || newer.size() == fork.base.value()) continue;
    bool is_older_held = false;
    bool is_newer_compacted = false;
    for (auto& [id, node] : nodes_) {
      OriginSeq start = node.dropped[era].Of(origin);
      if (node.skipped[era].contains(origin)) start = std::max(start, node.skipped[era][origin].to);
      const bool is_on_newer = fork.on_newer.contains(id);
      is_older_held |= !is_on_newer && node.written[era].Of(origin) > fork.base;
      if (start <= fork.base) continue;
      if (is_on_newer) {
        is_newer_compacted |= !node.shown_older_branch.contains({era, origin});
      } else if (start.value() <= group.logs.at(origin).size() &&
                 newer[fork.base.value()].stamp <= group.logs.at(origin)[start.value() - 1].stamp) {
        hidden_forks_[era.group] =
            "a restored node's clock was behind entries that a peer has compacted";
      }
    }
    if (is_older_held && is_newer_compacted)
      hidden_forks_[era.group] = "a forked log was compacted before its node met the other branch";
  }
}

bool Eras::AreOnOneBranch(EraId era, const NodeSet& nodes) const {
  const auto group = groups_.find(era);
  if (group == groups_.end()) return true;
  return std::ranges::all_of(group->second.branches.forks(), [&](const auto& one) {
    const auto is_on_newer = [&](NodeId node) { return one.second.on_newer.contains(node); };
    return std::ranges::all_of(nodes, is_on_newer) || std::ranges::none_of(nodes, is_on_newer);
  });
}

VersionVector Eras::BeforeForks(EraId era, const VersionVector& seen) const {
  const auto group = groups_.find(era);
  return group == groups_.end() ? seen : group->second.branches.Common(seen);
}

VersionVector Eras::MayShow(Node& node, EraId era) {
  VersionVector held = node.durable[era];
  if (node.given_up.contains(era)) held.Join(node.given_up.at(era));
  return held;
}

bool Eras::HeldBefore(const Node& node, EraId era, OriginAt dot) {
  return (node.forgotten.contains(era) && node.forgotten.at(era).Holds(dot)) ||
         (node.given_up.contains(era) && node.given_up.at(era).Holds(dot));
}

bool Eras::IsOnSomeDisk(EraId era, OriginAt dot) const { return HoldersOf(era, dot) > 0; }

bool Eras::IsOnDiskOf(NodeId id, EraId era, OriginAt dot) const {
  const auto node = nodes_.find(id);
  if (node == nodes_.end()) return false;
  const Group& group = groups_.at(era);
  if (!group.branches.IsAfterFork(dot)) return Holds(node->second, era, dot);
  const auto held = node->second.durable.find(era);
  return held != node->second.durable.end() &&
         group.branches.Keeps(era.era, group.branches.Resolve(id, held->second), dot, group.logs);
}

// ---- removals ----------------------------------------------------------------------------------------------

void Eras::CheckHandover(EraId era) {
  const Concerning about(verdicts_, era.group);
  const Group& group = groups_.at(era);
  if (group.dropped) return;
  // What a lost or wiped disk held may vanish with it.
  NodeSet keepers = group.members.back().Members();
  for (const auto& [id, node] : nodes_) {
    if (node.lost || node.wiped) Insert(keepers, id);
  }
  for (const Acked& acked : group.acked) {
    const auto keeps = [&](NodeId id) {
      // After a fork it may have held a copy.
      if (!nodes_[id].wiped || !group.branches.empty()) return HoldsOrLost(id, era, acked.dot);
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

std::vector<Eras::Owed> Eras::OutsideCut(EraId era) const {
  std::vector<Owed> entries;
  if (!IsTracked(era) || !groups_.at(era).ended) return entries;
  const Group& group = groups_.at(era);
  for (const Acked& acked : group.acked) {
    if (group.branches.Keeps(era.era, group.cut, acked.dot, group.logs)) continue;
    const Made& made = group.logs.at(acked.dot.origin).at(acked.dot.seq.value() - 1);
    if (made.payload.empty()) continue;
    Owed& owed = entries.emplace_back(Owed{{Branches::OriginOf(acked.dot.origin), acked.dot.seq},
                                           {made.stamp, made.payload},
                                           group.makers.at(acked.dot.origin),
                                           {}});
    for (const NodeId node : group.latest_mode.absent) {
      if (IsOnDiskOf(node, era, acked.dot)) owed.holders.push_back(node);
    }
  }
  return entries;
}

bool Eras::PrefixKeeps(NodeId node, EraId era, OriginAt last, const Owed& owed) const {
  const Group& group = groups_.at(era);
  const std::vector<Made>& older = group.logs.at(owed.dot.origin);
  const std::uint64_t at = owed.dot.seq.value() - 1;
  const bool is_older = at < older.size() && older[at].stamp == owed.entry.stamp &&
                        older[at].payload == owed.entry.payload;
  return group.branches.Keeps(era.era, group.branches.Resolve(node, WithSeq({}, last)),
                              is_older ? owed.dot : group.branches.OnNewer(owed.dot), group.logs);
}

bool Eras::WasCreated(EraId era, OriginAt dot, const OriginEntry& entry) const {
  if (!IsTracked(era)) return IsKnown(era);
  return std::ranges::any_of(groups_.at(era).logs, [&](const auto& log) {
    if (Branches::OriginOf(log.first) != dot.origin || dot.seq.value() > log.second.size())
      return false;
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
    const Concerning about(verdicts_, number.group);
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
