#include "sim/scenario/variation.h"

#include <algorithm>
#include <array>
#include <charconv>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "engine/base/prf.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::uint64_t kSettingsPerRedrawn = 6;
constexpr std::array<std::string_view, 3> kBranchKindNames = {"branch", "fault", "thin"};

template <class Number>
bool ParseDecimal(const std::string& text, Number& number) {
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size();
}

bool AddVariationStep(const std::string& step, Variation& variation) {
  const std::vector<std::string> parts = absl::StrSplit(step, ':');
  if (parts[0] == "redraw")
    return parts.size() == 2 && ParseDecimal(parts[1], variation.redraws.emplace_back());
  if (parts[0] == "end")
    return parts.size() == 2 && ParseDecimal(parts[1], variation.end_ns) && variation.end_ns > 0;
  const auto* const name = std::ranges::find(kBranchKindNames, parts[0]);
  if (name == kBranchKindNames.end() || parts.size() != 3) return false;
  const std::int64_t previous_ns =
      variation.branches.empty() ? -1 : variation.branches.back().at_ns;
  Branch& branch = variation.branches.emplace_back();
  branch.kind = static_cast<BranchKind>(name - kBranchKindNames.begin());
  return ParseDecimal(parts[1], branch.at_ns) && branch.at_ns > previous_ns &&
         ParseDecimal(parts[2], branch.salt);
}

}  // namespace

Variation Variation::With(const Branch& branch) const {
  Variation result = *this;
  std::erase_if(result.branches, [&](const Branch& old) { return old.at_ns >= branch.at_ns; });
  result.branches.push_back(branch);
  return result;
}

std::uint64_t Variation::SeedOfSetting(std::uint64_t seed, std::uint64_t key) const {
  for (const std::uint64_t salt : redraws) {
    if (Below(Mix(salt, key), kSettingsPerRedrawn) == 0) seed = Mix(seed, salt);
  }
  return seed;
}

std::string Render(const Variation& variation) {
  std::vector<std::string> steps;
  steps.reserve(variation.redraws.size() + variation.branches.size() + 1);
  for (const std::uint64_t salt : variation.redraws) steps.push_back(Cat("redraw:", salt));
  for (const Branch& branch : variation.branches) {
    steps.push_back(Cat(kBranchKindNames.at(static_cast<std::size_t>(branch.kind)), ":",
                        branch.at_ns, ":", branch.salt));
  }
  if (variation.end_ns > 0) steps.push_back(Cat("end:", variation.end_ns));
  return absl::StrJoin(steps, ",");
}

absl::StatusOr<Variation> ParseVariation(std::string_view text) {
  Variation variation;
  if (text.empty()) return variation;
  const std::vector<std::string> steps = absl::StrSplit(std::string(text), ',');
  for (const std::string& step : steps) {
    if (AddVariationStep(step, variation)) continue;
    return absl::InvalidArgumentError(
        Cat("\"", step,
            "\" must be redraw:SALT, end:NANOSECONDS, or branch, fault or thin with "
            ":NANOSECONDS:SALT in ascending order of time"));
  }
  return variation;
}

}  // namespace quorate::sim
