// sim/programs/client/program_etcd.h — a program's connection to its etcd port.
//
// Model: the bytes travel unchanged between the program and a node's real gRPC server, in order. They are decoded on the
//   way, only to show the calls and to aim faults. A fault that delays a request delays all that follows it. The
//   connection is reset if the network has lost a part of it.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "sim/programs/client/program_state.h"
#include "sim/programs/protocols/etcd_tap.h"

namespace quorate::sim {

class EtcdLink final : public ProgramLink {
 public:
  EtcdLink(ProgramState& program, std::uint32_t number);

  void Send(ProgramStep step, RecordedAs place) override;
  bool OnAnswer(ClientAnswer answer) override;
  bool OnTimer(ProgramTimer timer, std::uint32_t token) override;
  void NoticeReset() override;
  void EndIfIdle(ConnectionEnd end) override;
  void Abandon(const char* why) override;

  const Socket* socket() const override { return socket_.get(); }
  bool is_busy() const override { return !is_abandoned_ && !calls_.empty(); }
  bool is_over() const override;

 private:
  struct Call {
    ProgramStep step;
    RecordedAs place;
    std::optional<ProgramFault> fault;
    bool writes = false;
  };
  struct Delayed {
    std::int64_t at_ns = 0;
    ProgramInput input;
    ConnectionEnd idle_end = ConnectionEnd::kNone;  // for ProgramState, once it is delivered
  };

  Call& Begin(const EtcdTap::Message& request, const ProgramStep& bytes);
  // Returns false if the bytes are lost.
  bool ApplyBeforeSending(const ProgramFault& fault, std::int64_t& delay_ns);
  void End(std::uint64_t request, const std::string& reply,
           ConnectionEnd end = ConnectionEnd::kNone);
  void EndAll(const std::string& reply, ConnectionEnd end = ConnectionEnd::kNone);
  // These trace the watches of the connection as one (sim/report/lanes.h).
  void NoteWatchReply(const std::string& request, const std::string& reply);
  void EndWatches(const std::string& why);
  void NoteEvent(const EtcdTap::Message& message);
  void Enqueue(ProgramTimer timer, std::int64_t delay_ns, ProgramInput input);
  bool TransmitDue();
  void Reset(const std::string& why, std::int64_t delay_ns, ConnectionEnd end);
  bool CheckForLoss();
  void FallSilent(const std::string& what);
  // Returns whether a fault has ended the connection at that moment.
  bool MeetsFaultAt(const char* moment, const std::string& what);

  ProgramState& program_;
  Shared& shared_;
  const std::uint32_t number_;
  const std::shared_ptr<Socket> socket_;  // nullptr: no node was running
  const std::unique_ptr<EtcdTap> tap_;
  std::map<std::uint64_t, Call> calls_;  // without a reply, by the tap's numbers
  std::deque<Delayed> to_node_;          // no bytes: the program has closed the connection
  std::deque<Delayed> to_program_;
  std::optional<ProgramClock> clock_;  // at its last bytes
  bool is_abandoned_ = false;
  bool is_reset_ = false;
  std::uint32_t watches_ = 0;
  // At the last check for loss.
  std::uint32_t calls_sent_ = 0;
  std::uint32_t answers_sent_ = 0;
};

}  // namespace quorate::sim
