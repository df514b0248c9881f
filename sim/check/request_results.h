// sim/check/request_results.h — one result of the service, against the reference model at its serial point.
//
// Model: a strong result names a log index. A read must equal the model's answer there, unless it was part of a
//   sequence and so of that entry. A write must be a transaction of
//   that entry, with the model's result for it. Together with real time this is strict serializability in the order of the log.
//   An eventual result names the entries that it saw, or the one that it created.
// Reported ids: CONN-1 a strong result that is not the model's · CONN-2 a serial point before the request · CONN-5 the
//   first of these for a transaction with watched keys · CONN-6 an eventual result that the entries do not explain ·
//   CONN-7 a relative TTL that does not count from a time within the request.
#pragma once
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "engine/api/request.h"
#include "sim/check/write_ledger.h"
#include "sim/history/connection_request.h"

namespace quorate::sim {

// A request, and what held while it was pending.
struct SubmittedRequest {
  // When its result is checked, the compares of watched keys are in front.
  ConnectionRequest request;
  NodeId node;
  GroupId group;
  std::optional<Token> at_least = {};
  MonoTime timeout_at = {};  // on the node's clock
  Index committed = {};      // in the cluster, when it was submitted
  // The node's cluster time while it was pending.
  std::uint64_t earliest_ms = 0;
  std::uint64_t latest_ms = 0;
  bool has_watched_keys = false;
  std::int64_t offset_ms = 0;  // of its TxnClock, when it was submitted
  // Of a procedure: its latest run, and its place in that round.
  std::function<std::pair<const RoundRun*, std::size_t>()> last_run = {};

  // With a request ID, `committed` is of its first attempt.
  std::optional<service::WriteId> id = {};
  bool is_clock_verified = false;  // at its node, when it was submitted
  std::uint64_t number = 0;        // from ProcedureCheck
  std::uint64_t event = 0;         // at which it was submitted

  // Whether it may be answered from any state of a strong namespace.
  bool may_be_stale() const;
};

// Where a result stands among the others of its namespace.
struct SerialPoint {
  std::uint32_t era = 0;
  bool is_eventual = false;
  bool by_fallback = false;  // then it has only `index` and `dot`
  // Strong: twice the revision, plus 1 unless it created the revision; then its place among writes that share one.
  using Position = std::pair<std::uint64_t, std::size_t>;
  Position position = {};
  // A result may fit several places, as with equal transactions of one entry. Its own is between `position` and this.
  Position last_position = position;
  Index index = {};
  // Eventual:
  VersionVector seen = {};            // of a read
  OriginAt dot = {};                  // of a write, or of a read that shared its entry
  std::set<std::string> stored = {};  // the keys for which its entry holds the value that it put
};

class ResultCheck {
 public:
  ResultCheck(Verdicts& verdicts, const SerialChecker& serial, const EraRecord& eras,
              WriteLedger& ledger)
      : verdicts_(verdicts), serial_(serial), eras_(eras), ledger_(ledger) {}

  // Settles a write in the ledger. nullopt: the result is wrong, had no effect, or cannot be checked.
  // Requires: it is done, and the request has at least one operation.
  std::optional<SerialPoint> Locate(const SubmittedRequest& submitted,
                                    const service::Result& result);

 private:
  struct Case {
    const SubmittedRequest& submitted;
    const service::Result& result;
    Txn txn;
    TxnShape shape;
  };

  std::optional<SerialPoint> LocateStrong(const Case& c);
  std::optional<SerialPoint> StrongProcedure(const Case& c, const ReferenceModel& model);
  std::optional<SerialPoint> EventualProcedure(const Case& c, const Token& token);
  std::optional<SerialPoint> StrongRead(const Case& c, const ReferenceModel& model);
  std::optional<SerialPoint> StrongTxn(const Case& c);
  std::optional<SerialPoint> MatchLogged(const Case& c, const TxnResult& told);
  std::optional<SerialPoint> EventualRead(const Case& c, const Token& token);
  std::optional<SerialPoint> EventualWrite(const Case& c, const Token& token);
  void CheckShownVersion(const Case& c, const TxnResult& told);
  // A write with a request ID has one permit for all attempts, and each may get the same result.
  void Settle(const Case& c, WriteFate fate);
  bool Expect(Check check, bool holds, const Case& c, const char* what);

  Verdicts& verdicts_;
  const SerialChecker& serial_;
  const EraRecord& eras_;
  WriteLedger& ledger_;
};

std::string Render(const service::Result& result);
// The node, the namespace and the request.
std::string Render(const SubmittedRequest& submitted);

}  // namespace quorate::sim
