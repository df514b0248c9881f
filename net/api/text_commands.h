// net/api/text_commands.h — management commands with the arguments and replies that RESP and the admin API share.
//
// Model: each function parses the user's text, runs an operation of management.h, and replies to `call`.
#pragma once
#include <concepts>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "net/api/management.h"

namespace quorate::text {

// nullopt: it has replied with the error.
template <class T>
std::optional<T> ValueOrFail(Call& call, std::expected<T, Error> value) {
  if (value) return std::move(*value);
  call.Fail(value.error());
  return std::nullopt;
}

// EXISTS is newer than these protocols. `quorate dev up` and `quorate verify` match their text up to "already".
inline Error Reworded(const Error& error) {
  if (error.code != ErrorCode::kExists) return error;
  return GenericError("it is there already: " + error.text + "; use NS.MODE to switch it");
}

// nullptr without an action.
inline std::shared_ptr<api::AuditEntry> OpenAudit(const Call& call,
                                                  std::optional<api::AuditedAction> action) {
  if (!action) return nullptr;
  return std::make_shared<api::AuditEntry>(call.node(), call.caller(), *std::move(action));
}

// Replies with the operation's error, or calls `format(value, out)`.
template <class T, class Format>
void Run(Call& call, api::Operation<T> operation, Format format) {
  const std::shared_ptr<api::AuditEntry> audit = OpenAudit(call, operation.Describe(call.node()));
  call.Submit(std::move(operation.request),
              [&call, finish = std::move(operation.finish), format, audit](
                  const service::Result& result, ValueWriter& out) {
                std::expected<T, Error> value = finish(call.node(), result);
                if (audit) value ? audit->Finish(result) : audit->Fail(value.error());
                if (!value) return call.WriteError(Reworded(value.error()), out);
                format(*value, out);
              });
}
// Replies OK if the operation succeeds.
void RunHistoryWrite(Call& call, api::Operation<service::Result> write);

// One entry of a map.
inline void WriteField(const char* name, std::string_view value, ValueWriter& out) {
  out.Bulk(name);
  out.Bulk(value);
}
void WriteField(const char* name, std::integral auto value, ValueWriter& out) {
  out.Bulk(name);
  out.Integer(static_cast<std::int64_t>(value));
}
inline void WriteNodesField(const char* name, const NodeSet& nodes, ValueWriter& out) {
  out.Bulk(name);
  out.Array(nodes.size());
  for (const NodeId node : nodes) out.Integer(node.value());
}

void WriteLosses(const std::vector<api::LateLoss>& losses, ValueWriter& out);

std::optional<Mode> ParseMode(std::string_view word);
// nullopt: it has replied with an error, or the command will run again (`Call::AwaitCatalogue`).
std::optional<GroupId> FindNamespace(Call& call, std::string_view name);

// Those after the command's name, as many as the RESP command table allows.
using Arguments = std::span<const std::string_view>;
void Create(Call& call, Arguments arguments);
void Drop(Call& call, Arguments arguments);
void ListNamespaces(Call& call, Arguments arguments);
void Inspect(Call& call, Arguments arguments);
void SwitchMode(Call& call, Arguments arguments);
void ShowOrSetQuota(Call& call, Arguments arguments);
void ShowOrSetHistory(Call& call, Arguments arguments);
void ListConflicts(Call& call, Arguments arguments);
void ListLateWrites(Call& call, Arguments arguments);
void ListLateGuards(Call& call, Arguments arguments);
void ListLossesOfDrop(Call& call, Arguments arguments);
void ClearLateWrites(Call& call, Arguments arguments);
void ChangeFallback(Call& call, Arguments arguments);
void SetHashWrites(Call& call, Arguments arguments);
void DescribeCluster(Call& call, Arguments arguments);
void ListMembers(Call& call, Arguments arguments);
// health.cc: this node's part of the cluster's health; `quorate health` combines those of all members.
void DescribeHealth(Call& call, Arguments arguments);
// scrub.cc: START or STATUS, of this node only; `quorate scrub` sends it to each node.
void Scrub(Call& call, Arguments arguments);

struct MemberArguments {
  std::optional<std::string_view> remove = {};
  std::optional<std::string_view> add = {};
  std::string_view address = {};  // of `add`
  bool lost = false;              // of `remove`
};
void ChangeMembership(Call& call, const MemberArguments& arguments);

}  // namespace quorate::text
