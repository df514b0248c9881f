// CLUSTER.SCRUB and /api/scrub: starts a full scrub of this node's stores, and reports its result.
#include "node/api/text_commands.h"
#include "node/scrubber.h"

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
  Scrubber* const scrubber = call.node().scrubber;
  if (scrubber == nullptr) return call.Fail(GenericError("this node has no files to scrub"));
  if (starts) scrubber->RequestPass();
  ValueWriter& out = call.reply();
  out.Map(4);
  WriteField("node", call.node().replica().self().value(), out);
  WriteField("running", scrubber->log_report().is_running || scrubber->state_report().is_running,
             out);
  WriteScrubReport("log", scrubber->log_report(), out);
  WriteScrubReport("state", scrubber->state_report(), out);
}

}  // namespace quorate::text
