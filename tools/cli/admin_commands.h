// tools/cli/admin_commands.h — quorate ns drop, ns quota and ns transfer.
//
// `args` still has the subcommand.
#pragma once
#include "tools/cli/asking.h"
#include "tools/cli/show.h"

namespace quorate::cli {

int RunDrop(const Asking& asking, Args args, Form form);
int RunQuota(const Asking& asking, Args args, Form form);
int RunTransfer(const Asking& asking, Args args, Form form);

}  // namespace quorate::cli
