// net/http/routes.h — the paths that run management commands.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "net/api/call.h"
#include "net/resp_codec/resp_reply.h"

namespace quorate {

// The value of a query parameter; empty if it is missing.
using QueryParameters = std::function<std::string(const char* name)>;

struct AdminRoute {
  Access access = Access::kAdmin;
  std::string name_space;  // that the access is needed on
  std::function<void(Call&, const QueryParameters&)> run;
  std::function<std::string(const RespReply&)> page = nullptr;  // HTML; nullptr: the reply is JSON
};

// nullopt: there is none for this method and path.
std::optional<AdminRoute> FindRoute(std::string_view method, std::string_view path);

}  // namespace quorate
