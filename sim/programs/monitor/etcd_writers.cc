#include "sim/programs/monitor/etcd_writers.h"

#include <algorithm>
#include <span>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "engine/base/time.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

enum class CallFit : std::uint8_t { kNone, kCutShort, kNamesKey, kNamesValue };

// gRPC's text has octal escapes, and JSON's hexadecimal ones.
bool RequestQuotes(const std::string& request, const std::string& bytes) {
  return request.contains(Cat("\"", absl::CEscape(bytes), "\"")) ||
         request.contains(Cat("\"", absl::CHexEscape(bytes), "\""));
}

bool WasPendingFor(const ProgramStep& call, const LoggedValue& value) {
  // One whose outcome is unknown may take effect after its end.
  const std::int64_t slack_ns = call.reply.starts_with("info") ? Seconds(10).ns : 0;
  return call.node == value.node.value() && !call.reply.starts_with("fail") &&
         (call.reply.empty() || value.at_ns <= call.ended_ns + slack_ns);
}

CallFit FitOfCall(const ProgramStep& call, const LoggedValue& value) {
  using enum CallFit;
  const HistoryCause cause = value.cause.value_or(HistoryCause{.key = value.key.second});
  if (cause.kind == HistoryCause::Kind::kExpiry || !WasPendingFor(call, value)) return kNone;
  // "KV.Put" or "/v3/kv/put"
  const std::string name =
      absl::AsciiStrToLower(call.arguments[0].substr(call.arguments[0].find_last_of("./") + 1));
  const std::string& request = call.arguments[1];
  const bool has_lease = HasNumber(request, Cat(cause.lease));
  if (cause.kind == HistoryCause::Kind::kRevoke)
    return name.ends_with("revoke") && has_lease ? kNamesKey : kNone;
  if (name == "lock" || name == "campaign") {
    // The key is the name, a slash and the lease.
    const bool has_name = RequestQuotes(request, cause.key.substr(0, cause.key.rfind('/')));
    return !value.value || !has_name ? kNone : has_lease ? kNamesValue : kNamesKey;
  }
  const bool is_cut = request.ends_with("...");
  const bool may_write = value.value
                             ? name == "put" || name == "proclaim" || name == "txn"
                             : name == "deleterange" || name == "unlock" || name == "resign" ||
                                   (name == "txn" && (is_cut || request.contains("elete")));
  if (!may_write) return kNone;
  if (!RequestQuotes(request, cause.key)) return is_cut ? kCutShort : kNone;
  return value.value && RequestQuotes(request, *value.value) ? kNamesValue : kNamesKey;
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
    CallFit best_fit = CallFit::kNone;
    for (const ProgramStep* const call : earlier.last(std::min(earlier.size(), kMaxCandidates))) {
      const CallFit fit = FitOfCall(*call, value);
      if (fit == CallFit::kNone || fit < best_fit) continue;
      const bool has_rival = best != nullptr && fit == best_fit &&
                             (!value.is_writer_certain || best->program != call->program);
      value.is_writer_certain = fit != CallFit::kCutShort && !has_rival;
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
