#include "sim/programs/client/request_figures.h"

#include <algorithm>

#include "sim/report/text.h"

namespace quorate::sim {
namespace {

// "fail CLUSTERDOWN no leader" gives "CLUSTERDOWN".
std::string_view CodeOfError(std::string_view text) {
  constexpr std::size_t kMaxCodeBytes = 20;
  TakeWord(text);
  const std::string_view code = TakeWord(text);
  const bool is_code = !code.empty() && code.size() <= kMaxCodeBytes &&
                       std::ranges::all_of(code, [](char c) { return c >= 'A' && c <= 'Z'; });
  return is_code ? code : "ERR";
}

}  // namespace

void CountProgramRequest(Shared& shared, const ProgramRequest& request, const ReplyView& reply) {
  std::string name = "default";
  for (const CatalogueModel::Namespace& one : shared.catalogue.model().namespaces()) {
    if (one.number == request.group) name = one.name;
  }
  ClientStatistics& statistics = shared.client_statistics;
  const ClientStatistics::Request counted{
      statistics.NumberOf(name), request.begun_ns, request.is_write,
      request.socket == nullptr ? UINT32_MAX : BitOf(request.socket->node)};
  if (reply.kind == ReplyView::Kind::kUnknown) {
    statistics.OnFailure(counted, shared.now());
  } else if (reply.kind == ReplyView::Kind::kError) {
    statistics.OnFailure(counted, shared.now(), CodeOfError(reply.text));
  } else {
    statistics.OnSuccess(counted, shared.now());
  }
}

void CountProgramSteps(std::uint32_t clients, const std::vector<ProgramStep>& steps,
                       Counters& operations) {
  for (const ProgramStep& step : steps) {
    if (!MeetsFaults(step.program, clients)) continue;
    if (step.gives_up) ++operations["programs.gave_up"];
    if (step.reply.empty() || step.clock == ProgramClock::kSimulated) continue;
    ++operations[step.clock == ProgramClock::kReal ? "programs.on_real_clock" : "programs.paced"];
  }
}

}  // namespace quorate::sim
