// sim/programs/monitor/etcd_writers.h — names the etcd call that wrote each value, once a run has ended.
//
// Model: it is a call that was pending at the value's node, and whose request names what the log entry names: the key, the
//   range, the lock or the revoked lease. One with the value is preferred, and then the latest. The writer is not certain if
//   calls of different programs fit equally, or if the key can only be in the part of a long request that was not kept.
#pragma once
#include <vector>

#include "sim/programs/monitor/program_log.h"
#include "sim/programs/scenario/program_script.h"

namespace quorate::sim {

// Appends those calls to the log's commands, which then are no longer in the order of their arrival.
void AddEtcdWriters(const std::vector<ProgramStep>& steps, ProgramLog& log);

}  // namespace quorate::sim
