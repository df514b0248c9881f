#include "sim/check/rounds.h"

#include <algorithm>
#include <limits>

#include "sim/history/connection_request.h"
#include "sim/history/reference_model.h"

namespace quorate::sim {
namespace {

// A procedure sees this as the version of what an earlier one of its round has written.
constexpr Version kWrittenInRound{.era = std::numeric_limits<std::uint32_t>::max()};

ModelRows AllRowsAt(const ReferenceModel& model, Index at) {
  return model.RowsFor({.compares = {}, .then = {RangeOp{}}, .otherwise = {}}, at);
}

// Returns whether a row changed.
bool StoreInto(ModelRows& rows, const ModelTxn& done) {
  bool has_changed = false;
  for (const auto& [key, row] : done.writes) {
    has_changed |= rows.erase(key) > 0 || row.has_value();
    if (row) rows[key] = *row;
  }
  return has_changed;
}

}  // namespace

RoundEffect ReplayRound(const RoundRun& run, const ReferenceModel& model, Index at) {
  RoundEffect effect{.has_changed = {}, .rows = AllRowsAt(model, at)};
  const TxnRules rules{.clock = run.clock,
                       .version = kWrittenInRound,
                       .sizes = run.limits.txn_sizes(),
                       .max_range_rows = run.limits.max_range_rows,
                       .max_range_bytes = run.limits.max_range_bytes};
  for (const RoundRun::Member& member : run.members) {
    const bool runs =
        RunReferenceTxn(DecodedTxn(member.compares), effect.rows, rules).result.status ==
        ReplyStatus::kOk;
    effect.is_right &= member.has_run == runs;
    ModelRows rows = effect.rows;
    bool has_changed = false;
    for (const RoundRun::Step& step : member.steps) {
      const ModelTxn expected = RunReferenceTxn(DecodedTxn(step.txn), rows, rules);
      effect.is_right &= step.result == expected.result;
      has_changed |= StoreInto(rows, expected);
    }
    effect.has_changed.push_back(has_changed && member.keeps_writes);
    if (member.keeps_writes) effect.rows = std::move(rows);
  }
  return effect;
}

const ClaimOp* ClaimOfCommit(const Txn& txn) {
  return txn.then.empty() ? nullptr : std::get_if<ClaimOp>(&txn.then.back());
}

// The commit's own clock is left out: a row that has expired by then is deleted, which no client can tell apart.
bool CommitYields(const Txn& commit, const ReferenceModel& model, Index at, const ModelRows& rows) {
  ModelRows committed = AllRowsAt(model, at);
  StoreInto(committed, RunReferenceTxn(commit, committed, {.version = kWrittenInRound}));
  return committed == rows;
}

}  // namespace quorate::sim
