// quorate health: whether the cluster serves, and whether a node is safe to stop.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tools/cli/health_verdict.h"
#include "tools/cli/processes.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

constexpr std::int64_t kDefaultHealthWaitSeconds = 3;  // an election fits
constexpr int kPauseBetweenSurveysMs = 250;

struct Diagnosis {
  Survey survey;
  std::vector<std::string> without_quorum;
  UnservedGroups unserved;
  std::optional<std::int64_t> to_stop;
  std::vector<std::string> reasons_not_to_stop;

  // A stalled member does not keep a node from being stopped, unless the quorum would need it.
  bool passes() const {
    if (!without_quorum.empty()) return false;
    return to_stop ? reasons_not_to_stop.empty()
                   : unserved.certain.empty() && Stalls(survey).empty();
  }
};

Diagnosis Diagnose(const Asking& asking, std::optional<std::int64_t> to_stop) {
  Diagnosis diagnosis{SurveyCluster(asking), {}, {}, to_stop, {}};
  diagnosis.unserved = GroupsNotServed(diagnosis.survey);
  diagnosis.without_quorum = GroupsWithoutQuorum(diagnosis.survey);
  if (!to_stop) return diagnosis;
  if (!diagnosis.survey.contains(*to_stop))
    throw Failure(kRefused, absl::StrCat("node ", *to_stop, " is not a member; ", Quoted("members"),
                                         " lists the members"));
  diagnosis.reasons_not_to_stop = ReasonsNotToStop(diagnosis.survey, *to_stop);
  if (diagnosis.reasons_not_to_stop.empty() && !diagnosis.without_quorum.empty())
    diagnosis.reasons_not_to_stop = {"the cluster has no quorum now"};
  return diagnosis;
}

// "connected": it has not replied here, but other members reach it.
std::string StateOfMember(const Survey& survey, std::int64_t node) {
  if (const std::optional<NodeReport>& report = survey.at(node).report)
    return report->is_ready ? "ready" : "not ready";
  const bool is_connected = std::any_of(survey.begin(), survey.end(), [node](const auto& other) {
    return other.second.report && other.second.report->connected.contains(node);
  });
  return is_connected ? "connected" : "unreachable";
}

std::string DetailOfMember(const SurveyedMember& member) {
  if (!member.report) return member.error;
  std::map<std::string, std::vector<std::string>> affected;  // by problem
  for (const auto& [group, replica] : member.report->replicas) {
    if (!replica.problem.empty()) affected[replica.problem].push_back(replica.name);
  }
  std::vector<std::string> parts;
  parts.reserve(affected.size());
  for (const auto& [problem, names] : affected)
    parts.push_back(absl::StrCat(problem, ": ", Abridged(names)));
  return absl::StrJoin(parts, "; ");
}

std::vector<std::string> AlarmsOfMember(const SurveyedMember& member) {
  return member.report ? member.report->alarms : std::vector<std::string>();
}

std::string OverallHealth(const Diagnosis& diagnosis) {
  if (!diagnosis.without_quorum.empty()) return "no quorum";
  if (!diagnosis.unserved.certain.empty()) return "unavailable";
  for (const auto& [node, member] : diagnosis.survey) {
    const std::string state = StateOfMember(diagnosis.survey, node);
    if (state == "not ready" || state == "unreachable" || !AlarmsOfMember(member).empty())
      return "degraded";
  }
  return "healthy";
}

// The released field `health` says "degraded" for a stalled member too, although that fails the check.
std::string VerdictOf(const Diagnosis& diagnosis) {
  std::string health = OverallHealth(diagnosis);
  return health == "degraded" && !Stalls(diagnosis.survey).empty() ? "stalled" : health;
}

nlohmann::ordered_json AlarmDetailsOfMember(const SurveyedMember& member) {
  nlohmann::ordered_json details = nlohmann::ordered_json::array();
  if (!member.report) return details;
  for (const SurveyedAlarm& alarm : member.report->alarm_cases) {
    details.push_back({{"alarm", alarm.name},
                       {"namespace", alarm.name_space},
                       {"detail", alarm.detail},
                       {"since_ms", alarm.since_ms},
                       {"duration_ms", alarm.duration_ms},
                       {"next_step", alarm.next_step},
                       {"effects", alarm.effects}});
  }
  return details;
}

void PrintDiagnosisAsJson(const Diagnosis& diagnosis) {
  nlohmann::ordered_json json = {
      {"health", OverallHealth(diagnosis)},         {"verdict", VerdictOf(diagnosis)},
      {"quorum", diagnosis.without_quorum.empty()}, {"without_quorum", diagnosis.without_quorum},
      {"stalls", Stalls(diagnosis.survey)},         {"not_served", diagnosis.unserved.certain}};
  for (const auto& [node, member] : diagnosis.survey) {
    json["members"].push_back({{"node", node},
                               {"address", member.address},
                               {"state", StateOfMember(diagnosis.survey, node)},
                               {"alarms", AlarmsOfMember(member)},
                               {"detail", DetailOfMember(member)},
                               {"alarm_details", AlarmDetailsOfMember(member)}});
  }
  if (diagnosis.to_stop) {
    json["safe_to_stop"] = diagnosis.passes();
    json["reasons"] = diagnosis.reasons_not_to_stop;
  }
  PrintJson(json);
}

// For a member without a known client address, the reports of the others tell whether it is down.
std::string PlainDetailOfMember(const Survey& survey, std::int64_t node) {
  const SurveyedMember& member = survey.at(node);
  if (member.report || !member.address.empty()) return DetailOfMember(member);
  return StateOfMember(survey, node) == "connected"
             ? "other members reach it; for its own report, add its client address to --at"
             : "down or partitioned: no member that replied can reach it";
}

// Cases that differ only in their namespace share a line, which has the time of the oldest.
std::vector<std::string> AlarmLines(std::int64_t node, const NodeReport& report) {
  struct Line {
    SurveyedAlarm oldest;
    std::vector<std::string> namespaces;
  };
  std::map<std::pair<std::string, std::string>, Line> merged;  // by name and detail
  for (const SurveyedAlarm& alarm : report.alarm_cases) {
    Line& line = merged[{alarm.name, alarm.detail}];
    if (line.namespaces.empty() || alarm.since_ms < line.oldest.since_ms) line.oldest = alarm;
    line.namespaces.push_back(alarm.name_space);
  }
  std::vector<std::string> lines;
  for (auto& [key, line] : merged) {
    line.oldest.name_space = Abridged(line.namespaces);
    lines.push_back(AlarmLine(node, line.oldest));
  }
  return lines;
}

std::string SummaryOf(const Diagnosis& diagnosis) {
  if (!diagnosis.without_quorum.empty()) return Abridged(diagnosis.without_quorum);
  if (!diagnosis.unserved.certain.empty())
    return "no replica serves " + Abridged(diagnosis.unserved.certain);
  if (const std::vector<std::string> stalls = Stalls(diagnosis.survey); !stalls.empty())
    return Abridged(stalls);
  if (diagnosis.unserved.possible.empty()) return "every namespace has a quorum";
  return absl::StrCat("no member that replied serves ", Abridged(diagnosis.unserved.possible),
                      "; add the others to --at");
}

void PrintDiagnosis(const Diagnosis& diagnosis) {
  std::vector<std::vector<std::string>> rows = {{"node", "address", "state", "alarms", "detail"}};
  for (const auto& [node, member] : diagnosis.survey) {
    rows.push_back({std::to_string(node), Printable(member.address),
                    StateOfMember(diagnosis.survey, node),
                    Printable(absl::StrJoin(AlarmsOfMember(member), ",")),
                    Printable(PlainDetailOfMember(diagnosis.survey, node))});
  }
  std::string text = absl::StrCat(SparseTable(rows), "\n", VerdictOf(diagnosis), ": ",
                                  Printable(SummaryOf(diagnosis)), "\n");
  for (const auto& [node, member] : diagnosis.survey) {
    if (!member.report) continue;
    for (const std::string& line : AlarmLines(node, *member.report))
      absl::StrAppend(&text, "  ", Printable(line), "\n");
  }
  if (diagnosis.to_stop) {
    absl::StrAppend(&text, "node ", *diagnosis.to_stop,
                    diagnosis.passes() ? " is safe to stop\n" : " is not safe to stop:\n");
  }
  for (const std::string& reason : diagnosis.reasons_not_to_stop)
    absl::StrAppend(&text, "  ", Printable(reason), "\n");
  std::fputs(text.c_str(), stdout);
}

}  // namespace

int RunHealth(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  // An empty value, as from an unset shell variable, must not pass as a plain health check.
  const std::string absent(1, '\0');
  const std::string node = args.Value("--safe-to-stop", absent);
  const std::int64_t wait = args.Number("--wait", kDefaultHealthWaitSeconds);
  args.End();
  const std::optional<std::int64_t> to_stop =
      node == absent ? std::nullopt : std::optional(ToNumber(node, "--safe-to-stop"));
  const auto start = std::chrono::steady_clock::now();
  const auto has_time = [&] {
    const auto waited = std::chrono::steady_clock::now() - start;
    return std::chrono::duration_cast<std::chrono::seconds>(waited).count() < wait;
  };
  for (;; Sleep(kPauseBetweenSurveysMs)) {
    try {
      const Diagnosis diagnosis = Diagnose(asking, to_stop);
      if (!diagnosis.passes() && has_time()) continue;
      (form == Form::kJson ? PrintDiagnosisAsJson : PrintDiagnosis)(diagnosis);
      return diagnosis.passes() ? kDone : kRefused;
    } catch (const Failure& failure) {
      if (failure.code() != kNoAnswer || !has_time()) throw;
    }
  }
}

}  // namespace quorate::cli
