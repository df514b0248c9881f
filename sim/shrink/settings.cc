#include "sim/shrink/settings.h"

#include "sim/scenario/fields.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

const RunConfig& DefaultConfig() {
  static const RunConfig config =
      Draw(ParseScenario(R"({"format":1,"about":"The defaults."})", "defaults").value(), 0);
  return config;
}

bool AffectsTheOutcome(std::string_view path) {
  return !path.starts_with("time.") && !path.starts_with("checks.search") &&
         path != "checks.codec" && path != "cluster.nodes" && path != "workload.clients";
}

std::string ValueText(const Field& field, std::int64_t value) {
  for (const auto& [word, number] : field.words) {
    if (number == value) return word;
  }
  return Render(field.unit, value);
}

}  // namespace

std::vector<ChangedSetting> ChangedSettings(const RunConfig& config) {
  std::vector<ChangedSetting> changed;
  for (const Field& field : Fields()) {
    const auto* const target = std::get_if<PerRun>(&field.target);
    if (target == nullptr || !target->get || !AffectsTheOutcome(field.path)) continue;
    const std::int64_t usual = target->get(DefaultConfig());
    if (target->get(config) == usual) continue;
    changed.push_back({Cat(field.path, " ", ValueText(field, target->get(config))),
                       field.unit != Unit::kDuration && !field.path.starts_with("checks."),
                       [target, usual](RunConfig& other) { target->set(other, usual); }});
  }
  const Options& options = config.cluster.options;
  const Options& usual = DefaultConfig().cluster.options;
  if (options.election_timeout_min != usual.election_timeout_min ||
      options.election_timeout_max != usual.election_timeout_max) {
    changed.push_back({Cat("cluster.options.election_timeout ",
                           Render(Unit::kDuration, options.election_timeout_min.ns), " to ",
                           Render(Unit::kDuration, options.election_timeout_max.ns)),
                       false, [&usual](RunConfig& other) {
                         other.cluster.options.election_timeout_min = usual.election_timeout_min;
                         other.cluster.options.election_timeout_max = usual.election_timeout_max;
                       }});
  }
  for (ChangedSetting& setting : changed) std::erase(setting.text, '"');
  return changed;
}

}  // namespace quorate::sim
