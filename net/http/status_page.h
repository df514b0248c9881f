// net/http/status_page.h — the read-only HTML page of the admin port: the cluster as this node sees it.
//
// Model: one document without scripts or external resources. It shows what any authenticated user may read from the metrics
//   and /api/status. All text that is not a literal of this module is escaped.
#pragma once
#include <string>

#include "net/api/call.h"
#include "net/resp_codec/resp_reply.h"

namespace quorate {

inline constexpr const char* kStatusPageType = "text/html; charset=utf-8";
inline constexpr const char* kStatusPagePolicy =
    "default-src 'none'; style-src 'unsafe-inline'; img-src data:; form-action 'self'; "
    "base-uri 'none'; frame-ancestors 'none'";

struct StatusView {
  std::string filter;  // only namespaces whose name contains it
  bool refreshes = false;
};

std::string StatusPage(const NodeContext& node, const StatusView& view);
// The reply to NS.CONFLICTS, or its error. It has its own page, because it waits for the members and shows keys.
std::string ConflictsPage(const std::string& name, const RespReply& reply);

}  // namespace quorate
