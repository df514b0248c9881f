#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/management.h"

namespace quorate::api {
namespace {

Error HistoryVersionError(const Replica& replica) {
  const Raft* const system = replica.group(kSystemGroup);
  const auto is_upgraded = [&replica](NodeId member) {
    return replica.VersionSupportedBy(member) >= kClusterVersion3;
  };
  if (system == nullptr || system->replays() ||
      std::ranges::all_of(system->configuration().Members(), is_upgraded))
    return Error(ErrorCode::kTryAgain,
                 "not applied: the cluster has not reached version 3 yet; retry shortly");
  return GenericError(
      absl::StrCat("a history requires cluster version 3, and the cluster is at version ",
                   replica.cluster_version().value(),
                   "; upgrade and start every member, and check max_cluster_version"));
}

Error HistoryModeError(const NodeContext& node, GroupId group) {
  return Error(ErrorCode::kWrongMode,
               absl::StrCat("ns=", NameOfSpace(node, group),
                            ": not applied: a history needs a strong namespace, and this one is "
                            "eventual; switch it with NS.MODE first"));
}

// nullopt if the request whose TxnResult is the body succeeded.
std::optional<Error> HistoryRequestError(const NodeContext& node, const service::Result& result) {
  if (std::optional<Error> error = ResultError(node, result)) return error;
  const auto& txn = std::get<TxnResult>(result.body);
  if (txn.status != ReplyStatus::kOk) return std::nullopt;
  history::Result answer;
  if (txn.results.size() != 1 || !history::Decode(txn.results[0].value.value_or(""), answer))
    answer.status = history::Status::kMalformed;
  if (answer.status == history::Status::kOk || answer.status == history::Status::kLeaseExists)
    return std::nullopt;
  return GenericError(
      absl::StrCat("ns=", NameOfSpace(node, result.group),
                   ": the history refused the request: ", history::NameOf(answer.status)));
}

// Of a batch of `count` requests.
Expected<service::Result> FinishHistoryWrite(std::size_t count, const NodeContext& node,
                                             service::Result result) {
  if (result.outcome.refusal == Refusal::kWrongMode) return HistoryModeError(node, result.group);
  const absl::StatusOr<KvReply> reply = DecodeReply(result.outcome.result.bytes());
  if (reply.ok()) result.body = *reply;
  if (const std::optional<Error> error = ResultError(node, result)) return *error;
  std::vector<TxnResult> txns;
  if (!reply.ok() || !DecodeTxnResults(reply->results, txns) || txns.size() != count)
    result.failure = service::Failure::kResultLost;
  if (const std::optional<Error> error = ResultError(node, result)) return *error;
  for (TxnResult& txn : txns) {
    result.body = std::move(txn);
    if (const std::optional<Error> error = HistoryRequestError(node, result)) return *error;
  }
  return result;
}

}  // namespace

Operation<const StateMachine*> ReadReplica(GroupId group) {
  ClientRequest read;
  read.group = group;
  read.kind = RequestKind::kRead;
  read.payload = Payload(EncodeQuery(Get{"history"}));
  return {
      service::Passthrough{std::move(read)},
      [](const NodeContext& node, const service::Result& result) -> Expected<const StateMachine*> {
        if (const std::optional<Error> error = ResultError(node, result)) return *error;
        if (const StateMachine* const machine = node.host.machine(result.group)) return machine;
        return RefusalError(node, result.group, Refusal::kNoReplica);
      }};
}

Expected<Operation<service::Result>> WriteToHistory(const NodeContext& node, GroupId group,
                                                    std::span<const std::string> txns) {
  if (node.replica().cluster_version() < kClusterVersion3)
    return HistoryVersionError(node.replica());
  std::string command =
      service::EncodeTransactions(service::ClockOf(node.replica(), node.now), txns[0]);
  for (const std::string& txn : txns.subspan(1)) AppendTxn(txn, command);
  ClientRequest write;
  write.group = group;
  write.payload = Payload(std::move(command));
  write.require_mode = Mode::kStrong;
  return Operation<service::Result>{service::Passthrough{std::move(write)},
                                    std::bind_front(FinishHistoryWrite, txns.size())};
}

Expected<Operation<service::Result>> SetHistory(const NodeContext& node, GroupId group,
                                                const history::Configure& retention) {
  const std::string txn = history::EncodeAsTxn(retention);
  return WriteToHistory(node, group, {&txn, 1});
}

}  // namespace quorate::api
