#include "tools/cli/scrub.h"

#include "absl/strings/str_cat.h"
#include "tools/cli/processes.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

constexpr int kScrubPollMs = 100;

const RespReply& ScrubField(const RespReply& map, const char* name) {
  const RespReply* const value = map.Find(name);
  if (value == nullptr)
    throw Failure(kRefused, absl::StrCat("a reply to CLUSTER.SCRUB has no field ", name));
  return *value;
}

}  // namespace

NodeScrub ScrubNode(const Endpoint& at, const Credentials& as) {
  NodeScrub result;
  result.address = Render(at);
  try {
    Connection connection = Need(Connection::Open({at}, kConnectMs, as));
    RespReply reply = Ask(connection, {"CLUSTER.SCRUB", "START"});
    while (ScrubField(reply, "running").integer != 0) {
      Sleep(kScrubPollMs);
      reply = Ask(connection, {"CLUSTER.SCRUB", "STATUS"});
    }
    result.node = ScrubField(reply, "node").integer;
    for (const char* const store : {"log", "state"}) {
      const RespReply& report = ScrubField(reply, store);
      result.stores.push_back({store, ScrubField(report, "bytes").integer,
                               ScrubField(report, "errors").integer,
                               ScrubField(report, "first_error").text});
      if (result.stores.back().errors > 0) result.exit_code = kRefused;
    }
  } catch (const Failure& failure) {
    result.error = failure.what();
    result.exit_code = failure.code();
  }
  return result;
}

}  // namespace quorate::cli
