// sim/check/connections.h — what the service promises to one connection.
//
// Model: it is told what an adapter submits and takes, in order, and looks at nothing inside the service. Each result is
//   given its serial point (request_results.h) and compared with the connection's earlier ones.
// Reported ids: CONN-4 order · CONN-5 watches · CONN-8 waits for replicas · CONN-9 an error that the service has to hide ·
//   CONN-10 buffer limits · CONN-11 a request that is never answered; and those of the three checkers that it owns.
// Cost: O(kRemembered) a result.
#pragma once
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <tuple>

#include "sim/check/procedures.h"
#include "sim/check/request_results.h"

namespace quorate::sim {

class LateWriteCheck;
class OwnWritesCheck;

class ConnectionCheck {
 public:
  // How many earlier results of its connection a result is compared with.
  static constexpr std::size_t kRemembered = 64;

  struct Cluster {
    std::size_t nodes = 0;
    KvLimits kv = {};
    service::Limits limits = {};
    // Whether the node's disk may hold the group's committed entry at that index.
    std::function<bool(NodeId, GroupId, Index)> holds = {};
    Duration request_timeout = {};
    Duration election_timeout = {};  // the longest
    LateWriteCheck* late = nullptr;
    OwnWritesCheck* own_writes = nullptr;
  };
  ConnectionCheck(Verdicts& verdicts, const SerialChecker& serial, const EraRecord& eras,
                  Cluster cluster);

  // `client` identifies a connection, which begins with its first request.
  void OnSubmitted(std::uint32_t client, SubmittedRequest submitted);
  // Each time before the service is run.
  void OnClusterTime(std::uint32_t client, std::uint64_t now_ms);
  // The adapter has taken these at once. `now`: on the node's clock.
  void OnResults(std::uint32_t client, std::span<const service::Result> results, MonoTime now);
  // No result will come unless a client acts: the service has nothing left to do, or has exceeded every timeout.
  void OnStalled(std::uint32_t client);
  // The outcomes of its pending requests stay unknown.
  void OnClosed(std::uint32_t client) { connections_.erase(client); }
  void OnCommitted(GroupId group, Index index, const Entry& entry);
  void OnRoundRun(const std::shared_ptr<const RoundRun>& run) { ledger_.OnRoundRun(run); }
  void OnEnd() { ledger_.OnEnd(); }

 private:
  struct Finished {
    SubmittedRequest submitted;
    SerialPoint point;
    bool writes = false;
    std::optional<std::set<std::string>> keys;  // nullopt: all
    bool is_empty_write = false;                // fallback had nothing to store for it
    std::uint64_t answered_at = 0;              // an event
    bool Overlaps(const Finished& other) const;
  };
  struct Connection {
    std::deque<SubmittedRequest> pending;
    std::deque<Finished> finished;
    std::map<std::string, Version> watched;
    bool has_failed_watch = false;
    bool was_last_done = true;
  };

  void OnResult(Connection& connection, const service::Result& result, MonoTime now);
  static void DropWatchedKeys(const Connection& connection, ConnectionRequest& watch);
  static void NoteWatch(Connection& connection, const Txn& gets, const service::Result& result);
  void UseWatches(Connection& connection, SubmittedRequest& submitted,
                  const service::Result& result);
  void CheckRefusal(const SubmittedRequest& submitted, const service::Result& result, MonoTime now);
  std::optional<SerialPoint> LocateFallback(const SubmittedRequest& submitted,
                                            const service::Result& result);
  void CheckLateWrites(const Connection& connection, const Finished& later,
                       const service::Result& result) const;
  void CheckOrder(const Finished& earlier, const Finished& later);
  void CheckWait(const Connection& connection, const SubmittedRequest& wait,
                 const service::Result& result);
  bool MayHold(NodeId node, GroupId group, const SerialPoint& write) const;
  void CheckBuffered(const Connection& connection, std::span<const service::Result> results);

  Verdicts& verdicts_;
  const SerialChecker& serial_;
  const EraRecord& eras_;
  const Cluster cluster_;
  WriteLedger ledger_;
  ResultCheck results_;
  ProcedureCheck procedures_;
  std::map<std::uint32_t, Connection> connections_;
  // What was committed at the first attempt of each write with a request ID.
  std::map<std::tuple<GroupId, SessionId, SessionSeq>, Index> first_attempts_;
};

}  // namespace quorate::sim
