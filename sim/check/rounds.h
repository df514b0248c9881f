// sim/check/rounds.h — the procedures of connection clients, against the reference model.
//
// Model: a simulated procedure runs one transaction, and keeps or discards its writes. The adapter reports each run of a
//   round. When its commit takes effect, or a result of it is returned, the model runs the same transactions one after the
//   other on the rows at that point. They must give the same results, and the same writes as the commit.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "sim/history/reference_txn.h"

namespace quorate::sim {

class ReferenceModel;

struct RoundRun {
  struct Step {
    std::string txn;
    TxnResult result;
  };
  struct Member {
    std::string compares;  // of watched keys
    std::string txn;       // of its request
    bool keeps_writes = false;
    bool has_run = false;
    std::vector<Step> steps = {};  // that it has run
  };
  std::uint64_t node = 0;
  std::uint64_t id = 0;
  TxnClock clock;
  KvLimits limits;
  std::vector<Member> members = {};
  // When it began: the node's cluster time, and what the cluster had committed.
  std::uint64_t started_ms = 0;
  Index committed = {};
  std::optional<std::uint32_t> era = {};  // of the node's state, if that was strong
  Duration took = {};
};

struct RoundEffect {
  bool is_right = true;           // every member has the model's result
  std::vector<bool> has_changed;  // for each member: whether it changed a row
  ModelRows rows;                 // afterwards
};
// On the rows as of the entry at `at`.
RoundEffect ReplayRound(const RoundRun& run, const ReferenceModel& model, Index at);

// The claim that ends the commit of a round; nullptr: it is no such commit.
const ClaimOp* ClaimOfCommit(const Txn& txn);
// Whether the commit turns the rows as of `at` into these.
bool CommitYields(const Txn& commit, const ReferenceModel& model, Index at, const ModelRows& rows);

}  // namespace quorate::sim
