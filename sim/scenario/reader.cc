// Reads a scenario: the keys in the file's order by the table, then what only the whole can tell.
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <set>
#include <sstream>
#include <system_error>

#include "engine/base/match.h"
#include "sim/scenario/clock_bound.h"
#include "sim/scenario/field_groups.h"
#include "sim/scenario/json_codec.h"
#include "sim/scenario/mark_table.h"
#include "sim/scenario/nearest.h"
#include "sim/scenario/scenario.h"
#include "sim/scenario/schedule.h"
#include "sim/scenario/schedule_table.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/scenario/units.h"
#include "sim/scenario/value.h"
#include "sim/scenario/zones.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMostBytes = std::size_t{64} << 20;

// The keys that may stand in `group`, each once, in order.
std::vector<std::string> KeysOf(std::string_view group) {
  std::set<std::string> keys;
  const std::string prefix = group == "$" ? "" : Cat(group, ".");
  for (const Field& field : Fields()) {
    if (!field.path.starts_with(prefix)) continue;
    keys.insert(
        field.path.substr(prefix.size(), field.path.find('.', prefix.size()) - prefix.size()));
  }
  return {keys.begin(), keys.end()};
}

std::string UnknownKeyText(std::string_view group, std::string_view key) {
  const std::string best = NearestOf(key, KeysOf(group), 3);
  return best.empty() ? "unknown key" : Cat("unknown key; did you mean \"", best, "\"?");
}

// The shortest period that may be drawn, other than 0 for "never".
std::int64_t ShortestOf(const DrawRule& period) {
  std::int64_t shortest = period.options.empty() ? period.low : HighestOf(period);
  for (const std::int64_t option : period.options) {
    if (option > 0) shortest = std::min(shortest, option);
  }
  return shortest;
}

// Resolved scenarios of earlier releases also have the settings of old cluster versions that they never ran.
bool HadNoEffect(const JsonInput& group, const JsonInput& setting) {
  if (setting.path == "cluster.service.max_optimistic_attempts") return true;
  const Json* const until = group.json.Find("old_release_until");
  return setting.path == "cluster.old_version" && (until == nullptr || until->text == "0ns");
}

class ScenarioReader {
 public:
  explicit ScenarioReader(std::string_view file) {
    scenario_.file = file;
    scenario_.name = std::filesystem::path(scenario_.file).stem().string();
    for (const Field& field : Fields()) scenario_.settings.push_back(DefaultOf(field));
    named_.resize(Fields().size());
    scenario_.namespaces.push_back({"default"});
  }

  absl::StatusOr<Scenario> Read(const Json& json) {
    if (json.kind != JsonKind::kObject) return Complaint("$", "must be an object");
    const Json* const format = json.Find("format");
    if (format == nullptr) return Complaint("format", "is missing; it must be 1");
    const Json* const resolved = json.Find("resolved");
    resolved_ = resolved != nullptr && resolved->text == std::to_string(kResolvedVersion);
    // Of another version every other complaint would be beside the point.
    absl::Status status;
    const JsonInput in{json, "$", status};
    ReadSpecial(in.Member("format"));
    if (resolved != nullptr) ReadSpecial(in.Member("resolved"));
    ReadGroup(in);
    if (status.ok() && resolved_) status = CheckResolved();
    if (status.ok()) ReadLater(in);
    if (status.ok()) status = CheckWhole();
    if (!status.ok()) return status;
    if (scenario_.about.empty())
      return Complaint("about", "is missing: describe the scenario in one sentence");
    FillOffAndShares();
    for (std::size_t i = 0; i < Fields().size(); ++i) {
      const auto* const target = std::get_if<OfScenario>(&Fields()[i].target);
      if (target != nullptr) target->set(scenario_, scenario_.settings[i].value.mean.low);
    }
    return std::move(scenario_);
  }

 private:
  void ReadGroup(const JsonInput& in) {
    in.EachMember([&](const std::string& key, const JsonInput& value) {
      if (resolved_ && HadNoEffect(in, value)) return;
      const int place = FindField(value.path);
      if (place >= 0) return ReadField(static_cast<std::size_t>(place), value);
      if (IsGroup(value.path)) return EnterGroup(value);
      value.Fail(UnknownKeyText(in.path, key));
    });
  }

  void EnterGroup(const JsonInput& in) {
    if (GateOf(in.path) < 0) return ReadGroup(in);
    if (in.json.kind == JsonKind::kNumber && in.json.text == "0") return;  // "full": 0 says never
    in.Check(in.json.kind == JsonKind::kObject, "must be an object, or 0 for never");
    ReadGroup(in);
    if (const auto gate = static_cast<std::size_t>(GateOf(in.path)); !named_[gate])
      in.status.Update(
          Complaint(Fields()[gate].path, "is missing: without it this fault never happens"));
  }

  void ReadField(std::size_t place, const JsonInput& in) {
    const Field& field = Fields()[place];
    named_[place] = true;
    if (std::holds_alternative<Special>(field.target)) return ReadSpecial(in);
    Setting& setting = scenario_.settings[place];
    in.Assign(setting, ReadSetting(field, in.path, in.json));
    in.Check(field.unsupported.empty() || setting == DefaultOf(field), field.unsupported);
  }

  void ReadSpecial(const JsonInput& in) {
    const std::string& path = in.path;
    if (path == "name") return ReadText(in, 100, scenario_.name);
    if (path == "about") return ReadText(in, 1000, scenario_.about);
    if (path == "cluster.namespaces") return ReadNamespaces(in);
    if (path == "marks.require") return ReadMarks(in);
    if (path == "marks.min_share") return ReadMarkShares(in);
    if (path == "format") {
      in.Check(in.json.kind == JsonKind::kNumber && in.json.text == "1", "must be 1");
    } else if (path == "resolved") {
      in.Check(in.json.kind == JsonKind::kNumber && (in.json.text == "0" || resolved_),
               Cat("must be ", kResolvedVersion,
                   ", the version of resolved scenarios that this program reads (or 0)"));
    } else if (path == "expect") {
      in.Check(in.json.text == "pass", "must be \"pass\"; others are not supported yet");
    } else {
      // They speak of nodes and namespaces, which may stand further down.
      REQUIRE(path == "script" || path == "schedule" || path == "checks.linearizable" ||
              path == "checks.converges" || path == "checks.clients" || path == "zones" ||
              path == "aim");
    }
  }

  static void ReadText(const JsonInput& in, std::size_t most, std::string& out) {
    out = in.json.text;
    in.Check(in.json.kind == JsonKind::kText, "must be a string");
    in.Check(!out.empty(), "must not be empty");
    in.Check(out.size() <= most, Cat("is longer than ", most, " bytes"));
    // It is printed as it is.
    const bool plain = std::none_of(out.begin(), out.end(), [](char c) {
      return (static_cast<unsigned char>(c) < 0x20 && c != '\n' && c != '\t') || c == 0x7f;
    });
    in.Check(plain, "has control characters");
  }

  static void ReadList(const JsonInput& in, std::vector<std::string>& out) {
    out.clear();
    in.EachItem([&](const JsonInput& item) {
      ReadText(item, 100, out.emplace_back());
      item.Check(std::ranges::count(out, out.back()) == 1, "is given twice");
    });
  }

  void ReadMarks(const JsonInput& in) {
    ReadList(in, scenario_.required_marks);
    in.EachItem([](const JsonInput& mark) {
      if (!IsMark(mark.json.text)) mark.Fail(UnknownMark(mark.json.text));
    });
  }

  void ReadMarkShares(const JsonInput& in) {
    in.Check(in.json.kind == JsonKind::kObject,
             R"(must be an object, like {"leader.changed": 0.05})");
    in.EachMember([&](const std::string& name, const JsonInput& value) {
      if (!IsMark(name)) in.Fail(UnknownMark(name));
      const std::int64_t share = ParseScalar(Unit::kProbability, value.json).value_or(-1);
      value.Check(share >= 0 && share <= kWhole, "must be a number between 0 and 1");
      scenario_.mark_shares[name] = share;
    });
  }

  void ReadNamespaces(const JsonInput& in) {
    in.Check(in.json.items.size() <= 32, "more than 32 namespaces");
    std::set<std::string> seen;
    in.EachItem([&](const JsonInput& item) {
      NamespaceConfig name_space = ReadNamespace(item);
      item.Member("name").Check(seen.insert(name_space.name).second, "is given twice");
      if (name_space.name != "default") scenario_.namespaces.push_back(std::move(name_space));
    });
  }

  NamespaceConfig ReadNamespace(const JsonInput& in) const {
    NamespaceConfig out;
    MemberReader members(in);
    members.Take("name", kRequired, [&](const JsonInput& name) {
      ReadText(name, 64, out.name);
      if (name.status.ok() && !IsNamespaceName(out.name))
        name.Fail("must begin with a letter and contain only a-z 0-9 . _ -");
    });
    members.Take("mode", kOptional, [&](const JsonInput& mode) {
      if (mode.json.text == "eventual") out.mode = Mode::kEventual;
      mode.Check(mode.json.text == NameOf(out.mode), "must be \"strong\" or \"eventual\"");
    });
    members.Finish();
    if (out.name == "default" && out.mode == Mode::kEventual)
      in.Member("mode").Fail("must be \"strong\": the default namespace always starts strong");
    // Those of cluster.extra_namespaces are called so.
    if (out.name.starts_with("extra") && !resolved_)
      in.Member("name").Fail("must not begin with \"extra\"");
    return out;
  }

  static bool IsNamespaceName(std::string_view name) {
    const auto lower = [](char c) { return c >= 'a' && c <= 'z'; };
    return lower(name.front()) && std::all_of(name.begin(), name.end(), [&](char c) {
             return lower(c) || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
           });
  }

  // ---- what speaks of other keys
  // ------------------------------------------------------------------------
  void ReadLater(const JsonInput& in) {
    ScheduleScope scope;
    scope.fewest_nodes = LowestOf(Rule("cluster.nodes"));
    scope.most_nodes = HighestOf(Rule("cluster.nodes"));
    scope.horizon_ns = LowestOf(Rule("time.horizon"));
    scope.most_clients = LowestOf(Rule("workload.clients"));
    scope.resolved = resolved_;
    const JsonInput script = in.Member("script");
    script.Check(resolved_ == in.Has("script"),
                 resolved_ ? "is missing" : "is allowed only in resolved scenarios");
    for (const NamespaceConfig& each : scenario_.namespaces) scope.namespaces.push_back(each.name);
    if (const JsonInput zones = in.Member("zones"); in.Has("zones")) {
      zones.Check(!resolved_, "has no effect in a resolved scenario: `script` decides it");
      in.Assign(scenario_.zones, ReadZones(zones.json, scope.most_nodes));
    }
    for (const ZoneConfig& zone : scenario_.zones) scope.zones.push_back(zone.name);
    if (resolved_) {
      scenario_.script = ReadScript(script, scope, scenario_.engine_seed);
      scope.most_entries = 1'000'000;
      KeepRecordedFaults();
      scope.most_clients = 2'000;
    }
    if (const Json* const schedule = in.json.Find("schedule"))
      in.Assign(scenario_.schedule, ReadSchedule("schedule", *schedule, scope));
    if (const JsonInput aim = in.Member("aim"); in.Has("aim")) {
      aim.Check(!resolved_, "has no effect in a resolved scenario: `schedule` has its faults");
      aim.Check(scope.fewest_nodes > 1, "needs at least 2 nodes in cluster.nodes");
      scenario_.aim.is_over_budget = MayExceedBudget();
      scenario_.aim.is_given = named_;
      ReadAim(aim, scenario_.aim);
    }
    const JsonInput checks = in.Member("checks");
    if (const Json* const bounds = checks.json.Find("clients"))
      in.Assign(scenario_.client_bounds, ReadClientBounds(*bounds, scope.namespaces));
    const JsonInput names = checks.Member("linearizable");
    if (checks.Has("linearizable") && names.json.text != "all") {
      ReadList(names, scenario_.linearizable);
      names.EachItem([&](const JsonInput& name) {
        if (std::ranges::count(scope.namespaces, name.json.text) == 0)
          name.Fail(Cat("no namespace \"", name.json.text, "\" in this scenario"));
      });
    }
    if (const JsonInput all = checks.Member("converges"); checks.Has("converges"))
      all.Check(all.json.text == "all",
                "must be \"all\": the replicas of every namespace are compared");
  }

  const DistRule& Value(std::string_view path) const {
    const int place = FindField(path);
    REQUIRE(place >= 0);
    return scenario_.settings[static_cast<std::size_t>(place)].value;
  }
  const DrawRule& Rule(std::string_view path) const { return Value(path).mean; }

  // A resolved scenario that does not say whether it is inside the fault model runs as it is written, with all checks.
  void KeepRecordedFaults() {
    const auto over_budget = static_cast<std::size_t>(FindField("budget.over_budget"));
    if (named_[over_budget]) return;
    scenario_.settings[over_budget].flag = true;
    const auto checks = static_cast<std::size_t>(FindField("checks.after_data_loss"));
    DrawRule& all = scenario_.settings[checks].value.mean;
    all.low = all.high = 1;
  }

  bool MayExceedBudget() const {
    const int place = FindField("budget.over_budget");
    REQUIRE(place >= 0);
    return scenario_.settings[static_cast<std::size_t>(place)].flag;
  }

  absl::Status CheckWhole() const {
    if (HighestOf(Rule("time.warm_up")) >= LowestOf(Rule("time.horizon"))) {
      return Complaint("time.warm_up", "must end before time.horizon");
    }
    const DrawRule& every = Rule("time.quiet.every");
    if (HighestOf(every) > 0 && HighestOf(Rule("time.quiet.for")) >= ShortestOf(every)) {
      return Complaint("time.quiet.for", "must be shorter than time.quiet.every");
    }
    const DistRule& election = Value("cluster.options.election_timeout");
    if (election.kind != DistKind::kFixed && election.kind != DistKind::kUniform) {
      return Complaint("cluster.options.election_timeout", "must be [shortest, longest]");
    }
    if (LowestOf(election.kind == DistKind::kFixed ? election.mean : election.min) <
        2 * HighestOf(Rule("cluster.options.heartbeat"))) {
      return Complaint("cluster.options.election_timeout", "must be at least two heartbeats");
    }
    const absl::Status timeouts = CheckTimeouts(election);
    if (!timeouts.ok()) return timeouts;
    if (HighestOf(Rule("budget.down")) > LowestOf(Rule("cluster.nodes"))) {
      return Complaint("budget.down", "exceeds the number of nodes");
    }
    if (HighestOf(Rule("budget.wiped")) > LowestOf(Rule("cluster.nodes"))) {
      return Complaint("budget.wiped", "exceeds the number of nodes");
    }
    const bool wipes = HighestOf(Rule("process.wipe")) > 0;
    const DrawRule& wiped = Rule("budget.wiped");
    const bool none_wiped = IsFixed(wiped) && wiped.options.empty() && wiped.low == 0;
    if (wipes && none_wiped)
      return Complaint("budget.wiped", "is \"none\": process.wipe would never happen");
    if (!wipes && !none_wiped)
      return Complaint("budget.wiped", "has no effect without process.wipe");
    for (const char* name : {"max_late_list_bytes", "max_marker_bytes"}) {
      const std::string path = Cat("cluster.options.", name);
      const std::int64_t usual = Fields()[static_cast<std::size_t>(FindField(path))].high;
      const auto is_modelled = [usual](std::int64_t value) { return value == 1 || value == usual; };
      const DrawRule& rule = Rule(path);
      if (rule.options.empty() ? rule.low != rule.high || !is_modelled(rule.low)
                               : !std::ranges::all_of(rule.options, is_modelled))
        return Complaint(path, "must be 1 or the default: the checks model no other size");
    }
    absl::Status status = CheckWithinBudget();
    if (status.ok() && !resolved_) status = CheckClockBound(scenario_);
    return status.ok() ? CheckShares() : status;
  }

  // With these no cluster can do what is due at the end of a run. A resolved scenario is a record.
  absl::Status CheckTimeouts(const DistRule& election) const {
    if (resolved_) return absl::OkStatus();
    const bool fixed = election.kind == DistKind::kFixed;
    const std::int64_t shortest = HighestOf(fixed ? election.mean : election.min);
    const std::int64_t longest = fixed ? shortest : LowestOf(election.max);
    if (HighestOf(Rule("cluster.nodes")) > 1 && longest - shortest < shortest / 4) {
      return Complaint("cluster.options.election_timeout",
                       "the maximum must be at least a quarter longer than the minimum, or "
                       "elections keep splitting the vote");
    }
    if (LowestOf(Rule("cluster.options.request_timeout")) <
        2 * HighestOf(fixed ? election.mean : election.max)) {
      return Complaint("cluster.options.request_timeout",
                       "must be at least twice the maximum election timeout, or requests time out "
                       "during every election");
    }
    return absl::OkStatus();
  }

  // Faults after which nobody can promise anything are asked for twice. A resolved scenario is a record.
  absl::Status CheckWithinBudget() const {
    if (resolved_ || MayExceedBudget()) return absl::OkStatus();
    constexpr const char* kWhy = "requires \"over_budget\": true in budget";
    if (HighestOf(Rule("disk.lying_sync")) > 0) return Complaint("disk.lying_sync", kWhy);
    if (LowestOf(Rule("budget.wiped")) == kAllNodes) return Complaint("budget.wiped", kWhy);
    for (std::size_t i = 0; i < scenario_.schedule.size(); ++i) {
      if (IsOverBudget(scenario_.schedule[i].action))
        return Complaint(Under(Under("schedule", i), "do"), kWhy);
    }
    return absl::OkStatus();
  }

  // What stands in a resolved scenario is a number, and one that means something.
  absl::Status CheckResolved() const {
    for (std::size_t i = 0; i < Fields().size(); ++i) {
      const Field& field = Fields()[i];
      if (!named_[i] || std::holds_alternative<Special>(field.target) ||
          std::holds_alternative<YesOrNo>(field.target))
        continue;
      const PerRun* const number = std::get_if<PerRun>(&field.target);
      const bool timeout = field.path == "cluster.options.election_timeout";
      if (!timeout && (number == nullptr || !number->get))
        return Complaint(field.path, "has no effect in a resolved scenario: `script` decides it");
      const DrawRule& rule = scenario_.settings[i].value.mean;
      if (!timeout && (!IsFixed(rule) || !rule.options.empty()))
        return Complaint(field.path,
                         "must be a plain number: a resolved scenario has no random values");
    }
    return absl::OkStatus();
  }

  // What would be read and do nothing is refused. A resolved scenario is a record.
  absl::Status CheckEffects() const {
    if (resolved_) return absl::OkStatus();
    const bool crashes =
        HighestOf(Rule("process.crash.mtbf")) > 0 || HighestOf(Rule("process.aimed_crash")) > 0;
    for (const char* path : {"process.wipe", "process.old_image"}) {
      if (!crashes && HighestOf(Rule(path)) > 0)
        return Complaint(path, "has no effect without process.crash or process.aimed_crash");
    }
    if (HighestOf(Rule("workload.ops.drop_namespace")) > 0 && scenario_.namespaces.size() == 1 &&
        HighestOf(Rule("cluster.extra_namespaces")) == 0) {
      return Complaint("workload.ops.drop_namespace",
                       "has no effect without a namespace besides \"default\"");
    }
    for (std::size_t i = 0; i < scenario_.schedule.size(); ++i) {
      const ScheduleEntry& entry = scenario_.schedule[i];
      const OperationAction* operation = std::get_if<OperationAction>(&entry.action);
      if (operation != nullptr && operation->op == ScheduledOp::kDropNamespace &&
          operation->name_space == "default") {
        return Complaint(Under(Under("schedule", i), "namespace"), "\"default\" cannot be dropped");
      }
      const SwizzleAction* swizzle = std::get_if<SwizzleAction>(&entry.action);
      if (swizzle == nullptr || entry.for_ns == 0) continue;
      for (std::size_t step = 0; step < swizzle->steps.size(); ++step) {
        if (swizzle->steps[step].until_ns <= entry.for_ns) continue;
        return Complaint(Under(Under(Under(Under("schedule", i), "steps"), step), "until"),
                         "must not be later than `for`");
      }
    }
    return absl::OkStatus();
  }

  // A group of shares needs one that is above 0 in every run.
  absl::Status CheckShares() const {
    const absl::Status effects = CheckEffects();
    if (!effects.ok()) return effects;
    std::set<std::string> checked;
    for (const Field& field : Fields()) {
      const std::string group = GroupOf(field.path);
      if (!field.share || !checked.insert(group).second) continue;
      bool any_named = false;
      bool any_sure = false;
      for (std::size_t i = 0; i < Fields().size(); ++i) {
        if (!Fields()[i].share || GroupOf(Fields()[i].path) != group || !named_[i]) continue;
        any_named = true;
        any_sure = any_sure || LowestOf(scenario_.settings[i].value.mean) > 0;
      }
      if (any_named && !any_sure) return Complaint(group, "all weights could be 0");
    }
    return absl::OkStatus();
  }

  void FillOffAndShares() {
    std::set<std::string> named_groups;
    for (std::size_t i = 0; i < Fields().size(); ++i) {
      if (Fields()[i].share && named_[i]) named_groups.insert(GroupOf(Fields()[i].path));
    }
    for (std::size_t i = 0; i < Fields().size(); ++i) {
      const Field& field = Fields()[i];
      if (field.share && !named_[i] && named_groups.contains(GroupOf(field.path))) {
        scenario_.settings[i] = Setting{};
      }
      if (!std::holds_alternative<OffShare>(field.target) || !named_[i]) continue;
      const int gate = GateOf(GroupOf(field.path));
      REQUIRE(gate >= 0);
      DrawRule& rule = scenario_.settings[static_cast<std::size_t>(gate)].value.mean;
      rule.off = scenario_.settings[i].value.mean.low;
    }
  }

  Scenario scenario_;
  bool resolved_ = false;
  std::vector<bool> named_;  // parallel to Fields(): stands in the file
};

absl::Status OfFile(std::string_view file, std::string_view reason) {
  return absl::InvalidArgumentError(Cat(file, ": ", reason));
}

}  // namespace

absl::StatusOr<Scenario> ParseScenario(std::string_view text, std::string_view file) {
  const absl::StatusOr<Json> json = ParseJson(text);
  if (!json.ok()) return OfFile(file, std::string(json.status().message()));
  absl::StatusOr<Scenario> scenario = ScenarioReader(file).Read(*json);
  if (!scenario.ok()) return OfFile(file, std::string(scenario.status().message()));
  scenario->hash = DigestOf(text);
  return scenario;
}

absl::StatusOr<Scenario> LoadScenario(const std::string& file) {
  std::error_code error;
  if (std::filesystem::is_directory(file, error))
    return OfFile(file, "is a directory, not a scenario");
  const std::filesystem::file_status found = std::filesystem::status(file, error);
  if (found.type() == std::filesystem::file_type::not_found)
    return absl::NotFoundError(Cat(file, ": no such file"));
  if (error) return OfFile(file, Cat("cannot be read: ", error.message()));
  // A pipe can be read once; runs are repeated.
  if (found.type() != std::filesystem::file_type::regular)
    return OfFile(file, "is not a regular file");
  errno = 0;
  std::ifstream in(file, std::ios::binary);
  if (!in) return OfFile(file, Cat("cannot be read: ", std::strerror(errno)));
  std::string text;
  std::string chunk(std::size_t{1} << 16, '\0');
  do {
    in.read(chunk.data(), static_cast<std::streamsize>(chunk.size()));
    text.append(chunk, 0, static_cast<std::size_t>(in.gcount()));
  } while (in && text.size() <= kMostBytes);
  if (text.size() > kMostBytes) return OfFile(file, "is longer than 64 MiB");
  if (in.bad() || !in.eof()) return OfFile(file, "cannot be read");
  return ParseScenario(text, file);
}

}  // namespace quorate::sim
