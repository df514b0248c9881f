// tools/cli/switch_watch.h — a switch of a namespace's mode, for who waits for it.
//
// Model: the plan is what the nodes would meet. Then the switch is asked for, and each of its phases is a line. All the while
//   something is written at every node, so that the pause is measured and not reckoned: a key that nobody has is deleted.
// Units: milliseconds. Errors: Failure is thrown.
#pragma once
#include "tools/cli/asking.h"
#include "tools/cli/show.h"

namespace quorate::cli {

struct SwitchOrder {
  std::string name;
  std::string mode;
  std::vector<std::int64_t> without = {};
  bool force = false;
};

// Drops the addresses of the nodes that the switch leaves out, unless no other is left. Those nodes may have no leader, and
// test writes there would become late writes.
Asking WithoutAbsentees(Asking asking, const SwitchOrder& order);

// Would it go now? 1: no, and why.
int CheckSwitch(const Asking& asking, const SwitchOrder& order, Form form);
// Waits a few seconds for the outcome; 1: it was aborted by then.
int RequestSwitch(const Asking& asking, const SwitchOrder& order, Form form);
// Until it is done; 1: it was given up, and why.
int WatchSwitch(const Asking& asking, const SwitchOrder& order, Form form);

}  // namespace quorate::cli
