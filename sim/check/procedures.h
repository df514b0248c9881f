// sim/check/procedures.h — procedures are served in turn, and run at a time within their call.
//
// Model: a node *serves* a namespace while it keeps completing linearizable reads and strong writes promptly. A quick
//   procedure must not time out meanwhile, unless it writes and other requests have written its keys.
// Reported ids: CONN-12 a procedure that starves · CONN-13 a procedure whose clock is not that of its run.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "sim/check/request_results.h"

namespace quorate::sim {

class ProcedureCheck {
 public:
  ProcedureCheck(Verdicts& verdicts, Duration request_timeout, Duration election_timeout)
      : verdicts_(verdicts), timeout_(request_timeout), election_timeout_(election_timeout) {}

  // For requests of all kinds. Returns the request's number.
  std::uint64_t OnSubmitted(const SubmittedRequest& submitted);
  // Before `OnResult`. `now`: on the node's clock.
  void CheckNotStarved(const SubmittedRequest& submitted, const service::Result& result,
                       MonoTime now);
  void OnResult(const SubmittedRequest& submitted, const service::Result& result, MonoTime now);

 private:
  struct Served {
    MonoTime since;
    MonoTime until;
  };
  struct Written {  // the numbers of the last submissions or results of writes
    std::map<std::string, std::uint64_t> by_key;
    std::uint64_t any_key = 0;
    std::uint64_t all_keys = 0;
  };

  Duration MaxGap() const { return timeout_ / 8; }
  void NoteWrite(GroupId group, const TxnShape& shape);
  bool IsContended(const SubmittedRequest& submitted, const TxnShape& shape);
  void CheckTime(const SubmittedRequest& submitted, const service::Result& result);

  Verdicts& verdicts_;
  const Duration timeout_;
  const Duration election_timeout_;
  Duration longest_ = {};  // of any procedure so far
  std::uint64_t last_number_ = 0;
  std::map<std::tuple<NodeId, GroupId, bool>, Served> served_;  // for reads, and for writes
  std::map<GroupId, Written> written_;
};

}  // namespace quorate::sim
