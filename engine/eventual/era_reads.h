// engine/eventual/era_reads.h — clients' reads of an era.
//
// Model: a local read waits until the state has merged what its client has seen. A quorum read also waits for all that a
//   majority of the voters held when it arrived; it learns that in a *round* of reports. No read fetches rows from a
//   peer: what is missing here arrives as entries.
// Invariants: each read gets one reply; there are reads only while the state may serve; one round is in flight at a time.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "engine/eventual/era_core.h"

namespace quorate {

class EraReads {
 public:
  // kNone: a read may be added. `pending` counts the era's unanswered writes and reads.
  static EraRefusal CheckAdmission(const EraContext& context, const EraCore& core,
                                   std::size_t pending);
  // Requires: its request ID is new.
  void Add(EraRead read);
  void OnReport(const EraContext& context, const EraCore& core, NodeId from, const EraHave& report);
  // At the end of each step: times reads out, starts a round, and queries the state store.
  void Serve(EraContext& context, const EraCore& core);
  // The state store has answered a query. false: its client has had a timeout.
  bool OnAnswered(RequestId request);
  void RefuseAll(EraContext& context, EraRefusal refusal);

  std::size_t pending() const { return reads_.size(); }
  MonoTime NextWakeup() const;
  void CheckInvariants(const EraCore& core) const;
  friend bool operator==(const EraReads&, const EraReads&) = default;

 private:
  enum class Stage : std::uint8_t { kAwaitsQuorum, kAwaitsMerge, kQueried };  // in this order
  struct Read {
    EraRead asked;
    Stage stage = Stage::kAwaitsMerge;
    friend bool operator==(const Read&, const Read&) = default;
  };
  struct Round {
    std::uint64_t number = 0;
    NodeSet replied = {};
    VersionVector held = {};  // by those peers and this node
    std::vector<RequestId> reads = {};
    MonoTime resend_at{};
    friend bool operator==(const Round&, const Round&) = default;
  };

  void StartRound(EraContext& context, const EraCore& core);
  static void AskPeers(EraContext& context, const EraCore& core, Round& round);
  void CheckQuorum(const EraContext& context, NodeId self, const Round& round);
  void Erase(RequestId request);

  std::map<RequestId, Read> reads_;
  std::set<std::pair<MonoTime, RequestId>> deadlines_;  // of all of them
  std::vector<RequestId> waiting_;                      // not queried yet; some may have timed out
  std::optional<Round> round_;
  std::uint64_t rounds_ = 0;
};

}  // namespace quorate
