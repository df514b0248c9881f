#include "absl/strings/str_cat.h"
#include "net/api/management.h"

namespace quorate::api {
namespace {

Error HistoryModeError(const NodeContext& node, GroupId group) {
  return Error(ErrorCode::kWrongMode,
               absl::StrCat("ns=", NameOfSpace(node, group),
                            ": not applied: a history needs a strong namespace, and this one is "
                            "eventual; switch it with NS.MODE first"));
}

std::expected<service::Result, Error> FinishHistoryWrite(const NodeContext& node,
                                                         const service::Result& result) {
  const Refusal refusal = result.outcome.refusal;
  if (refusal == Refusal::kWrongMode || refusal == Refusal::kWrongEpoch)
    return std::unexpected(HistoryModeError(node, result.group));
  if (const std::optional<Error> error = ResultError(node, result)) return std::unexpected(*error);
  const auto& txn = std::get<TxnResult>(result.body);
  history::Result answer;
  if (txn.results.size() != 1 || !history::Decode(txn.results[0].value.value_or(""), answer))
    answer.status = history::Status::kMalformed;
  if (answer.status == history::Status::kOk || answer.status == history::Status::kLeaseExists)
    return result;
  if (answer.status == history::Status::kLateWrites)
    return std::unexpected(HistoryError(answer.status));
  return std::unexpected(GenericError(
      absl::StrCat("ns=", NameOfSpace(node, result.group),
                   ": the history refused the request: ", history::NameOf(answer.status))));
}

}  // namespace

Operation<StateSummary> ReadReplica(GroupId group) {
  return {service::Execute{.txn = {GetOp{"history", false}}, .scope = service::Scope{group}},
          [](const NodeContext& node,
             const service::Result& result) -> std::expected<StateSummary, Error> {
            if (const std::optional<Error> error = ResultError(node, result))
              return std::unexpected(*error);
            if (const std::optional<StateSummary> state = node.view.StateOf(result.group))
              return *state;
            return std::unexpected(RefusalError(node, result.group, Refusal::kNoReplica));
          }};
}

Operation<service::Result> WriteToHistory(GroupId group, std::span<const history::Step> request) {
  return {service::Execute{.txn = {HistoryOpOf(request)},
                           .scope = service::Scope{group, Mode::kStrong}},
          FinishHistoryWrite};
}

Operation<service::Result> SetHistory(const NodeContext& node, GroupId group,
                                      const history::Configure& retention) {
  const history::Step step = retention;
  Operation<service::Result> write = WriteToHistory(group, {&step, 1});
  write.action =
      HistoryAction(NameOfSpace(node, group), retention.max_revisions, retention.max_bytes);
  return write;
}

}  // namespace quorate::api
