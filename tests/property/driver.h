// tests/property/driver.h — plays moves on the default namespace of whole replicas, and records what clients are told.
//
// Model: the founders are the nodes from 1 on. One spare node stays down until a move adds it. Each start is a new boot.
//   Every request is a transaction. Each write also puts its *witness*, a key of its own, which shows whether it took
//   effect. A client passes on the token and the epoch of its replies. A node in fallback serves the plain writes itself.
// Checks: those of cluster.h and ledger.h after each step, and those of `Heal`.
#pragma once
#include <cstdint>
#include <iosfwd>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "engine/eventual/token.h"
#include "engine/kv/txn.h"
#include "tests/cluster/cluster.h"
#include "tests/property/check.h"
#include "tests/property/ledger.h"
#include "tests/property/moves.h"

namespace quorate::property {

struct Shape {
  std::uint32_t founders = 3;
  std::uint8_t seed = 0;  // selects the timeouts of elections, and tiny limits
};
std::ostream& operator<<(std::ostream& out, const Shape& shape);
rc::Gen<Shape> AnyShape(std::uint32_t min_founders, std::uint32_t max_founders);

// One request of a move.
struct Call {
  Move move;
  std::string witness;       // also the value that it puts; empty: it is a read
  bool has_token = false;    // false: its client was busy, so another one has sent it
  Copies copies = kOneCopy;  // in eventual mode
  Version expected = {};     // by kCompareAndPut
  std::size_t sent_at = 0;   // these two count moves
  std::size_t ended_at = 0;  // 0: it is pending
  Outcome outcome = {};      // unknown, until its reply arrives
  TxnResult result = {};     // if it is done

  bool is_done() const { return outcome.kind == OutcomeKind::kDone; }
};

class Driver {
 public:
  // With a mode, the cluster runs until it serves in that mode. Without one, it has just booted.
  explicit Driver(const Shape& shape, std::optional<Mode> mode = {});

  void Play(const Move& move);
  // Generates moves, and plays them.
  void Play(const Mix& mix, int max_moves = 100);
  // Runs the cluster until the node replies. Returns whether the write was acknowledged.
  bool Write(NodeId node, const TxnOp& op, Copies copies = kOneCopy);
  // Runs the cluster until the namespace is in this mode. Fails if that takes too long, as does `Heal`.
  void Switch(Mode mode, const NodeSet& absent = {});
  // Ends all faults, and runs until the members have the same state and no unfinished work. `outside` stays isolated.
  // Then checks each write: it took effect if it was acknowledged, and did not if it was refused.
  void Heal(NodeId outside = {});

  // These three are about the last `Heal`.
  const NodeSet& members() const { return members_; }
  // What clients can read.
  const std::map<std::string, ReplyRow>& rows() const { return rows_; }
  // A client's requests on one key never go back to an earlier version. With kLinearizable, no later request does.
  enum class Order : std::uint8_t { kPerClient, kLinearizable };
  void CheckOrder(Order order) const;

  const std::map<RequestId, Call>& calls() const { return calls_; }
  const Ledger& ledger() const { return ledger_; }
  Cluster& cluster() { return cluster_; }
  const StateMachine& state(NodeId node) {
    return *cluster_.host(node)->machine(kDefaultNamespace);
  }
  std::uint64_t TimeAt(NodeId node);

 private:
  struct Client {
    Token token;
    std::uint32_t epoch = 0;
    RequestId pending;
  };

  const Replica& replica(NodeId node) { return cluster_.host(node)->replica(); }
  void Request(const Move& move);
  ClientRequest RequestOf(NodeId node, const Txn& txn);
  void AskSwitch(NodeId node, Mode mode, const NodeSet& absent = {});
  void Crash(NodeId node, std::size_t kept_writes);
  void EndPartitions();
  void TakeReplies();
  void Learn(Call& call);
  // `obstacle` says what is still missing; empty: nothing.
  void RunUntil(const std::function<std::string()>& obstacle);
  std::string WhyNotSettled(NodeId outside);
  void CheckWrite(const Call& call, NodeId outside);
  void CheckUpdates() const;
  bool IsLate(const std::string& witness) const;

  NodeId spare_;
  Ledger ledger_;
  Cluster cluster_;
  Client clients_[kClients];
  std::map<RequestId, Call> calls_;
  std::vector<RequestId> pending_;
  std::map<std::string, Version> last_read_;
  std::size_t moves_ = 0;
  NodeSet started_;  // the founders, and the spare once a move has added it
  NodeSet members_;
  std::map<std::string, ReplyRow> rows_;
};

}  // namespace quorate::property
