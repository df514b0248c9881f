#include "engine/replica/digest_tally.h"

#include <algorithm>

namespace quorate {

void DigestTally::Add(NodeId member, Index index, Sample sample) {
  std::map<Index, Sample>& samples = members_[member].samples;
  samples.insert_or_assign(index, sample);
  if (samples.size() > max_samples_) samples.erase(samples.begin());
}

std::optional<DigestTally::Sample> DigestTally::Find(NodeId member, Index index) const {
  const auto known = members_.find(member);
  if (known == members_.end()) return std::nullopt;
  const auto sample = known->second.samples.find(index);
  if (sample == known->second.samples.end()) return std::nullopt;
  return sample->second;
}

void DigestTally::Keep(const Configuration& members) {
  std::erase_if(members_, [&](const auto& one) { return !members.IsMember(one.first); });
}

bool DigestTally::HasMajority(const NodeSet& voters, Index index, Digest digest) const {
  NodeSet witnesses;
  for (const NodeId voter : voters) {
    const std::optional<Sample> sample = Find(voter, index);
    if (sample && sample->digest == digest) Insert(witnesses, sample->witness);
  }
  return 2 * witnesses.size() > voters.size();
}

DigestTally::Verdict DigestTally::Compare(const Configuration& members, Index index) {
  const std::optional<Sample> own = Find(self_, index);
  if (!own) return Verdict::kOpen;
  Verdict verdict = Verdict::kOpen;
  bool all_agree = true;
  for (const NodeId node : members.Members()) {
    const std::optional<Sample> sample = Find(node, index);
    const bool agrees = sample && sample->digest == own->digest;
    all_agree = all_agree && agrees;
    if (!sample) continue;
    if (Member& member = members_.at(node); index >= member.compared_at) {
      member.compared_at = index;
      member.differs = !agrees;
    }
    const bool wins = HasMajority(members.incoming, index, sample->digest) &&
                      (!members.joint() || HasMajority(members.outgoing, index, sample->digest));
    // A single voter is a majority, but it can neither outvote another replica nor confirm a copy of itself.
    const bool has_two_voters = members.incoming.size() > 1 || members.outgoing.size() > 1;
    if (wins && has_two_voters) verdict = agrees ? Verdict::kConfirmed : Verdict::kDiverged;
  }
  return all_agree ? Verdict::kConfirmed : verdict;
}

bool DigestTally::Agrees(NodeId member, Index index) const {
  const std::optional<Sample> own = Find(self_, index);
  const std::optional<Sample> other = Find(member, index);
  return own && other && own->digest == other->digest;
}

std::size_t DigestTally::CountDiffering(Index index) const {
  const std::optional<Sample> own = Find(self_, index);
  return static_cast<std::size_t>(std::ranges::count_if(members_, [&](const auto& member) {
    const std::optional<Sample> other = Find(member.first, index);
    return own && other && own->digest != other->digest;
  }));
}

NodeSet DigestTally::Disagreeing(const Configuration& members) const {
  NodeSet disagreeing;
  for (const auto& [node, member] : members_) {
    if (member.differs && members.IsMember(node)) Insert(disagreeing, node);
  }
  return disagreeing;
}

}  // namespace quorate
