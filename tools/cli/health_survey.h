// tools/cli/health_survey.h — asks every member of a cluster for CLUSTER.HEALTH, in parallel.
//
// Model: first the given addresses are asked, then the other members that their replies name. A reply counts for the node ID
//   that it carries, whichever address it came from.
// Errors: Failure is thrown if no node reports, or nodes of different clusters do.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "net/api/alarm_text.h"
#include "tools/cli/asking.h"

namespace quorate::cli {

using NodeIds = std::set<std::int64_t>;

// One node's view of one Raft group.
struct ReplicaReport {
  std::string name;
  std::int64_t leader = 0;
  std::int64_t term = 0;
  bool has_quorum = false;
  std::string problem;  // empty: the replica is ready
  std::int64_t lag_ms = 0;
  bool is_switching = false;
  bool has_unreplicated_writes = false;
  NodeIds voters;
  NodeIds outgoing_voters;
  NodeIds snapshot_receivers;
  bool is_waiting = false;  // since its start, so it completes no majority yet
};

struct SurveyedAlarm : AlarmReport {
  std::set<std::string> effects;  // docs/operate/admin-api.md lists them
};

struct NodeReport {
  bool is_ready = false;
  std::vector<std::string> alarms;
  std::vector<SurveyedAlarm> alarm_cases;
  NodeIds connected;                               // itself included
  std::map<std::int64_t, ReplicaReport> replicas;  // by group ID
};

struct SurveyedMember {
  std::string address;  // that replied, or was tried; empty: none is known
  std::optional<NodeReport> report;
  std::string error;  // why there is no report
};

using Survey = std::map<std::int64_t, SurveyedMember>;  // by node ID

Survey SurveyCluster(const Asking& asking);

}  // namespace quorate::cli
