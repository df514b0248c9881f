// sim/scenario/aim_settings.h — the workloads and settings of aimed runs.
//
// Model: settings are written as in a file. One that the scenario gives is never replaced, and weights count as given if one
//   of their group is.
#pragma once
#include <initializer_list>
#include <string>
#include <string_view>

#include "sim/scenario/scenario.h"

namespace quorate::sim {

// A sequence of random numbers. Use it once in an expression, unless the language fixes the order of evaluation.
class AimDice {
 public:
  explicit AimDice(std::uint64_t seed) : seed_(seed) {}

  std::uint64_t Bits() { return Prf(seed_, NameKey("aim"), kWholeRun, count_++); }
  std::uint64_t Below(std::uint64_t n) { return quorate::Below(Bits(), n); }
  bool OneIn(std::uint64_t n) { return Below(n) == 0; }
  // Both limits are inclusive.
  std::int64_t Between(std::int64_t low, std::int64_t high) {
    return Sample({DistKind::kUniform, low, low, high}, Bits());
  }
  // Each doubling is as likely as the next. Requires: 0 < low <= high.
  std::int64_t LogBetween(std::int64_t low, std::int64_t high) {
    return Sample({DistKind::kLog, low, low, high}, Bits());
  }
  template <class T>
  T Pick(const std::vector<T>& items) {
    return items[Below(items.size())];
  }

 private:
  std::uint64_t seed_;
  std::uint64_t count_ = 0;
};

class AimSettings {
 public:
  explicit AimSettings(Scenario& scenario) : scenario_(scenario) {}

  bool IsGiven(std::string_view path) const;
  DistRule& At(std::string_view path);
  void Set(std::string_view path, std::string_view json);
  // In the unit's integer.
  void Set(std::string_view path, std::int64_t value);
  // Log-uniform, and 0 in the share `off` of the runs. The limits have their units, and no quotes.
  void SetBetween(std::string_view path, std::string_view low, std::string_view high,
                  std::string_view off = "0");
  // Exponentially distributed times, whose mean is drawn likewise.
  void SetTimes(std::string_view path, std::string_view low, std::string_view high,
                std::string_view max);

 private:
  Scenario& scenario_;
};

// Chooses a workload, small limits, and a few extreme settings.
void DrawAimSettings(AimSettings& settings, AimDice& dice);
// Collections keep an eventual namespace's Raft log moving, which can hide a stall.
void RemoveNoKeys(AimSettings& settings);
// Adds clients that mostly use short leases.
void UseLeases(AimSettings& settings, AimDice& dice);

}  // namespace quorate::sim
