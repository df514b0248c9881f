// tests/property/ledger.h — records the logs of the default namespace, and checks each step of each node against them.
//
// Checks: no node stops or forks. An index or a dot never gets a second entry. A node sends only
//   origin entries that it holds durably, and reports only such. What it holds never shrinks within a boot and an era.
//   A new write outranks what it replaces, and the horizon. No timestamp from too far in the future is accepted.
//   A collection needs every entry up to its horizon, and every voter holds those.
#pragma once
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "engine/ports.h"

namespace quorate::property {

class Ledger final : public StepWatch {
 public:
  using LogId = std::pair<std::uint32_t, WriterId>;  // era and writer
  struct Dot {
    LogId log;
    OriginSeq seq;
    Version version;
  };

  // As far as any node has applied it.
  const std::vector<Entry>& raft_log() const { return raft_log_; }
  // Also the entries that a crash has taken back.
  const std::map<LogId, std::vector<OriginEntry>>& origin_logs() const { return origin_logs_; }
  // The first origin entry that wrote this key; nullptr: none did.
  const Dot* FirstWriteOf(std::string_view key) const;
  OriginSeq DurableAt(NodeId node, const LogId& log) const;
  // Of an eventual write: how many nodes held it durably when it was acknowledged, or would before the reply left.
  std::size_t CopiesAtReply(RequestId request) const { return copies_.at(request); }

  // Whether a node has dropped a message as malformed. Gossip from a member that it does not know yet counts too.
  bool saw_malformed() const { return saw_malformed_; }

  // Only this request writes `key`.
  void OnWrite(RequestId request, const std::string& key) { keys_[request] = key; }
  void OnCrash(NodeId node, std::size_t kept_writes);

  void OnStart(Now now) override { now_ = now; }
  void OnInput(Now now, const Input& input) override;
  void OnStepped(const Replica& replica) override;

 private:
  using Ends = std::map<LogId, OriginSeq>;
  struct Node {
    Ends durable;
    PersistSeq synced;
    std::map<PersistSeq, Ends> unsynced;
    std::uint32_t era = 0;
    VersionVector have;

    void SyncUpTo(PersistSeq write);
  };

  void OnAppend(const Replica& replica, const AppendOrigin& append);
  void OnApply(const Apply& apply);
  void OnCollect(const Collect& collect);
  void OnApplied(const Applied& applied);
  void CheckSent(NodeId from, const EraGossip& gossip);
  std::size_t CountHolders(const LogId& log, OriginSeq seq) const;

  Now now_;
  std::map<NodeId, Node> nodes_;
  std::vector<Entry> raft_log_;
  std::map<LogId, std::vector<OriginEntry>> origin_logs_;
  std::map<std::string, Dot, std::less<>> first_writes_;
  Ends sealed_;
  std::map<std::uint32_t, Stamp> horizons_;  // by era
  std::map<RequestId, std::string> keys_;
  std::map<RequestId, std::size_t> copies_;
  bool saw_malformed_ = false;
  Index applied_;
  ModeState mode_;  // as of `applied_`
};

}  // namespace quorate::property
