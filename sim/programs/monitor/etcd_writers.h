// sim/programs/monitor/etcd_writers.h — names the etcd call that wrote each value, once a run has ended.
//
// Model: it is a call that writes and was pending at the value's node. One that names the key is preferred, and then the
//   latest. If calls of different programs fit equally, the writer is not certain.
#pragma once
#include <vector>

#include "sim/programs/monitor/program_log.h"
#include "sim/programs/scenario/program_script.h"

namespace quorate::sim {

// Appends those calls to the log's commands, which then are no longer in the order of their arrival.
void AddEtcdWriters(const std::vector<ProgramStep>& steps, ProgramLog& log);

}  // namespace quorate::sim
