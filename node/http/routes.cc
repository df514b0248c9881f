#include "node/http/routes.h"

#include <utility>

#include "node/api/history.h"
#include "node/api/management.h"

namespace quorate {
namespace {

using Parameters = const QueryParameters&;

bool ConsumePrefix(std::string_view& path, std::string_view prefix) {
  if (!path.starts_with(prefix)) return false;
  path.remove_prefix(prefix.size());
  return true;
}

Route ClusterView(void (*describe)(Call&)) {
  return {Access::kRead, std::string(kWholeCluster),
          [describe](Call& call, Parameters) { describe(call); }};
}

std::optional<Route> MemberRoute(std::string_view method, const std::string& member) {
  if (member.empty() || (method != "PUT" && method != "DELETE")) return std::nullopt;
  return Route{Access::kAdmin, std::string(kWholeCluster),
               [member, adds = method == "PUT"](Call& call, Parameters query) {
                 const bool lost = query("lost") == "1";
                 if (!adds) return ChangeMembership(call, {.remove = member, .lost = lost});
                 const std::string address = query("at");
                 const std::string replaced = query("replaces");
                 MemberArguments arguments{.add = member, .address = address, .lost = lost};
                 if (!replaced.empty()) arguments.remove = replaced;
                 ChangeMembership(call, arguments);
               }};
}

void RunSwitch(Call& call, const std::string& name, Parameters query, SwitchArguments arguments) {
  const std::string mode = query("to");
  const std::string epoch = query("epoch");
  arguments.mode = mode;
  if (!epoch.empty()) arguments.epoch = epoch;
  SwitchSpace(call, name, arguments);
}

void RunHistory(Call& call, const std::string& name, Parameters query) {
  const std::string revisions = query("revisions");
  const std::string bytes = query("bytes");
  HistoryArguments arguments;
  if (!revisions.empty()) arguments.max_revisions = revisions;
  if (!bytes.empty()) arguments.max_bytes = bytes;
  ChangeHistory(call, name, arguments);
}

std::optional<Route> SpaceRoute(std::string_view method, const std::string& name,
                                std::string_view rest) {
  const auto is = [&](std::string_view wanted, std::string_view part) {
    return method == wanted && rest == part;
  };
  Route route{Access::kAdmin, name, nullptr};
  if (is("GET", "")) {
    route.access = Access::kRead;
    route.run = [name](Call& call, Parameters) { DescribeSpace(call, name); };
  } else if (is("PUT", "")) {
    route.run = [name](Call& call, Parameters query) { CreateSpace(call, name, query("mode")); };
  } else if (is("DELETE", "")) {
    route.run = [name](Call& call, Parameters) { DropSpace(call, name); };
  } else if (is("GET", "conflicts")) {
    route.access = Access::kRead;
    route.run = [name](Call& call, Parameters query) { ListConflicts(call, name, query("from")); };
  } else if (is("GET", "quota")) {
    route.run = [name](Call& call, Parameters) { DescribeQuota(call, name); };
  } else if (is("POST", "quota")) {
    route.run = [name](Call& call, Parameters query) {
      ChangeQuota(call, name, query("rows"), query("bytes"));
    };
  } else if (is("GET", "history")) {
    route.run = [name](Call& call, Parameters) { DescribeHistory(call, name); };
  } else if (is("POST", "history")) {
    route.run = [name](Call& call, Parameters query) { RunHistory(call, name, query); };
  } else if (is("GET", "mode") || is("POST", "mode")) {
    route.run = [name, only_check = method == "GET"](Call& call, Parameters query) {
      RunSwitch(call, name, query, {.mode = {}, .only_check = only_check});
    };
  } else {
    return std::nullopt;
  }
  return route;
}

}  // namespace

std::optional<Route> FindRoute(std::string_view method, std::string_view path) {
  if (!ConsumePrefix(path, "/api/")) return std::nullopt;
  if (method == "GET" && path == "status") return ClusterView(DescribeCluster);
  if (method == "GET" && path == "health") return ClusterView(DescribeHealth);
  if (method == "GET" && path == "members") return ClusterView(ListMembers);
  if (method == "GET" && path == "namespaces") return ClusterView(ListSpaces);
  if (ConsumePrefix(path, "members/")) return MemberRoute(method, std::string(path));
  if (!ConsumePrefix(path, "namespaces/")) return std::nullopt;
  const std::size_t slash = path.find('/');
  return SpaceRoute(method, std::string(path.substr(0, slash)),
                    slash == std::string_view::npos ? "" : path.substr(slash + 1));
}

}  // namespace quorate
