#include "tools/cli/health_verdict.h"

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace quorate::cli {
namespace {

// Stricter than readiness: every write will wait for this replica.
constexpr std::int64_t kMaxLagToRelyOnMs = 1000;

struct GroupView {
  std::int64_t reporter = 0;
  const ReplicaReport* replica = nullptr;

  auto Rank() const {
    return std::tuple(replica->term, replica->leader == reporter, replica->has_quorum);
  }
};

// For each group the best-informed report: of the latest term, and from its leader if that has replied.
std::map<std::int64_t, GroupView> BestViews(const Survey& survey) {
  std::map<std::int64_t, GroupView> views;
  for (const auto& [id, member] : survey) {
    if (!member.report) continue;
    for (const auto& [group, replica] : member.report->replicas) {
      const GroupView view{id, &replica};
      GroupView& best = views.try_emplace(group, view).first->second;
      if (view.Rank() > best.Rank()) best = view;
    }
  }
  // A member that is not ready may still have a namespace that has been dropped.
  std::erase_if(views, [&survey](const auto& one) {
    return std::any_of(survey.begin(), survey.end(), [&](const auto& member) {
      const std::optional<NodeReport>& report = member.second.report;
      return report && report->is_ready && !report->replicas.contains(one.first) &&
             !survey.at(one.second.reporter).report->is_ready;
    });
  });
  return views;
}

// nullptr: none of the node's alarms has the effect on that namespace.
const SurveyedAlarm* FindAlarm(const NodeReport& report, const char* effect,
                               const std::string& name_space) {
  const auto found = std::ranges::find_if(report.alarm_cases, [&](const SurveyedAlarm& alarm) {
    return (alarm.name_space == "*" || alarm.name_space == name_space) &&
           alarm.effects.contains(effect);
  });
  return found == report.alarm_cases.end() ? nullptr : &*found;
}

// Why a quorum cannot rely on this member's replica; empty: it can.
std::string WhyUnreliable(const Survey& survey, std::int64_t node, std::int64_t group,
                          const ReplicaReport& best) {
  const auto member = survey.find(node);
  if (member == survey.end() || !member->second.report) return "did not reply";
  const NodeReport& report = *member->second.report;
  if (const SurveyedAlarm* const alarm = FindAlarm(report, "weakens_quorum", best.name))
    return "has the alarm " + alarm->name;
  const auto replica = report.replicas.find(group);
  if (replica == report.replicas.end()) return "has no replica yet";
  if (!replica->second.problem.empty()) return "is not ready (" + replica->second.problem + ")";
  if (best.snapshot_receivers.contains(node)) return "is not ready (needs a snapshot)";
  if (!replica->second.has_quorum) return "reaches no quorum";
  if (replica->second.is_waiting) return "is waiting after its start";
  return replica->second.lag_ms > kMaxLagToRelyOnMs ? "lags by more than a second" : "";
}

bool HasAlarm(const Survey& survey, std::int64_t node, std::string_view alarm) {
  const auto member = survey.find(node);
  return member != survey.end() && member->second.report &&
         std::ranges::count(member->second.report->alarms, alarm) > 0;
}

bool IsMajority(const NodeIds& nodes, const NodeIds& voters) {
  const auto count = std::count_if(voters.begin(), voters.end(),
                                   [&nodes](std::int64_t voter) { return nodes.contains(voter); });
  return static_cast<std::size_t>(count) > voters.size() / 2;
}

bool IsQuorumOf(const NodeIds& nodes, const ReplicaReport& group) {
  return IsMajority(nodes, group.voters) &&
         (group.outgoing_voters.empty() || IsMajority(nodes, group.outgoing_voters));
}

// Empty: a quorum remains without `stopped`.
std::string WhyNoQuorumRemains(const Survey& survey, std::int64_t stopped, std::int64_t group,
                               const ReplicaReport& best) {
  NodeIds reliable = best.voters;
  reliable.insert(best.outgoing_voters.begin(), best.outgoing_voters.end());
  reliable.erase(stopped);
  if (!IsQuorumOf(reliable, best)) return "the other voters are no majority";
  std::vector<std::string> faults;
  std::erase_if(reliable, [&](std::int64_t node) {
    const std::string why = WhyUnreliable(survey, node, group, best);
    if (!why.empty()) faults.push_back(absl::StrCat("node ", node, " ", why));
    return !why.empty();
  });
  if (!IsQuorumOf(reliable, best)) return absl::StrJoin(faults, ", ");
  const bool has_candidate = std::any_of(reliable.begin(), reliable.end(), [&](std::int64_t node) {
    NodeIds reached = survey.at(node).report->connected;
    std::erase_if(reached, [&](std::int64_t peer) { return !reliable.contains(peer); });
    return IsQuorumOf(reached, best);
  });
  return has_candidate ? "" : "the other voters are not connected to each other";
}

// A replica that is only behind still serves, unless its leader has nothing to send.
bool Serves(const NodeReport& report, std::int64_t group, bool may_be_behind) {
  const auto replica = report.replicas.find(group);
  if (replica == report.replicas.end()) return false;
  if (FindAlarm(report, "stops_serving", replica->second.name) != nullptr) return false;
  const std::string& problem = replica->second.problem;
  const bool is_behind =
      problem == "catching up" || problem == "waiting for peers" || problem == "no leader";
  return problem.empty() || (is_behind && may_be_behind);
}

// Whether a voter that has not reported may serve.
bool MayBeServedElsewhere(const Survey& survey, const GroupView& view) {
  return std::ranges::any_of(view.replica->voters, [&](std::int64_t voter) {
    const auto member = survey.find(voter);
    return (member == survey.end() || !member->second.report) &&
           survey.at(view.reporter).report->connected.contains(voter) &&
           !view.replica->snapshot_receivers.contains(voter);
  });
}

std::vector<std::string> ReasonsNotToReturn(const Survey& survey, std::int64_t node) {
  std::vector<std::string> reasons;
  for (const auto& [id, member] : survey) {
    if (!member.report) continue;
    for (const SurveyedAlarm& alarm : member.report->alarm_cases) {
      if (!alarm.effects.contains(id == node ? "blocks_restart" : "blocks_new_links")) continue;
      reasons.push_back(absl::StrCat(
          id == node ? "it could not return after a restart: it"
                     : absl::StrCat("it could not reconnect to node ", id, ", which"),
          " has the alarm ", alarm.name, alarm.detail.empty() ? "" : " (" + alarm.detail + ")"));
    }
  }
  return reasons;
}

}  // namespace

std::string Abridged(const std::vector<std::string>& names) {
  constexpr std::ptrdiff_t kShown = 5;
  if (std::ssize(names) <= kShown) return absl::StrJoin(names, ", ");
  return absl::StrCat(absl::StrJoin(names.begin(), names.begin() + kShown, ", "), " and ",
                      std::ssize(names) - kShown, " more");
}

std::vector<std::string> GroupsWithoutQuorum(const Survey& survey) {
  const std::map<std::int64_t, GroupView> views = BestViews(survey);
  if (views.empty()) return {"(catalogue)"};
  std::vector<std::string> names;
  for (const auto& [group, view] : views) {
    // A voter that has not replied here may still be reachable for the others.
    NodeIds with_space = view.replica->voters;
    std::erase_if(with_space,
                  [&](std::int64_t node) { return HasAlarm(survey, node, "disk_low"); });
    const bool is_full =
        !view.replica->voters.empty() && !IsMajority(with_space, view.replica->voters);
    if (!view.replica->has_quorum || is_full) names.push_back(view.replica->name);
  }
  return names;
}

UnservedGroups GroupsNotServed(const Survey& survey) {
  UnservedGroups unserved;
  for (const auto& one : BestViews(survey)) {
    const std::int64_t group = one.first;
    const GroupView& view = one.second;
    const bool is_leader_unusable = view.replica->leader == view.reporter &&
                                    !Serves(*survey.at(view.reporter).report, group, true);
    const bool is_served = std::ranges::any_of(survey, [&](const auto& member) {
      return member.second.report && Serves(*member.second.report, group, !is_leader_unusable);
    });
    if (is_served) continue;
    (MayBeServedElsewhere(survey, view) ? unserved.possible : unserved.certain)
        .push_back(view.replica->name);
  }
  return unserved;
}

std::vector<std::string> Stalls(const Survey& survey) {
  std::vector<std::string> stalls;
  for (const auto& [node, member] : survey) {
    if (!member.report) continue;
    for (const SurveyedAlarm& alarm : member.report->alarm_cases) {
      if (alarm.effects.contains("stalls_node"))
        stalls.push_back(absl::StrCat("node ", node, " has the alarm ", alarm.name));
    }
  }
  stalls.erase(std::unique(stalls.begin(), stalls.end()), stalls.end());
  return stalls;
}

std::vector<std::string> ReasonsNotToStop(const Survey& survey, std::int64_t node) {
  const std::map<std::int64_t, GroupView> views = BestViews(survey);
  if (views.empty()) return {"no node that replied has joined a cluster"};
  std::map<std::string, std::vector<std::string>> affected;  // by reason
  for (const auto& [group, view] : views) {
    const ReplicaReport& best = *view.replica;
    const std::string why = WhyNoQuorumRemains(survey, node, group, best);
    if (!why.empty()) affected["no quorum would remain: " + why].push_back(best.name);
    if (best.is_switching) affected["a mode switch needs every member"].push_back(best.name);
  }
  if (const std::optional<NodeReport>& own = survey.at(node).report) {
    for (const auto& [group, replica] : own->replicas) {
      if (replica.has_unreplicated_writes)
        affected["it holds eventual writes that the others lack"].push_back(replica.name);
    }
  }
  std::vector<std::string> reasons;
  reasons.reserve(affected.size());
  for (const auto& [reason, names] : affected)
    reasons.push_back(absl::StrCat(reason, "; in ", Abridged(names)));
  for (std::string& reason : ReasonsNotToReturn(survey, node)) reasons.push_back(std::move(reason));
  return reasons;
}

}  // namespace quorate::cli
