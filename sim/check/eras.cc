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
  const VersionVector& durable = node.durable[group];
  if (const auto* entries = std::get_if<EraEntries>(&gossip.message)) {
    const OriginAt last{entries->origin,
                        OriginSeq(entries->before.seq.value() + entries->entries.size())};
    verdicts_.Expect(Check::kShownIsDurable, durable.Holds(last), [&] {
      return absl::StrCat(Where(id, group), "sends ", Show(last), ", its disk holds ",
                          Render(durable));
    });
  } else if (const auto* have = std::get_if<EraHave>(&gossip.message)) {
    const bool holds = std::all_of(
        have->have.origins().begin(), have->have.origins().end(),
        [&](const OriginAt& last) { return HoldsUpTo(node, group, last.origin) >= last.seq; });
    verdicts_.Expect(Check::kShownIsDurable, holds, [&] {
      return absl::StrCat(Where(id, group), "reports holding ", Render(have->have),
                          ", its disk holds ", Render(durable));
    });
    node.promised[group].Join(have->have);
    fences_.OnSaid(id, number, gossip.era, *have);
  }
}

void Eras::OnMode(NodeId node, GroupId number, const ModeState& mode, const Configuration& now) {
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
    if (later == log.begin()) continue;
    const OriginAt last{each.first, OriginSeq(static_cast<std::uint64_t>(later - log.begin()))};
    // What a lost node goes on making nobody takes.
    const bool is_lost = StandsOnlyWithLost(number, last);
    verdicts_.Expect(Check::kCollected, is_lost || AllHold(number, last), [&] {
      return absl::StrCat(Where(id, number), "drops tombstones up to ", collect->upto.value(), ", ",
                          Show(last), " is older and is on ", HoldersOf(number, last),
                          " disks, not on those of all members");
    });
  }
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
  const Digest known =
      group->second.states.try_emplace({merged.digest().value, applied}, state).first->second;
  verdicts_.Expect(Check::kMergeOfVector, known == state, [&] {
    return absl::StrCat(Where(id, number), "its state at ", Render(merged),
                        " differs from the first state seen there");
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
    for (const Acked& acked : group.acked) {
      if (acked.copies <= wiped) continue;  // all who held it may have lost their disks
      const EraId at = number;
      verdicts_.Expect(Check::kFate, HoldersOf(at, acked.dot) > 0, [&] {
        return absl::StrCat("g", at.group.value(), " era ", at.era, ": ", Show(acked.dot),
                            " was acknowledged, but is on no disk");
      });
    }
  }
}

}  // namespace quorate::sim
