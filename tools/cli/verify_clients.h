// tools/cli/verify_clients.h — the clients of `quorate verify`, each on a thread of its own.
#pragma once
#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "tools/cli/connection.h"

namespace quorate::cli {

inline constexpr const char* kVerifiedSpace = "verified";

// Connects to the first node that replies, starting at `turn`, and sends `use`. nullopt: it failed.
std::optional<Connection> Reach(std::vector<Endpoint> nodes, std::int64_t turn,
                                const std::vector<std::string_view>& use);

// Whether this reply leaves the outcome of a write unknown.
bool IsUnknown(const absl::StatusOr<RespReply>& reply);

// What the clients are to do. Written by one thread, read by all.
struct Orders {
  std::atomic<std::int64_t> strong_phase = 0;  // the namespace is strong; 0: it is not, or changes
  std::atomic<bool> writes = true;             // of own keys
  std::atomic<bool> ends = false;
};

// Operations on shared keys as they happened, in Jepsen's EDN.
class Recorder {
 public:
  void Write(std::int64_t process, const char* type, const char* what, const std::string& value);
  std::string Take();
  std::int64_t count() const { return count_; }

 private:
  std::mutex mutex_;
  std::string text_;
  std::atomic<std::int64_t> count_ = 0;
};

// Reads, writes and compares shared keys while the namespace is strong.
class RegisterClient {
 public:
  RegisterClient(std::vector<Endpoint> nodes, std::int64_t number, const Orders& orders,
                 Recorder& recorder);
  ~RegisterClient() { thread_.join(); }
  // The namespace is not strong, and nothing is under way.
  bool is_at_rest() const { return at_rest_; }

 private:
  void Run();
  void Once(std::int64_t phase);

  const std::vector<Endpoint> nodes_;
  const std::int64_t number_;
  const Orders& orders_;
  Recorder& recorder_;
  std::int64_t turn_ = 0;
  std::int64_t asked_ = 0;
  std::int64_t process_;
  std::atomic<bool> at_rest_ = false;
  std::optional<Connection> connection_;
  std::thread thread_;
};

// A history that goes on through every switch. Writes of an eventual era have no order among each other, but come after all that
// was strong before and before all that is strong afterwards: each is recorded as lasting until the namespace is strong again.
class CarriedHistory {
 public:
  explicit CarriedHistory(std::uint64_t keys) : keys_(keys) {}

  // Reads a key, if the namespace is strong, and writes it. false: the connection is of no more use.
  bool Use(Connection& connection);
  // Every key, for the last time. false: some read was refused.
  bool ReadAll(Connection& connection);
  // Requires: the namespace is strong.
  void EndEventualWrites();
  // All of it, once. Requires: likewise, and nothing is under way.
  std::string Text();

 private:
  absl::StatusOr<RespReply> Read(Connection& connection, std::uint64_t number);

  const std::uint64_t keys_;
  std::atomic<std::int64_t> last_ = 0;  // each operation is a process; a write writes that number
  Recorder recorder_;
  std::mutex mutex_;
  std::multimap<std::uint64_t, std::int64_t> lasting_;  // by key
};

using ShownRows = std::unordered_map<std::string, std::string>;

// Writes 0, 1, 2, … in every mode: most under a key each, every fourth over the one before. Now and then it adds to `carried`.
class LedgerClient {
 public:
  LedgerClient(std::vector<Endpoint> nodes, std::int64_t number, const Orders& orders,
               CarriedHistory& carried);
  ~LedgerClient() { thread_.join(); }

  // The first thing in these rows that contradicts what this client was told; empty: nothing. Requires: no write is under way.
  std::string Judge(const ShownRows& rows);
  std::int64_t acknowledged();
  bool is_at_rest() const { return at_rest_; }

 private:
  enum class Fate : std::uint8_t { kAcknowledged, kNotApplied, kUnknown };
  std::string KeyOf(std::size_t write) const;
  void Run();
  void Once();

  const std::vector<Endpoint> nodes_;
  const std::int64_t number_;
  const Orders& orders_;
  CarriedHistory& carried_;
  std::optional<Connection> connection_;
  std::int64_t turn_ = 0;
  std::atomic<bool> at_rest_ = false;
  std::mutex mutex_;
  std::vector<Fate> fates_;  // of its writes
  std::thread thread_;
};

}  // namespace quorate::cli
