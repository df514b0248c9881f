// tools/cli/loss_warnings.h — the commands that can give up late writes say so, and how to save them.
#pragma once
#include <string>
#include <vector>

#include "tools/cli/asking.h"
#include "tools/cli/show.h"

namespace quorate::cli {

// `query` is NS.LOSSES or CLUSTER.LOSSES with its argument. Returns the reply's list. It is empty after an error, which the
// command itself then reports.
std::vector<RespReply> FindLosses(Connection& connection, const std::vector<std::string>& query);
// On standard error.
void WarnOfLosses(const std::vector<RespReply>& losses);
// For --check. Returns kRefused if anything would be given up.
int CheckLosses(Connection& connection, const std::vector<std::string>& query, Form form);

}  // namespace quorate::cli
