// sim/world/txn_procedure.h — what a connection client sends in the place of a script: a procedure that runs one transaction.
#pragma once
#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "engine/service/procedure.h"
#include "sim/check/rounds.h"
#include "sim/history/connection_request.h"

namespace quorate::sim {

class TxnProcedure final : public service::Procedure {
 public:
  explicit TxnProcedure(const ConnectionRequest& request)
      : txn_(request.txn), keeps_writes_(request.count == 0), shape_(ShapeOf(DecodedTxn(txn_))) {}

  Verdict Run(service::Workspace& workspace) override {
    result_ = workspace.Execute(txn_);
    return keeps_writes_ ? Verdict::kKeepWrites : Verdict::kDiscardWrites;
  }
  service::Footprint footprint() const override {
    const std::vector<std::string_view> keys(shape_.keys.begin(), shape_.keys.end());
    return service::Footprint::Of(keys, shape_.writes);
  }
  std::size_t request_bytes() const override { return txn_.size(); }
  std::size_t reply_bytes() const override {
    std::string reply;
    AppendResult(result_, reply);
    return reply.size();
  }

  // For the checkers, after a round that it was in has run.
  void NoteRun(const std::shared_ptr<RoundRun>& run, const service::Round::Member& member) {
    place_ = run->members.size();
    run->members.push_back({member.compares, txn_, keeps_writes_,
                            member.has_run ? std::optional(result_) : std::nullopt});
    last_run_ = run;
  }
  const std::shared_ptr<RoundRun>& last_run() const { return last_run_; }
  std::size_t place() const { return place_; }

 private:
  const std::string txn_;
  const bool keeps_writes_;
  const TxnShape shape_;
  TxnResult result_;
  std::shared_ptr<RoundRun> last_run_;
  std::size_t place_ = 0;
};

}  // namespace quorate::sim
