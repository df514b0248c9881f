// quorate scrub: has each node verify the checksums of its files now, and reports the results.
#include <cstdio>
#include <future>
#include <nlohmann/json.hpp>

#include "tools/cli/scrub.h"
#include "tools/cli/verbs.h"

namespace quorate::cli {
namespace {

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
