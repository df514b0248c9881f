#include "tools/cli/health_verdict.h"

#include <algorithm>
#include <map>
#include <tuple>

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

// Why a quorum cannot rely on this member's replica; empty: it can.
std::string WhyUnreliable(const Survey& survey, std::int64_t node, std::int64_t group,
                          const ReplicaReport& best) {
  const auto member = survey.find(node);
  if (member == survey.end() || !member->second.report) return "did not reply";
  const NodeReport& report = *member->second.report;
  for (const std::string& alarm : report.alarms) {
    if (alarm == "disk_low" || alarm == "disk_stalled" || alarm == "state_store_stalled")
      return "has the alarm " + alarm;
  }
  const auto replica = report.replicas.find(group);
  if (replica == report.replicas.end()) return "has no replica yet";
  if (!replica->second.problem.empty()) return "is not ready (" + replica->second.problem + ")";
  if (best.snapshot_receivers.contains(node)) return "is not ready (needs a snapshot)";
  if (!replica->second.has_quorum) return "reaches no quorum";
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

std::vector<std::string> Stalls(const Survey& survey) {
  std::vector<std::string> stalls;
  for (const auto& member : survey) {
    for (const char* const alarm : {"disk_stalled", "state_store_stalled", "no_leader",
                                    "replica_stalled", "restore_incomplete"}) {
      if (HasAlarm(survey, member.first, alarm))
        stalls.push_back(absl::StrCat("node ", member.first, " has the alarm ", alarm));
    }
  }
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
  return reasons;
}

}  // namespace quorate::cli
