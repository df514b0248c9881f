#include "sim/cli/feature_meetings.h"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>

#include "sim/report/fault_traits.h"

namespace quorate::sim {
namespace {

struct CounterAlias {
  std::string_view counter;
  std::string_view feature;
};

// Operations that are not reads or writes of keys.
constexpr auto kOperationAliases = std::to_array<CounterAlias>({
    {"members_changed", "op.replace_member"},
    {"namespace_dropped", "op.drop_namespace"},
    {"quota_set", "op.set_quota"},
    {"retry", "op.retry"},
});

constexpr auto kFeatureMarks = std::to_array<std::string_view>({
    "era.conflict",
    "era.over_quota",
    "era.tombstones_collected",
    "expiry.by_the_log",
    "expiry.collected",
    "group.fell_asleep",
    "kv.over_quota",
    "kv.unknown_session_refused",
    "leader.changed",
    "log.suffix_overwritten",
    "members.changed",
    "members.joint",
    "mode.became_eventual",
    "mode.became_strong",
    "mode.given_up",
    "snapshot.installed",
    "transfer.done",
});

std::string FeatureOfFault(const std::string& counter) {
  if (counter.starts_with("outside.")) return "";  // how a run ends, after the faults
  if (counter == "promise.broken") return "";
  if (counter.starts_with("scheduled.")) return TraitsOfFault(counter).random_key;
  if (!counter.starts_with("network.partition.")) return counter;
  if (counter.ends_with(".one_way")) return "network.partition.one_way";
  return counter.ends_with(".flapping") ? counter : "";  // shapes are not told apart
}

std::string FeatureOfOperation(const std::string& counter) {
  if (counter.starts_with("ok.")) return "op" + counter.substr(2);
  const auto* alias = std::ranges::find(kOperationAliases, counter, &CounterAlias::counter);
  return alias == kOperationAliases.end() ? "" : std::string(alias->feature);
}

std::string FeatureOfMark(const std::string& mark) {
  const bool listed = std::ranges::contains(kFeatureMarks, mark);
  return listed || mark.starts_with("burst.") ? mark : "";
}

}  // namespace

std::vector<std::string> FeaturesOfRun(const RunResult& result) {
  std::set<std::string> features;
  const auto add = [&features](const Counters& counters, const auto& feature_of) {
    for (const auto& [name, count] : counters) {
      if (count > 0) features.insert(feature_of(name));
    }
  };
  add(result.injected, FeatureOfFault);
  add(result.operations, FeatureOfOperation);
  add(result.marks, FeatureOfMark);
  features.erase("");
  return {features.begin(), features.end()};
}

std::size_t FeatureMeetings::IdOf(const std::string& feature) {
  const auto [at, is_new] = ids_.try_emplace(feature, ids_.size());
  if (is_new) met_.emplace_back(ids_.size());
  return at->second;
}

void FeatureMeetings::AddRun(const std::vector<std::string>& features) {
  std::vector<std::size_t> ids;
  for (const std::string& feature : features) {
    const std::size_t id = ids.emplace_back(IdOf(feature));
    for (const std::size_t other : ids) met_[std::max(id, other)][std::min(id, other)] = true;
  }
}

void FeatureMeetings::Add(const FeatureMeetings& other) {
  const std::vector<std::string> features = other.Features();
  for (const std::string& a : features) {
    for (const std::string& b : features) {
      if (a <= b && other.Met(a, b)) AddRun({a, b});
    }
  }
}

std::vector<std::string> FeatureMeetings::Features() const {
  std::vector<std::string> features;
  features.reserve(ids_.size());
  for (const auto& [feature, id] : ids_) features.push_back(feature);
  return features;
}

bool FeatureMeetings::Met(const std::string& a, const std::string& b) const {
  const auto [low, high] = std::minmax(ids_.at(a), ids_.at(b));
  return met_[high][low];
}

std::vector<std::pair<std::string, std::string>> FeatureMeetings::NeverMet() const {
  std::vector<std::pair<std::string, std::string>> missing;
  const std::vector<std::string> features = Features();
  for (const std::string& a : features) {
    for (const std::string& b : features) {
      if (a < b && !Met(a, b)) missing.emplace_back(a, b);
    }
  }
  return missing;
}

}  // namespace quorate::sim
