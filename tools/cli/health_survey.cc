#include "tools/cli/health_survey.h"

#include <future>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::cli {
namespace {

using HealthReplies = std::map<std::string, absl::StatusOr<RespReply>>;  // by address

absl::StatusOr<RespReply> AskForHealth(const Endpoint& at, const Credentials& as) {
  absl::StatusOr<Connection> connection = Connection::Open({at}, kConnectMs, as);
  if (!connection.ok()) return connection.status();
  absl::StatusOr<RespReply> reply = connection->Ask({"CLUSTER.HEALTH"}, kConnectMs);
  if (!reply.ok() || !reply->is_error()) return reply;
  return absl::FailedPreconditionError(absl::StrCat(Render(at), ": ", reply->text));
}

// Skips the addresses that `replies` has.
void AskInParallel(const std::vector<Endpoint>& nodes, const Credentials& as,
                   HealthReplies& replies) {
  std::map<std::string, std::future<absl::StatusOr<RespReply>>> pending;
  for (const Endpoint& at : nodes) {
    if (!replies.contains(Render(at)) && !pending.contains(Render(at)))
      pending[Render(at)] = std::async(std::launch::async, AskForHealth, at, as);
  }
  for (auto& [address, reply] : pending) replies.emplace(address, reply.get());
}

const RespReply& HealthField(const RespReply& map, const char* name) {
  const RespReply* const value = map.Find(name);
  if (value == nullptr)
    throw Failure(kRefused, absl::StrCat("a reply to CLUSTER.HEALTH has no field ", name));
  return *value;
}

NodeIds NodeIdsOf(const RespReply& list) {
  NodeIds nodes;
  for (const RespReply& node : list.parts) nodes.insert(node.integer);
  return nodes;
}

SurveyedAlarm ParseAlarm(const RespReply& reply) {
  SurveyedAlarm alarm{{.name = HealthField(reply, "alarm").text,
                       .name_space = HealthField(reply, "namespace").text,
                       .detail = HealthField(reply, "detail").text,
                       .since_ms = HealthField(reply, "since_ms").integer,
                       .duration_ms = HealthField(reply, "duration_ms").integer,
                       .next_step = HealthField(reply, "next_step").text},
                      {}};
  for (const RespReply& effect : HealthField(reply, "effects").parts)
    alarm.effects.insert(effect.text);
  return alarm;
}

NodeReport ParseNodeReport(const RespReply& reply) {
  NodeReport report;
  report.is_ready = HealthField(reply, "ready").integer != 0;
  for (const RespReply& alarm : HealthField(reply, "alarms").parts)
    report.alarms.push_back(alarm.text);
  for (const RespReply& alarm : HealthField(reply, "alarm_details").parts)
    report.alarm_cases.push_back(ParseAlarm(alarm));
  for (const RespReply& member : HealthField(reply, "members").parts) {
    if (HealthField(member, "connected").integer != 0)
      report.connected.insert(HealthField(member, "node").integer);
  }
  for (const RespReply& group : HealthField(reply, "groups").parts) {
    const RespReply* const waiting = group.Find("waiting");  // release 0.6.0 never waits
    report.replicas[HealthField(group, "id").integer] = {
        .name = HealthField(group, "name").text,
        .leader = HealthField(group, "leader").integer,
        .term = HealthField(group, "term").integer,
        .has_quorum = HealthField(group, "quorum").integer != 0,
        .problem = HealthField(group, "problem").text,
        .lag_ms = HealthField(group, "lag_ms").integer,
        .is_switching = HealthField(group, "switching").integer != 0,
        .has_unreplicated_writes = HealthField(group, "unreplicated_writes").integer != 0,
        .voters = NodeIdsOf(HealthField(group, "voters")),
        .outgoing_voters = NodeIdsOf(HealthField(group, "outgoing_voters")),
        .snapshot_receivers = NodeIdsOf(HealthField(group, "snapshot_receivers")),
        .is_waiting = waiting != nullptr && waiting->integer != 0};
  }
  return report;
}

// The first of the given nodes that has reported.
const Endpoint& FirstToReport(const Asking& asking, const HealthReplies& replies) {
  absl::Status failure = absl::UnavailableError("no node address was given");
  bool is_refused = false;
  for (const Endpoint& at : asking.nodes) {
    const absl::StatusOr<RespReply>& reply = replies.at(Render(at));
    if (reply.ok()) return at;
    if (is_refused) continue;
    failure = reply.status();
    is_refused = !absl::IsUnavailable(failure) && !absl::IsDeadlineExceeded(failure);
  }
  throw Failure(is_refused ? kRefused : kNoAnswer,
                std::string(failure.message()) + (is_refused ? "" : asking.hint));
}

// Without client_addresses, members usually have the same client port on different hosts.
std::optional<Endpoint> ClientAddressOf(const RespReply& member, std::uint16_t usual_port) {
  const absl::StatusOr<Endpoint> known = ParseEndpoint(HealthField(member, "client_address").text);
  if (known.ok()) return *known;
  const absl::StatusOr<Endpoint> peer = ParseEndpoint(HealthField(member, "peer_address").text);
  return peer.ok() ? std::optional(Endpoint{peer->host, usual_port}) : std::nullopt;
}

void AddReports(const HealthReplies& replies, const std::string& cluster, Survey& survey) {
  for (const auto& [address, reply] : replies) {
    if (!reply.ok()) continue;
    if (HealthField(*reply, "cluster").text != cluster)
      throw Failure(kRefused, absl::StrCat(address, " belongs to another cluster than \"", cluster,
                                           "\"; list the client addresses of its members in --at"));
    for (const RespReply& member : HealthField(*reply, "members").parts)
      survey.try_emplace(HealthField(member, "node").integer);
    SurveyedMember& member = survey[HealthField(*reply, "node").integer];
    if (!member.report) member = {address, ParseNodeReport(*reply), ""};
  }
}

}  // namespace

Survey SurveyCluster(const Asking& asking) {
  HealthReplies replies;
  AskInParallel(asking.nodes, asking.as, replies);
  const Endpoint& first = FirstToReport(asking, replies);
  const std::string cluster = HealthField(*replies.at(Render(first)), "cluster").text;
  Survey survey;
  AddReports(replies, cluster, survey);

  std::vector<Endpoint> others;
  for (const auto& [address, reply] : replies) {
    if (!reply.ok()) continue;
    for (const RespReply& listed : HealthField(*reply, "members").parts) {
      SurveyedMember& member = survey.at(HealthField(listed, "node").integer);
      const std::optional<Endpoint> at = ClientAddressOf(listed, first.port);
      if (!member.address.empty() || !at) continue;
      member.address = Render(*at);
      others.push_back(*at);
    }
  }
  AskInParallel(others, asking.as, replies);
  AddReports(replies, cluster, survey);

  for (auto& [id, member] : survey) {
    if (member.report) continue;
    const auto reply = replies.find(member.address);
    if (reply != replies.end() && !reply->second.ok()) {
      member.error = std::string(reply->second.status().message());
    } else {  // no address, or that of another member
      member.address.clear();
      member.error = "no reply at the addresses in --at or client_addresses";
    }
  }
  return survey;
}

}  // namespace quorate::cli
