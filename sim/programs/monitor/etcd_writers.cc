#include "sim/programs/monitor/etcd_writers.h"

#include <algorithm>
#include <span>

#include "absl/strings/ascii.h"
#include "engine/base/time.h"

namespace quorate::sim {
namespace {

bool CallCouldWrite(const ProgramStep& call, const LoggedValue& value) {
  // "KV.Put" or "/v3/kv/put"
  const std::string name =
      absl::AsciiStrToLower(call.arguments[0].substr(call.arguments[0].find_last_of("./") + 1));
  const bool puts = name == "put" || name == "lock" || name == "campaign" || name == "proclaim";
  const bool deletes =
      name == "deleterange" || name.ends_with("revoke") || name == "unlock" || name == "resign";
  // One whose outcome is unknown may take effect after its end.
  const std::int64_t slack_ns = call.reply.starts_with("info") ? Seconds(10).ns : 0;
  const bool is_pending = call.reply.empty() || value.at_ns <= call.ended_ns + slack_ns;
  return call.node == value.node.value() && is_pending &&
         ((name == "txn" && (value.value || call.arguments[1].contains("elete"))) ||
          (value.value ? puts : deletes));
}

}  // namespace

void AddEtcdWriters(const std::vector<ProgramStep>& steps, ProgramLog& log) {
  constexpr std::size_t kMaxCandidates = 256;
  std::vector<const ProgramStep*> calls;
  for (const ProgramStep& step : steps) {
    if (step.kind == ProgramStep::Kind::kEtcdCall && step.arguments.size() == 2)
      calls.push_back(&step);
  }
  for (LoggedValue& value : log.values) {
    if (value.writer) continue;
    const std::span<const ProgramStep* const> earlier(
        calls.begin(), std::ranges::upper_bound(calls, value.at_ns, {}, &ProgramStep::at_ns));
    const ProgramStep* best = nullptr;
    int best_fit = -1;
    for (const ProgramStep* const call : earlier.last(std::min(earlier.size(), kMaxCandidates))) {
      if (!CallCouldWrite(*call, value)) continue;
      const auto has = [&](const std::string& bytes) {
        return call->arguments[1].find(QuoteValue(bytes)) != std::string::npos;
      };
      const int fit = (has(value.key.second) ? 2 : 0) + (value.value && has(*value.value) ? 1 : 0);
      if (fit < best_fit) continue;
      value.is_writer_certain =
          fit > best_fit || (value.is_writer_certain && best->program == call->program);
      best = call;
      best_fit = fit;
    }
    if (best == nullptr) continue;
    value.writer = log.commands.size();
    log.commands.push_back({.program = best->program,
                            .node = value.node,
                            .group = value.key.first,
                            .at_ns = best->at_ns,
                            .parts = {best->arguments},
                            .is_etcd = true,
                            .is_delivered = !best->reply.starts_with("info")});
  }
}

}  // namespace quorate::sim
