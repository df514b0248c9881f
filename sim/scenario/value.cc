#include "sim/scenario/value.h"

#include <algorithm>
#include <array>
#include <limits>
#include <optional>

#include "engine/base/match.h"
#include "sim/scenario/json_codec.h"

namespace quorate::sim {
namespace {

// Reads the parts of one field's value; the path grows as it goes down.
class ValueReader {
 public:
  explicit ValueReader(const Field& field) : field_(field) {}

  std::int64_t Number(const JsonInput& in) const {
    for (const auto& [word, value] : field_.words) {
      if (in.json.kind == JsonKind::kText && in.json.text == word) return value;
    }
    const absl::StatusOr<std::int64_t> value = ParseScalar(field_.unit, in.json);
    if (value.ok() && *value >= field_.low && *value <= field_.high) return *value;
    in.Fail(value.ok() ? Cat("must be between ", Render(field_.unit, field_.low), " and ",
                             Render(field_.unit, field_.high))
                       : WithWords(std::string(value.status().message())));
    return 0;
  }

  DrawRule Draw(const JsonInput& in, bool may_be_off) const {
    DrawRule draw;
    if (in.json.kind != JsonKind::kObject) {
      draw.low = draw.high = Number(in);
      return draw;
    }
    const bool is_list = in.Has("one_of");
    in.Check(is_list || in.Has("swarm"), "a draw needs \"swarm\" or \"one_of\"");
    in.EachMember([&](const std::string& key, const JsonInput& value) {
      if (key == "swarm" && !is_list) {
        if (!value.Check(value.json.items.size() == 2, "must be [lowest, highest]")) return;
        draw.low = Number(value.Item(0));
        draw.high = Number(value.Item(1));
        value.Check(draw.low <= draw.high, "the lowest is above the highest");
      } else if (key == "scale" && !is_list) {
        draw.scale = static_cast<decltype(draw.scale)>(Word(value, kScales));
      } else if (key == "one_of") {
        value.Check(!value.json.items.empty(), "must be a list of at least one value");
        value.EachItem([&](const JsonInput& item) { draw.options.push_back(Number(item)); });
      } else if (value.Check(key == "off" && may_be_off, "unknown key")) {
        draw.off = value.Probability();
      }
    });
    if (draw.scale == Scale::kLog && draw.low <= 0)
      in.Member("swarm").Fail("a \"log\" scale must begin above zero");
    return draw;
  }

  DistRule Dist(const JsonInput& in) const {
    if (in.Has("dist")) return Distribution(in);
    DistRule rule;
    if (in.json.kind != JsonKind::kArray) {
      rule.mean = Draw(in, true);
      rule.off = std::exchange(rule.mean.off, 0);
      rule.min = rule.max = rule.mean;
    } else if (in.Check(in.json.items.size() == 2, "must be [lowest, highest]")) {
      rule.kind = DistKind::kUniform;
      rule.min = Draw(in.Item(0), false);
      rule.max = Draw(in.Item(1), false);
      in.Check(HighestOf(rule.min) <= LowestOf(rule.max), "the lowest is above the highest");
    }
    return rule;
  }

 private:
  // In the order of Scale and of DistKind.
  static constexpr std::array kScales = {"linear", "log", "skewed"};
  static constexpr std::array kKinds = {"fixed", "uniform", "exp", "pareto", "log"};

  std::string WithWords(std::string reason) const {
    if (field_.words.empty()) return reason;
    reason += field_.unit == Unit::kWord ? ": " : ", or ";
    for (std::size_t i = 0; i < field_.words.size(); ++i) {
      reason += Cat(i == 0 ? "" : ", ", "\"", field_.words[i].first, "\"");
    }
    return reason;
  }

  static std::size_t Word(const JsonInput& in, WordList words) {
    const std::optional<std::size_t> word = in.FindWord(words);
    if (!word) in.Fail("must be " + ListWords(words, "\"", " or "));
    return word.value_or(0);
  }

  DistRule Distribution(const JsonInput& in) const {
    const JsonInput name = in.Member("dist");
    DistRule rule;
    rule.kind = static_cast<DistKind>(Word(name, kKinds));
    const bool has_mean = rule.kind != DistKind::kUniform && rule.kind != DistKind::kLog;
    in.EachMember([&](const std::string& key, const JsonInput& value) {
      if (key == "off") {
        rule.off = value.Probability();
      } else if (key == "mean" && has_mean) {
        rule.mean = Draw(value, false);
      } else if ((key == "min" || key == "max") && rule.kind != DistKind::kFixed) {
        (key == "min" ? rule.min : rule.max) = Draw(value, false);
      } else if (key != "dist") {
        value.Fail(Cat("unknown key of a \"", name.json.text, "\" distribution"));
      }
    });
    in.Check(!has_mean || in.Has("mean"), "needs \"mean\"");
    in.Check(has_mean || (in.Has("min") && in.Has("max")), "needs \"min\" and \"max\"");
    if (rule.kind == DistKind::kFixed) {
      rule.min = rule.max = rule.mean;
    } else if (in.status.ok()) {
      Complete(in, rule);
    }
    return rule;
  }

  // Fills in the ends that were not named and checks the order of what is there.
  void Complete(const JsonInput& in, DistRule& rule) const {
    if (!in.Has("min")) rule.min.low = rule.min.high = std::max<std::int64_t>(field_.low, 0);
    if (!in.Has("max")) {
      // Further out than 64 random bits reach for an exponential; a thousand means for a Pareto.
      const std::int64_t over = HighestOf(rule.mean) - LowestOf(rule.min);
      const std::int64_t times = rule.kind == DistKind::kPareto ? 1'000 : 64;
      const std::int64_t room = field_.high - LowestOf(rule.min);
      rule.max.low = rule.max.high =
          over > room / times ? field_.high : LowestOf(rule.min) + over * times;
    }
    const bool has_mean = rule.kind == DistKind::kExp || rule.kind == DistKind::kPareto;
    in.Check(!has_mean || HighestOf(rule.min) <= LowestOf(rule.mean), "min is above mean");
    in.Check(!has_mean || HighestOf(rule.mean) <= LowestOf(rule.max), "mean is above max");
    in.Check(HighestOf(rule.min) <= LowestOf(rule.max), "min is above max");
    in.Check(rule.kind != DistKind::kLog || LowestOf(rule.min) > 0,
             "a \"log\" distribution must begin above zero");
  }

  const Field& field_;
};

}  // namespace

absl::StatusOr<Setting> ReadSetting(const Field& field, std::string_view path, const Json& json) {
  absl::Status status;
  const JsonInput in{json, std::string(path), status};
  const ValueReader reader(field);
  Setting setting;
  DrawRule& draw = setting.value.mean;
  std::visit(Match{[&](const PerRun&) { draw = reader.Draw(in, true); },
                   [&](const PerNodeOrLink&) { draw = reader.Draw(in, true); },
                   [&](const PerEvent&) { setting.value = reader.Dist(in); },
                   [&](const PerEventOfEntity&) { setting.value = reader.Dist(in); },
                   [&](const YesOrNo&) { setting.flag = in.Flag(); },
                   [&](const OfScenario&) { draw.low = draw.high = reader.Number(in); },
                   [&](const OffShare&) { draw.low = draw.high = reader.Number(in); },
                   [](const Special&) { UNREACHABLE("special fields have readers"); }},
             field.target);
  if (!status.ok()) return status;
  return setting;
}

const Setting& DefaultOf(const Field& field) {
  static const std::vector<Setting>* const defaults = [] {
    auto* list = new std::vector<Setting>;
    for (const Field& each : Fields()) {
      Setting& setting = list->emplace_back();
      if (std::holds_alternative<Special>(each.target)) continue;
      const absl::StatusOr<Json> json = ParseJson(each.fallback);
      REQUIRE(json.ok());
      absl::StatusOr<Setting> read = ReadSetting(each, each.path, *json);
      REQUIRE(read.ok());
      setting = *std::move(read);
    }
    return list;
  }();
  return (*defaults)[static_cast<std::size_t>(FindField(field.path))];
}

}  // namespace quorate::sim
