// MULTI, EXEC and WATCH. The queued commands become one transaction, or one procedure if any of them is a computation. The service keeps the watches.
#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/api/errors.h"
#include "net/resp/own_commands.h"
#include "net/script/budget.h"

namespace quorate {
namespace {

void FormatOk(const service::Result& /*result*/, ValueWriter& out) { out.Simple("OK"); }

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

std::size_t BytesOfArguments(Words words) {
  std::size_t bytes = 0;
  for (const std::string_view word : words.subspan(1)) bytes += word.size();
  return bytes;
}

// `make(draft)` returns the queued form of the command.
void Queue(Session& call, Words words, const auto& make) {
  Multi& multi = call.state().multi;
  const KvLimits& limits = call.node().settings.engine.kv;
  const std::size_t bytes = multi.bytes + BytesOfArguments(words);
  const auto fits = [&] {
    return bytes <= limits.max_txn_bytes && multi.commands.size() <= limits.max_txn_operations &&
           multi.draft.operations() + multi.computed_words <= limits.max_txn_operations;
  };
  if (fits()) {
    multi.commands.push_back(make(multi.draft));
    multi.bytes = bytes;
    if (multi.commands.back().computation) multi.computed_words += words.size() - 1;
  }
  if (fits()) return call.reply().Simple("QUEUED");
  multi.has_failed = true;
  const SizeLimit limit =
      bytes > limits.max_txn_bytes ? SizeLimit::kBytesSent : SizeLimit::kOperations;
  call.Error("TOOBIG transaction too large: " + ExceededText(limit, limits.txn_sizes()));
}

ProcedureCaller CallerOf(Session& call) {
  const auto now = static_cast<std::uint64_t>(call.node().now.wall.ns);
  return {{call.sessions().cursors, call.sessions().caches.cursors},
          call.databases(),
          Mix(Mix(now, call.id().value()), call.commands())};
}

// No step starts once the transaction has used the time of one script.
void LimitTime(std::vector<PlannedStep>& steps, const NodeContext& node) {
  const auto started = std::make_shared<Duration>();
  for (PlannedStep& one : steps) {
    one.step = [step = std::move(one.step), is_first = &one == &steps.front(), started,
                limit = node.settings.script_timeout, clock = node.step_clock](Computation& call) {
      if (is_first) *started = script::WorkTime(clock);
      if (script::WorkTime(clock) - *started <= limit) return step(call);
      call.Abort(
          "TOOBIG not applied: the transaction exceeded the time limit of a script; queue fewer "
          "commands, or raise script_timeout_ms");
    };
  }
}

std::vector<PlannedStep> StepsOf(const Multi& multi, const NodeContext& node) {
  std::vector<PlannedStep> steps;
  std::span<const TxnOp> rest = multi.draft.txn->then;
  for (const Multi::Queued& command : multi.commands) {
    if (command.computation) {
      steps.push_back(std::move(*command.computation));
      continue;
    }
    OwnedTxn txn;
    for (const TxnOp& op : rest.first(command.operations)) txn.Add(op);
    rest = rest.subspan(command.operations);
    steps.push_back({[txn = std::move(txn), format = command.format](Computation& call) {
      call.RunTranslated(*txn, format);
    }});
  }
  const TxnSummary summary = Summarize(*multi.draft.txn);
  steps.front().footprint.Join(service::Footprint::Of(summary.keys, summary.writes));
  LimitTime(steps, node);
  return steps;
}

}  // namespace

void RunMulti(Session& call, Words /*words*/) {
  Multi& multi = call.state().multi;
  if (multi.is_open) return call.Error("ERR MULTI calls can not be nested");
  multi.is_open = true;
  multi.draft = TxnDraft::For(call.node().view);
  call.Ok();
}

bool NeedsProcedure(const TxnDraft& draft) {
  if (draft.checks_types) return false;
  const TxnSummary summary = Summarize(*draft.txn);
  return summary.writes && summary.needs_version8();
}

void QueueCommand(Session& call, const CommandInfo& info, Words words) {
  Multi& multi = call.state().multi;
  multi.access = std::max(multi.access, info.access);
  if (info.compute != nullptr && info.access == Access::kWrite)
    call.NoteNeed(api::ModeNeed::kStrong);
  if (info.compute != nullptr) return RunStep(call, PlanComputation(info, words), words);
  Queue(call, words, [&](TxnDraft& draft) {
    const std::size_t before = draft.operations();
    OpsFormatter format = info.translate(words, draft);
    const TxnOps& all = draft.txn->then;
    if (info.access == Access::kWrite)
      call.NoteNeed(api::NeedOf({{}, {all.begin() + before, all.end()}, {}}));
    return Multi::Queued{std::move(format), draft.operations() - before};
  });
}

void RunStep(Session& call, PlannedStep step, Words words) {
  if (call.state().multi.is_open) {
    return Queue(call, words, [&](TxnDraft& /*draft*/) {
      return Multi::Queued{nullptr, 0, std::make_shared<PlannedStep>(std::move(step))};
    });
  }
  std::vector<PlannedStep> steps;
  steps.push_back(std::move(step));
  call.Compute(std::make_shared<CommandProcedure>(
      std::move(steps), CommandProcedure::Form::kOneReply, call.state().version,
      BytesOfArguments(words) + words.size() * sizeof(std::string), CallerOf(call)));
}

void RunExec(Session& call, Words /*words*/) {
  if (!call.state().multi.is_open) return call.Error("ERR EXEC without MULTI");
  if (call.state().multi.has_failed) {
    return DiscardTransaction(call, [](const service::Result&, ValueWriter& out) {
      out.Error(ExecAbortedError().message());
    });
  }
  if (call.state().multi.has_lost_watches) {
    return DiscardTransaction(call,
                              [](const service::Result&, ValueWriter& out) { out.NullArray(); });
  }
  Multi multi = std::exchange(call.state().multi, {});
  if (NeedsProcedure(multi.draft) ||
      std::any_of(multi.commands.begin(), multi.commands.end(),
                  [](const Multi::Queued& one) { return one.computation != nullptr; })) {
    return call.Compute(std::make_shared<CommandProcedure>(
        StepsOf(multi, call.node()), CommandProcedure::Form::kArrayOfReplies, call.state().version,
        multi.bytes, CallerOf(call)));
  }
  const bool flushes = api::FindRangeDelete(*multi.draft.txn) != nullptr;
  const bool has_watches = multi.access >= Access::kWrite && call.connection().is_watching();
  const api::ModeNeed need = has_watches ? api::ModeNeed::kStrong : api::NeedOf(*multi.draft.txn);
  call.Ask(service::Execute{.txn = std::move(multi.draft.txn), .uses_watches = true},
           [commands = std::move(multi.commands)](const service::Result& result, ValueWriter& out) {
             FormatExec(commands, result, out);
           });
  call.NoteNeedOfLastRequest(need);
  if (flushes)
    call.AuditLastRequest(
        api::FlushAction(NameOfSpace(call.node(), call.connection().scope().group)));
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
