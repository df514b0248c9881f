#include "sim/explore/explorer.h"

#include <algorithm>
#include <set>
#include <utility>

#include "engine/base/prf.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kFreshPercent = 50;
constexpr std::uint64_t kUniformFilePercent = 15;  // of fresh runs
// Of derived runs. The others begin at the state of a node.
constexpr std::uint64_t kMarkPercent = 50;
constexpr std::uint64_t kPairPercent = 35;
constexpr std::uint64_t kRedrawPercent = 15;
// Of branches.
constexpr std::uint64_t kFaultPercent = 60;
constexpr std::uint64_t kEarlyEndPercent = 75;
constexpr std::uint64_t kTournamentSize = 16;  // random features, of which the rarest is taken
constexpr std::size_t kMaxVariationSteps = 6;
constexpr std::uint64_t kSalts = 1'000'000'000;
constexpr std::uint64_t kRewardUnit = std::uint64_t{1} << 24;
constexpr std::uint64_t kSetupEvents = 500;  // what starting a run costs, in events

}  // namespace

class Explorer::Dice {
 public:
  explicit Dice(std::uint64_t seed) : seed_(seed) {}
  std::uint64_t Bits() { return Prf(seed_, NameKey("explore"), 0, count_++); }
  std::uint64_t Below(std::uint64_t n) { return quorate::Below(Bits(), n); }
  bool Percent(std::uint64_t percent) { return Below(100) < percent; }

 private:
  const std::uint64_t seed_;
  std::uint64_t count_ = 0;
};

Explorer::Explorer(const std::vector<Scenario>& scenarios, std::vector<RunPlan> corpus)
    : scenarios_(scenarios), corpus_(std::move(corpus)), yields_(scenarios.size()) {}

RunPlan Explorer::Next(std::uint64_t fresh_seed) {
  const std::uint64_t position = planned_++;
  if (position < corpus_.size()) return corpus_[position];
  const std::uint64_t files = scenarios_.size();
  if (position - corpus_.size() < 2 * files) return {position % files, fresh_seed};
  Dice dice(fresh_seed);
  Feature* const feature = dice.Percent(kFreshPercent) ? nullptr : PickFeature(dice);
  if (feature == nullptr) return {PickFile(dice), fresh_seed};
  ++feature->picks;
  return Derive(*feature, dice);
}

std::uint64_t Explorer::PickFile(Dice& dice) const {
  const bool ignores_reward = dice.Percent(kUniformFilePercent);
  std::vector<std::int64_t> weights;
  weights.reserve(yields_.size());
  for (const FileYield& yield : yields_) {
    const std::uint64_t per_event = yield.reward * 1024 / (yield.events + kSetupEvents);
    weights.push_back(1 + (ignores_reward ? 0 : static_cast<std::int64_t>(per_event)));
  }
  return PickWeighted(weights, dice.Bits());
}

Explorer::Feature* Explorer::PickFeature(Dice& dice) {
  const std::uint64_t percent = dice.Below(100);
  const FeatureClass feature_class = percent < kMarkPercent ? FeatureClass::kMark
                                     : percent < kMarkPercent + kPairPercent
                                         ? FeatureClass::kMarkPair
                                         : FeatureClass::kNodeState;
  std::vector<Feature>& features = tables_.at(static_cast<std::size_t>(feature_class)).features;
  Feature* rarest = nullptr;
  for (std::uint64_t i = 0; i < kTournamentSize && !features.empty(); ++i) {
    Feature& feature = features[dice.Below(features.size())];
    if (feature.example == nullptr) continue;
    if (rarest == nullptr || feature.runs + feature.picks < rarest->runs + rarest->picks)
      rarest = &feature;
  }
  return rarest;
}

RunPlan Explorer::Derive(const Feature& feature, Dice& dice) const {
  RunPlan plan = *feature.example;
  Variation& variation = plan.variation;
  variation.end_ns = 0;
  const std::uint64_t salt = dice.Below(kSalts);
  if (dice.Percent(kRedrawPercent)) {
    variation.branches.clear();
    if (variation.redraws.size() == kMaxVariationSteps) variation.redraws.pop_back();
    variation.redraws.push_back(salt);
    return plan;
  }
  // Half of the branches begin up to a second early, so that the feature is reached in another way.
  const std::uint64_t early_ns =
      dice.Percent(50) ? 0 : dice.Below(std::uint64_t{1} << (20 + dice.Below(11)));
  Branch branch{dice.Percent(kFaultPercent) ? BranchKind::kFault : BranchKind::kPlain,
                std::max<std::int64_t>(feature.at_ns - static_cast<std::int64_t>(early_ns), 0),
                salt};
  if (variation.branches.size() == kMaxVariationSteps)
    branch.at_ns = std::min(branch.at_ns, variation.branches.back().at_ns);
  variation = variation.With(branch);
  // Healing soon after the feature saves time, and tests the recovery from it.
  if (dice.Percent(kEarlyEndPercent)) {
    const std::uint64_t bits = dice.Percent(30) ? 18 + dice.Below(12) : 31 + dice.Below(2);
    variation.end_ns =
        feature.at_ns + 1 + static_cast<std::int64_t>(dice.Below(std::uint64_t{1} << bits));
  }
  return plan;
}

void Explorer::Learn(const RunPlan& plan, std::uint64_t events,
                     const std::vector<Sighting>& sightings, bool has_passed) {
  Dice dice(learned_);
  // Before its last branch, a derived run repeats one that has been counted.
  const bool is_all_new = learned_++ < corpus_.size() || plan.variation.branches.empty();
  const std::int64_t new_after_ns = is_all_new ? -1 : plan.variation.branches.back().at_ns;
  const auto example =
      has_passed && !scenarios_[plan.file].script ? std::make_shared<const RunPlan>(plan) : nullptr;
  std::uint64_t reward = 0;
  for (const Sighting& sighting : sightings) {
    if (sighting.at_ns <= new_after_ns) continue;
    FeatureTable& table = tables_.at(static_cast<std::size_t>(sighting.feature_class));
    const auto [position, is_new] =
        table.positions.try_emplace(sighting.key, table.features.size());
    if (is_new) table.features.emplace_back();
    Feature& feature = table.features[position->second];
    ++feature.runs;
    if (sighting.feature_class == FeatureClass::kMark) reward += kRewardUnit / feature.runs;
    // Examples keep changing, so that derived runs do not all share one prefix.
    if (example != nullptr &&
        (feature.example == nullptr || dice.Percent(plan.variation.empty() ? 100 : 25))) {
      feature.example = example;
      feature.at_ns = sighting.at_ns;
    }
  }
  if (!plan.variation.empty()) return;
  // Rewards fall as the counts grow. Scaling by the number of runs keeps old and new ones comparable.
  FileYield& yield = yields_[plan.file];
  yield.reward += (example == nullptr ? 0 : reward / 1024 * learned_) - yield.reward / 16;
  yield.events += events + kSetupEvents - yield.events / 16;
}

std::vector<RunPlan> Explorer::Corpus(std::size_t max_runs) const {
  std::vector<std::vector<const Feature*>> by_class;
  for (const FeatureTable& table : tables_) {
    std::vector<const Feature*>& sorted = by_class.emplace_back();
    for (const Feature& feature : table.features) {
      if (feature.example != nullptr) sorted.push_back(&feature);
    }
    std::ranges::stable_sort(sorted, {}, &Feature::runs);
  }
  std::vector<RunPlan> corpus;
  std::set<RunPlan> taken;
  const std::size_t ranks =
      std::ranges::max(by_class, {}, &std::vector<const Feature*>::size).size();
  for (std::size_t rank = 0; rank < ranks; ++rank) {
    for (const std::vector<const Feature*>& sorted : by_class) {
      if (corpus.size() == max_runs) return corpus;
      if (rank < sorted.size() && taken.insert(*sorted[rank]->example).second)
        corpus.push_back(*sorted[rank]->example);
    }
  }
  return corpus;
}

}  // namespace quorate::sim
