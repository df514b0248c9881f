// sim/programs/client/program_redis.h — a program's connection to its Redis port.
//
// Model: it sends one command, and gives the reply to the program after the think time, a pause or a backoff. The greetings
//   that open a connection take no time and are not counted, so the client library does not affect the schedule. Only
//   refusals and silence strike them.
// Invariants: neither keys nor values affect the trace's digest.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "sim/programs/client/program_state.h"

namespace quorate::sim {

class RedisLink final : public ProgramLink {
 public:
  RedisLink(ProgramState& program, std::uint32_t number)
      : program_(program), shared_(program.shared), number_(number) {}

  void Send(ProgramStep step, RecordedAs place) override;
  bool OnAnswer(ClientAnswer answer) override;
  bool OnTimer(ProgramTimer timer, std::uint32_t token) override;
  void NoticeReset() override;
  void EndIfIdle(ConnectionEnd end) override;
  void Abandon(const char* why) override;

  const Socket* socket() const override { return socket_.get(); }
  bool is_busy() const override { return call_ && abandoned_as_ == nullptr; }
  bool is_over() const override { return !call_ && abandoned_as_ != nullptr; }

 private:
  struct Call {
    enum class Stage : std::uint8_t { kHeld, kSent, kSilent, kEnded };
    ProgramStep step;
    RecordedAs place = {};
    Stage stage = Stage::kSent;
    std::optional<ProgramFault> fault = {};
    bool is_greeting = false;
    bool is_long = false;           // it counts in ProgramState::long_calls
    bool has_data_changed = false;  // since the program's reply before
    ProgramInput input = {};
    ConnectionEnd early_end = ConnectionEnd::kNone;  // that the program has seen before the reply

    bool Meets(ProgramFault::Kind kind) const { return fault && fault->kind == kind; }
  };

  Call& call() { return call_.value(); }
  void SetTimer(ProgramTimer timer, std::int64_t delay_ns);
  void MarkLong();

  void Greet();
  void RunSimCommand(SimCommands::Result result);
  void Dispatch();
  void Transmit();
  void FallSilent(const std::string& loss);
  void OnReset(const std::string& why, std::int64_t delay_ns, ConnectionEnd end);
  // Ends a command that was for a node.
  void Finish(const ReplyView& reply, std::int64_t delay_ns);
  std::int64_t BackoffAfter(const ReplyView& reply);
  void CheckProgress(const ReplyView& reply);
  void NoteReply(const ReplyView& reply);
  void CountRequest(const ReplyView& reply);
  void DeliverAfter(std::int64_t delay_ns);
  void Deliver();
  void EndCall();

  ProgramState& program_;
  Shared& shared_;
  const std::uint32_t number_;
  bool is_connected_ = false;
  std::shared_ptr<Socket> socket_;  // nullptr: no node was running
  GroupId group_ = kDefaultNamespace;
  bool is_greeted_ = false;
  const char* abandoned_as_ = nullptr;
  std::optional<Call> call_;
  std::uint32_t token_ = 0;  // of the timer that counts
};

}  // namespace quorate::sim
