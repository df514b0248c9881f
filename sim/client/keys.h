// sim/client/keys.h — the keys that clients use.
//
// Model: most are "k10000", "k10001" and so on for key operations, and "s10000", "s10001" for pipelines. The seed makes some
//   of them awkward: empty, binary, very long, or prefixes of each other. The two kinds of client share no key.
#pragma once
#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/numbers.h"
#include "engine/base/prf.h"
#include "sim/scenario/config.h"
#include "sim/shared/choice.h"

namespace quorate::sim {

// In the order of their numbers. In a quarter of the runs the first ones are awkward.
class OperationKeys {
 public:
  OperationKeys(const RunConfig& config, ChoiceSeed seed) {
    using std::string_literals::operator""s;
    if (Choice(seed, "client.keys", kWholeRun).Below(4) != 0) return;
    std::string long_key = "k0";
    long_key.resize(std::clamp<std::size_t>(config.cluster.options.kv.max_key_bytes, 3, 300), '~');
    awkward_ = {""s, "k"s, "k\0"s, "k\0\0"s, "k\r\n\""s, long_key, "k1"s, "k1000"s};
    if (config.workload.connections.clients > 0) awkward_.erase(awkward_.begin());
  }

  std::string NameOf(std::uint64_t number) const {
    return number < awkward_.size() ? awkward_[number] : "k" + std::to_string(kFirst + number);
  }
  // nullopt: it is none of these keys.
  std::optional<std::uint64_t> NumberOf(const std::string& key) const {
    auto number = static_cast<std::uint64_t>(std::ranges::find(awkward_, key) - awkward_.begin());
    if (number < awkward_.size()) return number;
    const bool is_numbered =
        key.starts_with('k') && absl::SimpleAtoi(key.substr(1), &number) && number >= kFirst;
    if (!is_numbered || NameOf(number - kFirst) != key) return std::nullopt;
    return number - kFirst;
  }

 private:
  static constexpr std::uint64_t kFirst = 10'000;
  std::vector<std::string> awkward_;
};

class PipelineKeys {
 public:
  PipelineKeys(const RunConfig& config, ChoiceSeed seed)
      : table_(static_cast<std::uint64_t>(config.workload.keys), config.workload.skew_parts),
        salt_(Choice(seed, "connection.keys", kWholeRun).Bits()),
        long_bytes_(std::min<std::size_t>(config.cluster.options.kv.max_key_bytes, 300)) {}

  std::string Pick(std::uint64_t bits) const {
    using std::string_view_literals::operator""sv;
    constexpr std::array kAwkward = {""sv,      "s"sv,        "s\0"sv,      "s\0\0"sv,
                                     "s1"sv,    "s1000"sv,    "s10000\0"sv, "s\r\n\""sv,
                                     "s\xff"sv, "s\xff\xff"sv};
    const std::uint64_t index = table_.Pick(bits);
    const std::uint64_t form = Below(Mix(salt_, index), 3 * (kAwkward.size() + 1));
    if (form < kAwkward.size()) return std::string(kAwkward[form]);
    std::string key = "s" + std::to_string(10'000 + index);
    if (form == kAwkward.size()) key.resize(std::max(key.size(), long_bytes_), '\x80');
    return key;
  }

 private:
  SkewTable table_;
  std::uint64_t salt_;
  std::size_t long_bytes_;
};

}  // namespace quorate::sim
