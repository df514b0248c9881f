// sim/machine/txn_procedure.h — what a client sends in the place of a script: a procedure that runs a transaction.
//
// Model: it runs the transaction whole, or its operations one by one. Then it declares only its first key, and each value
//   that it gets decides whether it skips the next operation.
#pragma once
#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "engine/service/round.h"
#include "sim/check/rounds.h"
#include "sim/history/connection_request.h"

namespace quorate::sim {

// A round runs at one instant, and adds up how long it would have taken.
class SimulatedThread final : public service::InlineEnvironment {
 public:
  Duration Elapsed() override { return elapsed; }

  Duration elapsed = {};
};

class TxnProcedure final : public service::Procedure {
 public:
  TxnProcedure(const ConnectionRequest& request, SimulatedThread& thread)
      : thread_(thread),
        time_{request.span_ns},
        txn_(request.txn),
        keeps_writes_(request.count == 0),
        is_stepwise_(request.is_stepwise),
        shape_(ShapeOf(DecodedTxn(txn_))) {}

  Verdict Run(service::ProcedureRows& workspace) override {
    steps_.clear();
    const Duration left = workspace.TimeLeft().value_or(time_);
    thread_.elapsed = thread_.elapsed + std::min(time_, left);
    if (left < time_) workspace.Preempt();
    const Txn txn = DecodedTxn(txn_);
    if (!is_stepwise_) steps_.push_back({txn_, workspace.Execute(txn)});
    for (std::size_t i = 0; is_stepwise_ && i < txn.then.size(); ++i) {
      std::string step = EncodedTxn({txn.then[i]});
      TxnResult result = workspace.Execute(DecodedTxn(step));
      const bool has_value = !result.results.empty() && result.results.front().value;
      if (has_value && Crc32c(result.results.front().value.value_or("")) % 2 == 1) ++i;
      steps_.push_back({std::move(step), std::move(result)});
    }
    return keeps_writes_ ? Verdict::kKeepWrites : Verdict::kDiscardWrites;
  }
  service::Footprint footprint() const override {
    std::vector<std::string_view> keys(shape_.keys.begin(), shape_.keys.end());
    if (is_stepwise_ && !keys.empty()) keys.resize(1);
    return service::Footprint::Of(keys, shape_.writes);
  }
  std::size_t request_bytes() const override { return txn_.size(); }
  std::size_t reply_bytes() const override {
    std::string reply;
    for (const RoundRun::Step& step : steps_) AppendResult(step.result, reply);
    return reply.size();
  }

  // For the checkers, after a round that it was in has run.
  void NoteRun(const std::shared_ptr<RoundRun>& run, const service::Round::Member& member) {
    place_ = run->members.size();
    if (!member.has_run) steps_.clear();
    run->members.push_back(
        {EncodeTxn(*member.compares), txn_, keeps_writes_, member.has_run, steps_});
    last_run_ = run;
  }
  const std::shared_ptr<RoundRun>& last_run() const { return last_run_; }
  Duration time() const { return time_; }
  std::size_t place() const { return place_; }

 private:
  SimulatedThread& thread_;
  const Duration time_;
  const std::string txn_;
  const bool keeps_writes_;
  const bool is_stepwise_;
  const TxnShape shape_;
  std::vector<RoundRun::Step> steps_;  // of its last run
  std::shared_ptr<RoundRun> last_run_;
  std::size_t place_ = 0;
};

}  // namespace quorate::sim
