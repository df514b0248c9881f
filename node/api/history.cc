#include "node/api/history.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "engine/history/request.h"
#include "engine/kv/txn_evaluator.h"
#include "node/api/errors.h"
#include "node/api/management.h"

namespace quorate {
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

// nullopt if the request succeeded.
std::optional<Error> HistoryRequestError(const NodeContext& node, GroupId group, TxnResult txn) {
  history::Result answer;
  if (txn.status != ReplyStatus::kOk) {
    service::Result refused = service::Done();
    refused.body = std::move(txn);
    return ResultError(node, refused);
  }
  if (txn.results.size() != 1 || !history::Decode(txn.results[0].value.value_or(""), answer))
    answer.status = history::Status::kMalformed;
  if (answer.status == history::Status::kOk || answer.status == history::Status::kLeaseExists)
    return std::nullopt;
  return GenericError(
      absl::StrCat("ns=", NameOfSpace(node, group),
                   ": the history refused the request: ", history::NameOf(answer.status)));
}

// nullopt if all `count` requests succeeded.
std::optional<Error> HistoryBatchError(const NodeContext& node, service::Result result,
                                       std::size_t count) {
  if (result.outcome.refusal == Refusal::kWrongMode) return HistoryModeError(node, result.group);
  if (!result.is_done()) return ResultError(node, result);
  const absl::StatusOr<KvReply> reply = DecodeReply(result.outcome.result.bytes());
  if (reply.ok()) result.body = *reply;
  if (std::optional<Error> error = ResultError(node, result)) return error;
  std::vector<TxnResult> txns;
  if (!reply.ok() || !DecodeTxnResults(reply->results, txns) || txns.size() != count) {
    result.failure = service::Failure::kResultLost;
    return ResultError(node, result);
  }
  for (TxnResult& txn : txns) {
    if (auto error = HistoryRequestError(node, result.group, std::move(txn))) return error;
  }
  return std::nullopt;
}

void WriteHistoryState(const NodeContext& node, GroupId group, ValueWriter& out) {
  const StateMachine* const machine = node.host.machine(group);
  if (machine == nullptr)
    return out.Error(RefusalError(node, group, Refusal::kNoReplica).message());
  // It is also stored during an eventual era, where it records nothing.
  const std::optional<history::State>& stored = machine->stored().meta.history;
  const history::State state = stored.value_or(history::State{.max_revisions = 0, .max_bytes = 0});
  const std::pair<const char*, std::uint64_t> numbers[] = {
      {"enabled", stored ? 1 : 0},
      {"revision", machine->revision().value()},
      {"compacted_revision", std::max<std::int64_t>(state.floor, 0)},
      {"bytes", state.bytes},
      {"leases", state.leases},
      {"max_revisions", state.max_revisions},
      {"max_bytes", state.max_bytes}};
  out.Map(std::size(numbers));
  for (const auto& [field, number] : numbers) {
    out.Bulk(field);
    out.Integer(static_cast<std::int64_t>(number));
  }
}

// -1 if it is not given; nullopt if it is invalid.
std::optional<std::int64_t> ParseRetention(const std::optional<std::string_view>& word) {
  if (!word) return -1;
  const std::int64_t limit = ParseInteger(*word).value_or(-1);
  return limit < 0 ? std::nullopt : std::optional(limit);
}

}  // namespace

// The read brings this replica up to date.
void DescribeHistory(Call& call, std::string_view name) {
  const std::optional<GroupId> group = FindSpace(call, name);
  if (!group) return;
  ClientRequest read;
  read.group = *group;
  read.kind = RequestKind::kRead;
  read.payload = Payload(EncodeQuery(Get{"history"}));
  call.Ask(service::Passthrough{std::move(read)},
           [&node = call.node()](const service::Result& result, ValueWriter& out) {
             WriteHistoryState(node, result.group, out);
           });
}

void ChangeHistory(Call& call, std::string_view name, const HistoryArguments& arguments) {
  const std::optional<std::int64_t> max_revisions = ParseRetention(arguments.max_revisions);
  const std::optional<std::int64_t> max_bytes = ParseRetention(arguments.max_bytes);
  if (!max_revisions || !max_bytes) return call.Error(kHistorySyntax);
  const std::optional<GroupId> group = FindSpace(call, name);
  if (!group) return;
  const std::string txn = history::EncodeAsTxn(history::Configure{*max_revisions, *max_bytes});
  WriteToHistory(call, *group, {&txn, 1});
}

void WriteToHistory(Call& call, GroupId group, std::span<const std::string> txns) {
  const NodeContext& node = call.node();
  if (node.replica().cluster_version() < kClusterVersion3)
    return call.Fail(HistoryVersionError(node.replica()));
  std::string command =
      service::EncodeTransactions(service::ClockOf(node.replica(), node.now), txns[0]);
  for (const std::string& txn : txns.subspan(1)) AppendTxn(txn, command);
  ClientRequest write;
  write.group = group;
  write.payload = Payload(std::move(command));
  write.require_mode = Mode::kStrong;
  call.Submit(service::Passthrough{std::move(write)},
              [&node, count = txns.size()](const service::Result& result, ValueWriter& out) {
                if (const auto error = HistoryBatchError(node, result, count))
                  return out.Error(error->message());
                out.Simple("OK");
              });
}

}  // namespace quorate
