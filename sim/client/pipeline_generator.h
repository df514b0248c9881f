// sim/client/pipeline_generator.h — the pipelines of a workload (workload.h).
//
// Model: the transactions that the Redis adapter builds for its commands, and general ones. Every operation may meet every
//   key of keys.h, except that only field commands use the targets of renames. Values are unique, and some are numbers.
// Invariants: the choices of one client depend on no other client's.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "sim/client/history_workload.h"
#include "sim/scenario/config.h"
#include "sim/shared/choice.h"

namespace quorate::sim {

class PipelineGenerator {
 public:
  // `nth` keys its choices; `client` is its number in traces and scripts.
  PipelineGenerator(const RunConfig& config, ChoiceSeed seed, std::int64_t nth,
                    std::uint32_t client);

  std::int64_t NextTurnAfter(std::int64_t now_ns);
  // Its next requests are for a new connection.
  void OnDisconnected();
  // At least one step. `is_serving`: it neither reads slowly nor disconnects.
  std::vector<ScriptedOperation> Turn(
      bool is_serving, WallTime date,
      absl::FunctionRef<const HistoryState&(std::size_t name_space)> history_of);

 private:
  void ChangeScope();
  ConnectionRequest NextRequest(ConnectionOp op);
  void AddCommand(ConnectionOp op, TxnOps& ops);
  void AddQueuedCommand(TxnOps& ops);
  void AddGetAndWrite(TxnOps& ops);
  void AddFieldCommand(TxnOps& ops);
  Txn GeneralTxn();
  ConnectionRequest ProcedureRequest();
  ConnectionRequest StepwiseProcedure();
  ConnectionRequest ReadWithOptions();
  ConnectionRequest WriteWithOptions();

  // The views are valid until the next request.
  std::string_view Keep(std::string text) { return texts_.emplace_back(std::move(text)); }
  std::string_view Key();
  std::string_view KeyOfFields();
  std::string_view Bound();
  std::string_view Value(std::string_view key);
  std::int64_t KeyCount();
  Ttl ExpiringTtl();
  PutOp PutOf(std::string_view key);
  ExpireOp ExpireOf(std::string_view key);
  TxnCompare CompareOf(std::string_view key);
  RangeOp KeyRange();
  bool OneIn(std::uint64_t n) { return detail_.Below(n) == 0; }

  const RunConfig& config_;
  const ConnectionsConfig& own_;
  const std::uint32_t client_;
  const PipelineKeys keys_;
  const bool has_fields_;
  const bool checks_types_;  // as Redis's commands on strings do
  Choice gap_, step_, kind_, detail_;
  HistoryWorkload history_;
  NodeId node_;
  std::size_t name_space_ = 0;
  bool reads_stale_ = false;
  std::optional<Mode> required_mode_;
  bool is_watching_ = false;
  WallTime date_;
  std::uint64_t values_ = 0;
  std::string last_key_;
  std::optional<std::string> to_expire_;  // by the next command, as after the HSET of a session
  std::map<std::string, std::string, std::less<>> last_put_;  // by key, in any namespace
  std::deque<std::string> texts_;
};

}  // namespace quorate::sim
