#include "sim/check/fences.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::sim {

void Fences::OnMode(NodeId node, GroupId number, const ModeState& mode, const Configuration& now) {
  Switches& era = eras_[{number, mode.era}];
  std::uint32_t& epoch = era.epochs[node];
  epoch = std::max(epoch, mode.epoch);
  if (now.epoch >= era.members_epoch) {
    era.members_epoch = now.epoch;
    era.members = now.Members().size();
    era.needed = era.members - (now.incoming.size() == 1 ? 1 : 0);
  }
  if (mode.phase != Phase::kFenced && mode.phase != Phase::kDraining) return;
  Attempt& attempt =
      era.attempts.try_emplace(mode.fence, Attempt{mode.epoch, {}, mode.absent}).first->second;
  if (mode.phase != Phase::kDraining || attempt.cut) return;
  attempt.cut = mode.cut;
  std::size_t bound = 0;
  for (const auto& one : era.words) {
    const NodeId member = one.first;
    const Word& word = one.second;
    if (word.fence != mode.fence || Contains(mode.absent, member)) continue;
    ++bound;
    verdicts_.Expect(Check::kFence, Contains(era.restored, member) || mode.cut.Covers(word.held),
                     [&] {
                       return absl::StrCat("g", number.value(), ": the cut after the fence at ",
                                           mode.fence.value(), " is ", Render(mode.cut), ", n",
                                           member.value(), " held ", Render(word.held));
                     });
  }
  verdicts_.Expect(Check::kFence, bound + mode.absent.size() >= era.needed, [&] {
    return absl::StrCat("g", number.value(), ": a cut is made when ", bound, " of ", era.members,
                        " members have reported the fence at ", mode.fence.value());
  });
}

void Fences::OnSaid(NodeId node, GroupId number, std::uint32_t of, const EraHave& said) {
  Switches& era = eras_[{number, of}];
  Word& word = era.words[node];
  if (said.fence > word.fence) word = {said.fence, said.have, {}};
  if (word.fence == Index()) return;
  if (said.still && said.fence == word.fence && std::ranges::count(word.still, said.have) == 0)
    word.still.push_back(said.have);
  const auto attempt = era.attempts.find(word.fence);
  if (attempt == era.attempts.end() || Contains(attempt->second.absent, node) ||
      Contains(era.restored, node))
    return;
  VersionVector may = word.held;
  may.Join(era.states);
  if (era.epochs[node] > attempt->second.epoch) return;
  if (attempt->second.cut) may.Join(*attempt->second.cut);
  verdicts_.Expect(Check::kFence, may.Covers(said.have), [&] {
    return absl::StrCat("n", node.value(), " g", number.value(), ": reports holding ",
                        Render(said.have), ", but may hold nothing beyond ", Render(may),
                        " since the fence at ", word.fence.value());
  });
}

void Fences::OnRestored(NodeId node, GroupId group, std::uint32_t era) {
  Insert(eras_[{group, era}].restored, node);
}

void Fences::OnStateSent(GroupId group, std::uint32_t era, const VersionVector& merged) {
  eras_[{group, era}].states.Join(merged);
}

void Fences::OnEnded(GroupId number, std::uint32_t of, const VersionVector& cut) {
  const Switches& era = eras_[{number, of}];
  // Nobody has applied a fence: whether the log may end an era so is the model's to say.
  if (era.attempts.empty()) return;
  const Index fence = era.attempts.rbegin()->first;
  const NodeSet& absent = era.attempts.rbegin()->second.absent;
  const auto still = std::count_if(era.words.begin(), era.words.end(), [&](const auto& one) {
    return one.second.fence == fence && std::ranges::count(one.second.still, cut) > 0 &&
           !Contains(absent, one.first);
  });
  verdicts_.Expect(
      Check::kFence, static_cast<std::size_t>(still) + absent.size() >= era.needed, [&] {
        return absl::StrCat("g", number.value(), ": an era ends with ", Render(cut), " when ",
                            still, " of ", era.members,
                            " members have reported merging exactly that since ", fence.value());
      });
}

}  // namespace quorate::sim
