// tools/cli/verify_workloads.h — the transaction, multi-key and lock clients of `quorate verify`.
//
// Model: the clients run in every mode and through every switch. Most of their requests are pinned
//   to strong mode, so an eventual namespace refuses them. verify_checks.h judges the histories.
//   Each check ends a round; the next round uses new keys, which late writes cannot reach.
// Threads: one for each client.
#pragma once
#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "tools/cli/verify_checks.h"
#include "tools/cli/verify_clients.h"

namespace quorate::cli {

struct WorkloadReport {
  std::int64_t transactions = 0;  // that committed or read
  std::int64_t multi_key_operations = 0;
  std::int64_t lock_grants = 0;
  std::vector<std::string> violations = {};  // the first of each workload
  std::string evidence = {};                 // the histories that they were found in
};

// What the clients recorded in the current round, by key prefix.
class WorkloadHistories {
 public:
  std::int64_t NextId() { return ++last_id_; }
  // The key prefixes to use now. Banks and groups are replaced often, to keep histories short.
  std::string CurrentBank();
  std::string CurrentGroup();
  std::string LockName(std::uint64_t number);

  void Add(const std::string& bank, const BankTransfer& transfer);
  void Add(const std::string& bank, BankAudit audit);
  void Add(const std::string& group, GroupWrite write);
  void Add(const std::string& group, GroupRead read);
  void Add(const std::string& lock, const LockGrant& grant);
  // A reply that is no error, but that the command cannot have.
  void AddUnexpected(const std::string& what);

  // Reads every bank and group once more. Returns false if a read failed.
  // Requires: the clients are at rest, and `connection` is pinned to strong mode.
  bool ReadAll(Connection& connection);
  // Checks the round and starts the next. Requires: the clients are at rest.
  WorkloadReport Check();

 private:
  std::atomic<std::int64_t> last_id_ = 0;
  std::mutex mutex_;
  std::int64_t round_ = 1;
  WorkloadReport report_;
  std::string unexpected_;  // the first
  std::map<std::string, BankHistory> banks_;
  std::map<std::string, GroupHistory> groups_;
  std::map<std::string, LockHistory> locks_;
};

class WorkloadClient {
 public:
  WorkloadClient(std::vector<Endpoint> nodes, std::int64_t number, const Orders& orders,
                 WorkloadHistories& histories);
  ~WorkloadClient() { thread_.join(); }
  // It was told not to write, and has no request in flight.
  bool is_at_rest() const { return at_rest_; }

 private:
  void Run();
  void RunOperation();

  const std::vector<Endpoint> nodes_;
  const Orders& orders_;
  WorkloadHistories& histories_;
  std::int64_t connections_;  // opened so far, plus an offset; selects the next node
  std::optional<Connection> strong_;
  std::optional<Connection> either_mode_;
  std::atomic<bool> at_rest_ = false;
  std::thread thread_;
};

}  // namespace quorate::cli
