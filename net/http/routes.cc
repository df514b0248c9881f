#include "net/http/routes.h"

#include <utility>
#include <vector>

#include "net/api/text_commands.h"
#include "net/http/status_page.h"

namespace quorate {
namespace {

using Parameters = const QueryParameters&;

bool ConsumePrefix(std::string_view& path, std::string_view prefix) {
  if (!path.starts_with(prefix)) return false;
  path.remove_prefix(prefix.size());
  return true;
}

using TextCommand = void (*)(Call&, text::Arguments);

AdminRoute ClusterView(TextCommand describe) {
  return {Access::kRead, std::string(kWholeCluster),
          [describe](Call& call, Parameters) { describe(call, {}); }};
}

AdminRoute ScrubRoute(std::string_view subcommand) {
  return {Access::kAdmin, std::string(kWholeCluster), [subcommand](Call& call, Parameters) {
            text::Scrub(call, {&subcommand, 1});
          }};
}

std::optional<AdminRoute> MemberRoute(std::string_view method, const std::string& member) {
  if (member.empty() || (method != "PUT" && method != "DELETE")) return std::nullopt;
  return AdminRoute{Access::kAdmin, std::string(kWholeCluster),
                    [member, adds = method == "PUT"](Call& call, Parameters query) {
                      const bool lost = query("lost") == "1";
                      if (!adds)
                        return text::ChangeMembership(call, {.remove = member, .lost = lost});
                      const std::string address = query("at");
                      const std::string replaced = query("replaces");
                      text::MemberArguments arguments{
                          .add = member, .address = address, .lost = lost};
                      if (!replaced.empty()) arguments.remove = replaced;
                      text::ChangeMembership(call, arguments);
                    }};
}

// An argument after the namespace's name: a keyword, a query parameter, or both if the parameter is given.
struct RouteArgument {
  const char* keyword = nullptr;
  const char* parameter = nullptr;
  bool is_flag = false;  // only the keyword, if the parameter is 1
};

AdminRoute RouteTo(TextCommand command, const std::string& name, Access access,
                   std::vector<RouteArgument> wanted = {}) {
  return {access, name, [command, name, wanted = std::move(wanted)](Call& call, Parameters query) {
            std::vector<std::string> arguments = {name};
            for (const auto& [keyword, parameter, is_flag] : wanted) {
              if (is_flag && query(parameter) != "1") continue;
              if (keyword != nullptr && parameter != nullptr && query(parameter).empty()) continue;
              if (keyword != nullptr) arguments.emplace_back(keyword);
              if (parameter != nullptr && !is_flag) arguments.push_back(query(parameter));
            }
            command(call, std::vector<std::string_view>(arguments.begin(), arguments.end()));
          }};
}

std::optional<AdminRoute> NamespaceRoute(std::string_view method, const std::string& name,
                                         std::string_view rest) {
  using enum Access;
  const auto is = [&](std::string_view wanted, std::string_view part) {
    return method == wanted && rest == part;
  };
  if (is("GET", "")) return RouteTo(text::Inspect, name, kRead);
  if (is("PUT", "")) return RouteTo(text::Create, name, kAdmin, {{nullptr, "mode"}});
  if (is("DELETE", "")) return RouteTo(text::Drop, name, kAdmin);
  if (is("GET", "conflicts")) return RouteTo(text::ListConflicts, name, kRead, {{nullptr, "from"}});
  if (is("GET", "quota")) return RouteTo(text::ShowOrSetQuota, name, kAdmin);
  if (is("POST", "quota"))
    return RouteTo(text::ShowOrSetQuota, name, kAdmin, {{nullptr, "rows"}, {nullptr, "bytes"}});
  if (is("GET", "history")) return RouteTo(text::ShowOrSetHistory, name, kAdmin);
  if (is("POST", "history"))
    return RouteTo(text::ShowOrSetHistory, name, kAdmin,
                   {{"ON"}, {"REVISIONS", "revisions"}, {"BYTES", "bytes"}});
  if (is("POST", "hashes"))
    return RouteTo(text::SetHashWrites, name, kAdmin, {{nullptr, "writes"}});
  if (is("GET", "late")) return RouteTo(text::ListLateWrites, name, kRead, {{nullptr, "from"}});
  if (method != "GET" && method != "POST") return std::nullopt;
  // GET is the dry run of these.
  const RouteArgument check{method == "GET" ? "CHECK" : nullptr};
  if (rest == "mode")
    return RouteTo(text::SwitchMode, name, kAdmin,
                   {{nullptr, "to"},
                    {"EPOCH", "epoch"},
                    {"WITHOUT", "without"},
                    {"FORCE", "force", true},
                    check});
  if (rest == "fallback")
    return RouteTo(text::ChangeFallback, name, kAdmin,
                   {{nullptr, "action"}, {"AFTER", "after_ms"}, check});
  if (rest == "late/clear")
    return RouteTo(text::ClearLateWrites, name, kAdmin, {{nullptr, "listed"}, check});
  return std::nullopt;
}

}  // namespace

std::optional<AdminRoute> FindRoute(std::string_view method, std::string_view path) {
  if (method == "GET" && ConsumePrefix(path, "/conflicts/")) {
    const std::string name(path);
    AdminRoute route = RouteTo(text::ListConflicts, name, Access::kRead, {{"LATEST"}});
    route.page = [name](const RespReply& reply) { return ConflictsPage(name, reply); };
    return route;
  }
  if (!ConsumePrefix(path, "/api/")) return std::nullopt;
  if (method == "GET" && path == "status") return ClusterView(text::DescribeCluster);
  if (method == "GET" && path == "health") return ClusterView(text::DescribeHealth);
  if (method == "GET" && path == "members") return ClusterView(text::ListMembers);
  if (method == "GET" && path == "namespaces") return ClusterView(text::ListNamespaces);
  if (method == "GET" && path == "scrub") return ScrubRoute("STATUS");
  if (method == "POST" && path == "scrub") return ScrubRoute("START");
  if (ConsumePrefix(path, "members/")) return MemberRoute(method, std::string(path));
  if (!ConsumePrefix(path, "namespaces/")) return std::nullopt;
  const std::size_t slash = path.find('/');
  return NamespaceRoute(method, std::string(path.substr(0, slash)),
                        slash == std::string_view::npos ? "" : path.substr(slash + 1));
}

}  // namespace quorate
