// quorate scrub: has each node verify the checksums of its files now, and reports the results.
#include <cstdio>
#include <future>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "tools/cli/asking.h"
#include "tools/cli/processes.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

constexpr int kScrubPollMs = 100;

struct StoreScrub {
  std::string store;
  std::int64_t bytes = 0;
  std::int64_t errors = 0;
  std::string first_error;
};

struct NodeScrub {
  std::string address;
  std::int64_t node = 0;
  std::vector<StoreScrub> stores;
  std::string error;  // why there is no result
  int exit_code = kDone;
};

const RespReply& ScrubField(const RespReply& map, const char* name) {
  const RespReply* const value = map.Find(name);
  if (value == nullptr)
    throw Failure(kRefused, absl::StrCat("a reply to CLUSTER.SCRUB has no field ", name));
  return *value;
}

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

void PrintScrubsAsJson(const std::vector<NodeScrub>& results) {
  nlohmann::ordered_json json = nlohmann::ordered_json::array();
  for (const NodeScrub& result : results) {
    nlohmann::ordered_json one = {{"address", result.address}};
    if (result.error.empty()) {
      one["node"] = result.node;
    } else {
      one["error"] = result.error;
    }
    for (const StoreScrub& store : result.stores) {
      one[store.store] = {
          {"bytes", store.bytes}, {"errors", store.errors}, {"first_error", store.first_error}};
    }
    json.push_back(std::move(one));
  }
  PrintJson(json);
}

void PrintScrubs(const std::vector<NodeScrub>& results) {
  std::vector<std::vector<std::string>> rows = {
      {"node", "address", "store", "bytes", "errors", "detail"}};
  for (const NodeScrub& result : results) {
    if (!result.error.empty())
      rows.push_back({"-", result.address, "-", "-", "-", Printable(result.error)});
    for (const StoreScrub& store : result.stores) {
      rows.push_back({std::to_string(result.node), result.address, store.store,
                      std::to_string(store.bytes), std::to_string(store.errors),
                      store.errors == 0 ? "intact" : Printable(store.first_error)});
    }
  }
  std::fputs(Table(rows).c_str(), stdout);
}

}  // namespace

int RunScrub(Args args, Form form) {
  const Asking asking = TakeAsking(args);
  args.End();
  std::vector<std::future<NodeScrub>> pending;
  pending.reserve(asking.nodes.size());
  for (const Endpoint& at : asking.nodes)
    pending.push_back(std::async(std::launch::async, ScrubNode, at, asking.as));
  std::vector<NodeScrub> results;
  results.reserve(pending.size());
  for (std::future<NodeScrub>& result : pending) results.push_back(result.get());
  (form == Form::kJson ? PrintScrubsAsJson : PrintScrubs)(results);
  int code = kDone;
  for (const NodeScrub& result : results) {
    if (code != kRefused && result.exit_code != kDone) code = result.exit_code;
  }
  return code;
}

}  // namespace quorate::cli
