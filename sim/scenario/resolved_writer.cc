// Writes a resolved scenario. Settings that have their default value are omitted.
#include "sim/scenario/fields.h"
#include "sim/scenario/json_codec.h"
#include "sim/scenario/script_text.h"

namespace quorate::sim {
namespace {

// Adds the settings of one group to `out`; `group` ends with a dot.
MemberWriter WriteSettings(const RunConfig& config, std::string_view group, MemberWriter out = {}) {
  for (const Field& field : Fields()) {
    const PerRun* const target = std::get_if<PerRun>(&field.target);
    if (target == nullptr || !target->get || !field.path.starts_with(group)) continue;
    const std::string key = field.path.substr(group.size());
    if (key.contains('.')) continue;
    const std::int64_t value = target->get(config);
    std::string text = field.unit == Unit::kWord ? "" : Render(field.unit, value);
    for (const auto& [word, number] : field.words) {
      if (number == value) text = QuoteJson(word);
    }
    const bool always = key == "nodes" || key == "horizon" || key == "clients";
    if (always || text != field.fallback) out.Add(key, text);
  }
  return out;
}

std::string WriteCluster(const RunConfig& config) {
  const Options& options = config.cluster.options;
  MemberWriter timeout;
  timeout.Add("election_timeout",
              JoinJson("[]", {Render(Unit::kDuration, options.election_timeout_min.ns),
                              Render(Unit::kDuration, options.election_timeout_max.ns)}));
  MemberWriter cluster = WriteSettings(config, "cluster.");
  cluster.Add("options", WriteSettings(config, "cluster.options.", timeout).Text());
  const MemberWriter service = WriteSettings(config, "cluster.service.");
  if (!service.members.empty()) cluster.Add("service", service.Text());
  std::vector<std::string> namespaces;
  for (std::size_t i = 1; i < config.namespaces.size(); ++i) {
    MemberWriter one;
    one.Add("name", QuoteJson(config.namespaces[i].name));
    if (config.namespaces[i].mode == Mode::kEventual) one.Add("mode", "\"eventual\"");
    namespaces.push_back(one.Text());
  }
  if (!namespaces.empty()) cluster.Add("namespaces", JoinJson("[]", namespaces));
  return cluster.Text();
}

}  // namespace

std::string WriteResolved(std::string_view name, std::string_view about, const RunConfig& config) {
  MemberWriter file;
  file.Add("format", "1");
  file.Add("resolved", Cat(kResolvedVersion));
  file.Add("name", QuoteJson(name));
  file.Add("about", QuoteJson(about));
  file.Add("time", WriteSettings(config, "time.").Text());
  file.Add("cluster", WriteCluster(config));
  MemberWriter budget;
  budget.Add("over_budget", config.budget.over_budget ? "true" : "false");
  file.Add("budget", WriteSettings(config, "budget.", budget).Text());
  for (const char* group : {"network", "disk", "workload"}) {
    const MemberWriter settings = WriteSettings(config, Cat(group, "."));
    if (!settings.members.empty()) file.Add(group, settings.Text());
  }
  if (config.has_programs()) file.Add("programs", WriteSettings(config, "programs.").Text());
  MemberWriter checks;
  if (auto names = config.checks.linearizable; names != std::vector<std::string>{"*"}) {
    for (std::string& each : names) each = QuoteJson(each);
    checks.Add("linearizable", JoinJson("[]", names));
  }
  file.Add("checks", WriteSettings(config, "checks.", checks).Text());
  std::vector<std::string> entries;
  entries.reserve(config.schedule.size());
  for (const ScheduleEntry& entry : config.schedule) entries.push_back(WriteEntry(entry));
  file.Add("schedule", JoinJson("[]", entries, AsLines{2}));
  file.Add("script", WriteScript(config));
  return file.Text(AsLines{0}) + "\n";
}

}  // namespace quorate::sim
