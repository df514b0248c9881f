// net/http/routes.h — the paths under /api, and the management commands that they run.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "net/api/call.h"

namespace quorate {

// The value of a query parameter; empty if it is missing.
using QueryParameters = std::function<std::string(const char* name)>;

struct AdminRoute {
  Access access = Access::kAdmin;
  std::string name_space;  // that the access is needed on
  std::function<void(Call&, const QueryParameters&)> run;
};

// nullopt: there is none for this method and path.
std::optional<AdminRoute> FindRoute(std::string_view method, std::string_view path);

}  // namespace quorate
