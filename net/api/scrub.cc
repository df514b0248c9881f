// CLUSTER.SCRUB and /api/scrub: starts a full scrub of this node's stores, and reports its result.
#include "net/api/text_commands.h"

namespace quorate::text {
namespace {

void WriteScrubReport(const char* store, const ScrubReport& report, ValueWriter& out) {
  out.Bulk(store);
  out.Map(3);
  WriteField("bytes", report.bytes, out);
  WriteField("errors", report.errors, out);
  WriteField("first_error", report.first_error, out);
}

}  // namespace

void Scrub(Call& call, Arguments arguments) {
  const bool starts = arguments.size() == 1 && Is(arguments[0], "START");
  if (!starts && !(arguments.size() == 1 && Is(arguments[0], "STATUS")))
    return call.Fail(GenericError("syntax error: CLUSTER.SCRUB START | STATUS"));
  NodeProcess* const process = call.node().process;
  if (process == nullptr) return call.Fail(GenericError("this node has no files to scrub"));
  if (starts) {
    process->RequestScrub();
    api::AuditDone(call, {"scrub"});
  }
  const NodeProcess::ScrubReports reports = process->scrub_reports();
  ValueWriter& out = call.reply();
  out.Map(4);
  WriteField("node", call.node().view.self().value(), out);
  WriteField("running", reports.log.is_running || reports.state.is_running, out);
  WriteScrubReport("log", reports.log, out);
  WriteScrubReport("state", reports.state, out);
}

}  // namespace quorate::text
