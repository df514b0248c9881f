// tools/cli/bench_data.h — the keys and values of a benchmark. Shared by `quorate bench` and the load generator for etcd,
// so that all systems receive the same data.
//
// Model: keys are numbered from 0. All choices follow from the seed. Which keys are popular does not depend on the seed.
// Threads: one.
// Source: Gray et al., "Quickly Generating Billion-Record Synthetic Databases" (1994), for the Zipfian ranks; Cooper et
//   al., "Benchmarking Cloud Serving Systems with YCSB" (2010), for their scrambling and for the mixes.
#pragma once
#include <cmath>
#include <cstdint>
#include <cstring>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>

#include "engine/base/prf.h"

namespace quorate::cli {

inline constexpr std::uint64_t kYcsbAReadPercent = 50;
inline constexpr std::uint64_t kYcsbBReadPercent = 95;

enum class KeyDistribution : std::uint8_t {
  kUniform,
  kZipfian,
  kEachOnce,  // every key once, in scattered order; then the same order again
};

// The distributions that users can name.
inline std::optional<KeyDistribution> ParseKeyDistribution(std::string_view name) {
  if (name == "uniform") return KeyDistribution::kUniform;
  if (name == "zipfian") return KeyDistribution::kZipfian;
  return std::nullopt;
}

// Ranks with a probability proportional to 1 / (rank + 1)^0.99. As in YCSB, there are ten billion of them, however many
// keys they are hashed to, so the most popular key always receives about 3.8% of the requests.
class ZipfianRanks {
 public:
  // `bits` are uniformly random.
  std::uint64_t Rank(std::uint64_t bits) const {
    const double fraction = static_cast<double>(bits >> 11) * 0x1p-53;
    if (fraction * kZeta < 1) return 0;
    if (fraction * kZeta < zeta_of_two_) return 1;
    return static_cast<std::uint64_t>(kRanks *
                                      std::pow(1 - eta_ * (1 - fraction), 1 / (1 - kSkew)));
  }

 private:
  static constexpr double kSkew = 0.99;
  static constexpr double kRanks = 1e10;
  static constexpr double kZeta = 26.469028;  // the sum of the weights of all ranks

  double zeta_of_two_ = 1 + std::pow(2, -kSkew);
  double eta_ = (1 - std::pow(2 / kRanks, 1 - kSkew)) / (1 - zeta_of_two_ / kZeta);
};

struct BenchDataOptions {
  std::uint64_t keys = 100'000;  // at least 1
  KeyDistribution distribution = KeyDistribution::kUniform;
  std::size_t value_bytes = 256;
  std::size_t random_percent = 0;  // of each value, at most 100; the rest is one repeated byte
  std::uint64_t seed = 0;
};

class BenchData {
 public:
  explicit BenchData(const BenchDataOptions& options)
      : options_(options),
        state_(Mix(options.seed)),
        stride_(ScatteringStride(options.keys)),
        value_(options.value_bytes, 'v') {}

  std::uint64_t NextKey() {
    switch (options_.distribution) {
      case KeyDistribution::kUniform:
        return Below(NextBits(), options_.keys);
      case KeyDistribution::kZipfian:
        return Below(Mix(ranks_.Rank(NextBits())), options_.keys);
      case KeyDistribution::kEachOnce:
        break;
    }
    position_ = (position_ + stride_) % options_.keys;
    return position_;
  }

  // Valid until the next call.
  std::string_view NextValue() {
    const std::size_t random_bytes = value_.size() * options_.random_percent / 100;
    for (std::size_t at = 0; at < random_bytes; at += sizeof(std::uint64_t)) {
      const std::uint64_t bits = NextBits();
      if (random_bytes - at >= sizeof bits) {
        std::memcpy(&value_[at], &bits, sizeof bits);  // a constant size avoids a call
      } else {
        std::memcpy(&value_[at], &bits, random_bytes - at);
      }
    }
    return value_;
  }

  // True in `percent` of the calls.
  bool NextChance(std::uint64_t percent) { return Below(NextBits(), 100) < percent; }

 private:
  // Coprime to `keys`, so that it visits all of them, and near their golden section, so that it spreads evenly.
  static std::uint64_t ScatteringStride(std::uint64_t keys) {
    auto stride = static_cast<std::uint64_t>(static_cast<double>(keys) * 0.618034);
    while (std::gcd(stride, keys) != 1) ++stride;
    return stride;
  }

  std::uint64_t NextBits() { return Mix(++state_); }

  BenchDataOptions options_;
  ZipfianRanks ranks_;
  std::uint64_t state_;
  std::uint64_t stride_;
  std::uint64_t position_ = 0;
  std::string value_;
};

}  // namespace quorate::cli
