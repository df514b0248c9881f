// MULTI, EXEC and WATCH. The queued commands become one transaction; the service keeps the watches.
#include <utility>

#include "absl/strings/str_cat.h"
#include "node/api/errors.h"
#include "node/resp/own_commands.h"

namespace quorate {
namespace {

void FormatExec(const std::vector<Multi::Queued>& commands, const service::Result& result,
                ValueWriter& out) {
  const auto& txn = std::get<TxnResult>(result.body);
  if (txn.status == ReplyStatus::kConditionFailed) return out.NullArray();
  out.Array(commands.size());
  OpResults rest = txn.results;
  for (const Multi::Queued& command : commands) {
    command.format(rest.first(command.operations), result, out);
    rest = rest.subspan(command.operations);
  }
}

}  // namespace

void RunMulti(Session& call, Words /*words*/) {
  Multi& multi = call.state().multi;
  if (multi.is_open) return call.Error("ERR MULTI calls can not be nested");
  multi.is_open = true;
  multi.draft.clock = service::ClockOf(call.node().replica(), call.node().now);
  call.Ok();
}

void QueueCommand(Session& call, const CommandInfo& info, Words words) {
  Multi& multi = call.state().multi;
  const KvLimits& limits = call.node().settings.engine.kv;
  std::size_t bytes = multi.bytes;
  for (const std::string_view word : words.subspan(1)) bytes += word.size();
  const auto fits = [&] {
    return bytes <= limits.max_txn_bytes && multi.commands.size() <= limits.max_txn_operations &&
           multi.draft.operations <= limits.max_txn_operations;
  };
  if (fits()) {
    const std::size_t before = multi.draft.operations;
    OpsFormatter format = info.translate(words, multi.draft);
    multi.commands.push_back({std::move(format), multi.draft.operations - before});
    multi.bytes = bytes;
  }
  if (fits()) return call.reply().Simple("QUEUED");
  multi.has_failed = true;
  call.Error(absl::StrCat("TOOBIG transaction too large: ", LimitsText(call.node())));
}

void RunExec(Session& call, Words /*words*/) {
  if (!call.state().multi.is_open) return call.Error("ERR EXEC without MULTI");
  if (call.state().multi.has_failed) {
    return DiscardTransaction(
        call, [](const service::Result&, ValueWriter& out) { out.Error(kExecAborted); });
  }
  Multi multi = std::exchange(call.state().multi, {});
  call.Ask(service::Execute{.txn = std::move(multi.draft.txn), .uses_watches = true},
           [commands = std::move(multi.commands)](const service::Result& result, ValueWriter& out) {
             FormatExec(commands, result, out);
           });
}

void DiscardTransaction(Session& call, const Formatter& format) {
  call.state().multi = {};
  if (call.connection().is_watching()) return call.Submit(service::Unwatch{}, format);
  format({}, call.reply());
}

// DISCARD and UNWATCH.
void RunDiscard(Session& call, Words words) {
  if (Is(words[0], "DISCARD") && !call.state().multi.is_open)
    return call.Error("ERR DISCARD without MULTI");
  DiscardTransaction(call, FormatOk);
}

void RunWatch(Session& call, Words words) {
  if (call.state().multi.is_open) return call.Error("ERR WATCH inside MULTI is not allowed");
  call.Ask(service::Watch{{words.begin() + 1, words.end()}}, FormatOk);
}

}  // namespace quorate
