// sim/client/history_workload.h — the history requests and watch commands of one client.
//
// Model: it writes the keys of keys.h, and reads and watches all keys. It aims at revisions and leases
//   by looking at the reference model, as a client would by its earlier results.
#pragma once
#include <cstdint>
#include <deque>
#include <string>

#include "sim/client/keys.h"
#include "sim/history/reference_history.h"
#include "sim/scenario/config.h"
#include "sim/shared/choice.h"

namespace quorate::sim {

class HistoryWorkload {
 public:
  HistoryWorkload(const RunConfig& config, ChoiceSeed seed, std::int64_t nth, std::uint32_t client);

  // An encoded transaction. Requires: `op` is a history request.
  std::string Request(ConnectionOp op, const HistoryState& state);
  ScriptedWatch Command(const HistoryState& state);

 private:
  std::string LeasedTxn(const HistoryState& state);
  history::Step LoneStep(ConnectionOp op, const HistoryState& state);
  history::Step LeaseStep(ConnectionOp op, const HistoryState& state);
  history::Configure Configuration(const HistoryState& state);
  void AddIf(const HistoryState& state, int depth, history::Steps& steps);
  std::uint64_t AddBranch(const HistoryState& state, int depth, history::Steps& steps);
  history::Compare CompareIn(const HistoryState& state);
  history::Read ReadIn(const HistoryState& state);
  history::Write WriteIn(const HistoryState& state);

  std::int64_t RevisionIn(const HistoryState& state);
  std::int64_t LeaseIn(const HistoryState& state);
  // The views are valid until the next request.
  std::string_view Key();
  history::KeyRange OwnKeys();
  history::KeyRange AnyKeys();
  bool OneIn(std::uint64_t n) { return detail_.Below(n) == 0; }

  const RunConfig& config_;
  const std::uint32_t client_;
  const PipelineKeys keys_;
  Choice detail_;
  std::uint64_t values_ = 0;
  std::deque<std::string> texts_;
};

}  // namespace quorate::sim
