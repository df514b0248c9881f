// node/api/history.h — the commands that show and configure a namespace's history, for the client port and the admin API.
//
// Model: as in management.h.
#pragma once
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "node/api/call.h"

namespace quorate {

// A limit that is not given stays as it is.
struct HistoryArguments {
  std::optional<std::string_view> max_revisions = {};
  std::optional<std::string_view> max_bytes = {};
};
inline constexpr const char* kHistorySyntax =
    "ERR syntax error: NS.HISTORY name [ON [REVISIONS n] [BYTES n]], where 0 means unlimited";

void DescribeHistory(Call& call, std::string_view name);
void ChangeHistory(Call& call, std::string_view name, const HistoryArguments& arguments);

// Logs requests (history::EncodeAsTxn) in one entry, whichever namespace the connection has selected. Each is applied
// separately. Replies OK, or with the first error; a lease that exists already is no error. Requires: at least one.
void WriteToHistory(Call& call, GroupId group, std::span<const std::string> txns);

}  // namespace quorate
