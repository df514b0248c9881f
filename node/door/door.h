// node/door/door.h — the port for clients: their connections, and what the engine was asked for them.
//
// Model: what came in during a turn is handed to the engine together; an outcome goes to the command that asked, and from
//   there into the client's replies, which leave at the end of the turn.
//   A read for whose reply there is no room is put off, and asked anew when its client has taken what he was sent.
//   A client who ends his side of the TCP connection is still answered what he has asked.
//   Many clients send a whole pipeline before they read. While a client is not reading, its requests are therefore read
//   ahead into memory, and executed as long as the unsent replies are smaller than the queued requests.
// Limits: connections: one too many is told so and closed. Each client's own (client.h). `client_memory_mb` for the buffers
//   of all clients: near it nothing more is read ahead, and if a client then stays blocked in both directions, the largest
//   client that is not reading is closed. Above it the largest clients are closed at once. Each is logged.
// Threads: one.
#pragma once
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "node/door/call.h"
#include "node/door/joined_sets.h"
#include "node/door/waits.h"
#include "node/journal.h"
#include "node/metrics.h"
#include "node/poller.h"

namespace quorate {

class Door final : public ClientsPort, public Services, private Waiter {
 public:
  // What is handed in must outlive the object. `Open` before the first turn.
  Door(Poller& poller, Journal& journal, const Settings& settings,
       const absl::btree_map<NodeId, Endpoint>& members, const Now& now, Counters& counters,
       Fd listener);
  ~Door() override;
  void Open(Host& host);
  // nullptr: none. Who has logged in already may do what stands there now, or has to say anew who he is.
  void SetUsers(const Users* users);
  // Of connections from now on; nullptr: they are not sealed.
  void SetTls(std::shared_ptr<const TlsContext> tls) { tls_ = std::move(tls); }
  // Who has not said in time who he is has to go; writes that have paused go on.
  void OnTimer();
  MonoTime NextTimer() const;
  // Nobody new is let in, and nothing more is begun; each connection ends with its last reply.
  void Shut();

  // What the engine is to be asked, since the last call.
  std::vector<ClientRequest> TakeRequests();
  std::vector<Input> TakeTold() { return std::exchange(told_, {}); }
  // Whom this node is to be cut off from, if somebody has said so since the last call.
  std::optional<std::vector<NodeId>> TakeCut() { return std::exchange(cut_, std::nullopt); }
  bool has_more() const { return !requests_.empty() || !sets_.empty() || !told_.empty() || cut_; }
  // Sends what has come together in this turn, and lets clients go on that had to wait.
  void Flush();
  std::size_t questions_under_way() const { return under_way_ + paused_.size(); }
  std::size_t client_count() const { return connections_.size(); }

  // ClientsPort
  void Answer(RequestId request, const Outcome& outcome) override;
  bool HasRoomFor(RequestId read) override;
  void Expect(RequestId read, std::size_t bytes) override;
  // Services
  void Ask(const Call& call, ClientRequest request, Then then) override;
  void AskSets(SetRun run) override;
  void Await(Wait wait) override { waits_.Add(std::move(wait)); }
  const Host& host() const override { return *host_; }
  const Settings& settings() const override { return settings_; }
  const absl::btree_map<NodeId, Endpoint>& members() const override { return members_; }
  const Users* users() const override { return users_; }
  Now now() const override { return now_; }
  std::vector<Client*> clients() override;
  ScanCursors& cursors() override { return cursors_; }
  bool End(std::uint64_t client) override;
  void Cut(std::vector<NodeId> members) override { cut_ = std::move(members); }
  void Tell(Input input) override;

 private:
  class Connection;
  struct Question {
    ClientRequest request;
    Call call;
    Then then;
    std::shared_ptr<const SetRun> sets;  // instead of both, if it is not nullptr
    MonoTime since;
    std::size_t expected_bytes = 0;
    bool is_open = true;
    bool has_met_a_switch = false;
    bool is_behind = false;  // it stands in its client's `reads_behind`

    void FallBehind();
    void CatchUp();
  };

  void OnReady(Readiness ready) override;  // somebody connects
  // Counts what is kept for it now. May close any connection.
  void Weigh(Connection& connection);
  bool HasSpareMemory() const;
  void EvictLargest();
  void Evict(Connection& connection, std::string_view why);
  // Flushes the connection again within `delay`, even if its socket reports nothing.
  void Revisit(const Client& client, Duration delay);
  void BreakDeadlock();
  void Touch(Connection& connection);
  void Touch(const Client& client);
  void AskTogether(SetRun run);
  void AnswerTogether(const SetRun& run, const Outcome& outcome);
  void AddQuestion(Question question);
  Question* FindQuestion(RequestId request);  // nullptr: it is answered
  void PutOff(Question read);
  void WriteAgain(Question write);
  // What was put off, as far as he has room for it now. If he is gone, so is that.
  void AskAgain(Client& client);
  void Count(const Question& question, const Outcome& outcome);
  void Close(Connection& connection);

  Poller& poller_;
  Journal& journal_;
  const Settings& settings_;
  const absl::btree_map<NodeId, Endpoint>& members_;
  const Now& now_;
  Counters& counters_;
  Fd listener_;
  Host* host_ = nullptr;
  const Users* users_ = nullptr;
  std::shared_ptr<const TlsContext> tls_;
  ScanCursors cursors_;
  absl::btree_map<std::uint64_t, std::unique_ptr<Connection>> connections_;
  std::vector<std::unique_ptr<Connection>> closed_;  // the engine may owe them answers still
  std::vector<Connection*> touched_;                 // in this turn
  std::uint64_t last_client_ = 0;
  struct Leave {  // to stay for so long
    MonoTime until;
    std::uint64_t client;
  };
  std::deque<Leave> strangers_;
  std::deque<Leave> lingering_;              // were cut short
  absl::btree_set<std::uint64_t> revisits_;  // clients
  MonoTime revisit_at_ = kNever;
  std::vector<ClientRequest> requests_;
  JoinedSets sets_;
  Waits waits_;
  std::vector<Input> told_;
  std::optional<std::vector<NodeId>> cut_;
  std::deque<Question> questions_;
  RequestId first_question_{1};  // of questions_.front()
  std::size_t under_way_ = 0;
  std::size_t expected_bytes_ = 0;  // of reads that are evaluated, and not answered yet
  absl::btree_map<std::uint64_t, std::vector<Question>> put_off_;  // reads, by client
  std::multimap<MonoTime, Question> paused_;                       // writes, by when they go on
  std::size_t held_bytes_ = 0;                                     // the weights of all connections
  std::vector<char> room_;
  bool is_shut_ = false;
};

}  // namespace quorate
