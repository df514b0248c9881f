#include "sim/programs/client/program_redis.h"

#include <algorithm>
#include <utility>

#include "net/resp/table.h"
#include "net/resp_codec/resp_reply.h"
#include "sim/machine/adapter.h"
#include "sim/machine/resp_adapter.h"
#include "sim/programs/client/request_figures.h"
#include "sim/programs/monitor/program_monitor.h"
#include "sim/programs/scenario/program_text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr Duration kMaxPollTime = Seconds(300);
constexpr std::uint64_t kMaxFailedWrites = 1'000;
constexpr Duration kShownBackoff = Milliseconds(100);
constexpr Duration kResetTime = Milliseconds(1);
constexpr Duration kRefusedConnectionTime = Milliseconds(100);

ProgramInput InputOfAnswer(std::uint32_t connection, RespAnswer answer) {
  return {connection, std::move(answer.bytes),
          answer.ends ? ConnectionEnd::kClose : ConnectionEnd::kNone};
}

std::string EncodeRequest(const Arguments& command) {
  std::string bytes;
  WriteRequest({command.begin(), command.end()}, bytes);
  return bytes;
}

}  // namespace

void RedisLink::SetTimer(ProgramTimer timer, std::int64_t delay_ns) {
  program_.SetTimer(timer, shared_.now() + delay_ns, number_, ++token_);
}

void RedisLink::MarkLong() {
  call().is_long = true;
  ++program_.long_calls;
}

bool RedisLink::OnTimer(ProgramTimer timer, std::uint32_t token) {
  if (token != token_ || !call_) return false;
  if (timer == ProgramTimer::kSend) {
    Transmit();
  } else if (timer == ProgramTimer::kDeliver) {
    Deliver();
  } else {
    OnReset("no reply within programs.timeout", 0, program_.EndByPort());
  }
  return true;
}

void RedisLink::NoticeReset() {
  if (socket_ == nullptr || !socket_->is_reset) return;
  if (program_.is_server() || !program_.context.is_before_version_4)
    EndIfIdle(ConnectionEnd::kClose);
  if (call_ && call_->stage == Call::Stage::kSent)
    OnReset("the node is gone, or has closed it", kResetTime.ns, program_.EndWithNode(*socket_));
}

void RedisLink::EndIfIdle(ConnectionEnd end) {
  // Without a socket, it has only carried commands for the simulator.
  if (call_ || abandoned_as_ != nullptr || socket_ == nullptr) return;
  abandoned_as_ = "connection reset";
  program_.Disconnect(socket_.get());
  program_.EndIdleConnection(number_, end);
}

void RedisLink::Abandon(const char* why) {
  if (abandoned_as_ == nullptr) abandoned_as_ = why;
  if (!call_ || call_->stage >= Call::Stage::kSilent) EndCall();
}

// ---- the beginning of a command ------------------------------------------------------------------------

void RedisLink::Send(ProgramStep step, RecordedAs place) {
  using enum ProgramFaults::Exposure;
  if (call_) {
    return program_.Stop(
        absl::FailedPreconditionError("sends a command before the last one has ended; run the "
                                      "programs again with quorate-sim test"));
  }
  call_.emplace(Call{std::move(step), place}).input.connection = number_;
  const Arguments& command = call().step.arguments;
  std::optional<SimCommands::Result> local = program_.context.sim_commands.Run(
      program_.number, command,
      shared_.config.programs.epoch_ms + shared_.now() / Milliseconds(1).ns);
  if (local) {
    call().fault = program_.FaultOf(call().step, place, local->sleep_ns > 0 ? kPause : kNone);
    return RunSimCommand(*std::move(local));
  }
  if (!std::exchange(is_connected_, true)) socket_ = program_.Connect(number_);
  const NodeId node = socket_ ? socket_->node : NodeId();
  if (ProgramStep* const recorded = program_.Recorded(place)) {
    recorded->node = node.value();
    recorded->group = group_.value();
  }
  is_greeted_ |= !IsGreeting(command);
  call().is_greeting = !is_greeted_;
  if (call().is_greeting) return Greet();
  program_.has_read_time = false;
  call().fault = program_.FaultOf(call().step, place, kAll);
  if (shared_.trace.textual())
    program_.Trace(
        Cat("sends ", NodeName(node), " g", group_.value(), ": ", RenderCommand(command)));
  Dispatch();
}

void RedisLink::Greet() {
  call().fault = program_.FaultAt(ProgramFault::kGreeting);
  if (call().fault) return Dispatch();
  Machine* const machine = socket_ && !socket_->is_reset ? &program_.MachineOf(*socket_) : nullptr;
  if (machine == nullptr || !machine->serving() || machine->paused()) return Transmit();
  std::optional<RespAnswer> answer = machine->adapter().resp()->RunNow(
      socket_, EncodeRequest(call().step.arguments), machine->now());
  if (!answer) {
    machine->ScheduleService();
    return SetTimer(ProgramTimer::kTimeout, shared_.config.programs.timeout_ns);
  }
  group_ = answer->group;
  call().input = InputOfAnswer(number_, *std::move(answer));
  Deliver();
}

void RedisLink::RunSimCommand(SimCommands::Result result) {
  if (shared_.trace.textual()) program_.Trace(Cat("calls ", RenderCommand(call().step.arguments)));
  call().input.bytes = std::move(result.reply);
  NoteReply(ViewOfReply(call().input.bytes));
  if (result.failed_assertion)
    program_.Fail(Cat("failed SIM.ASSERT: ", result.failed_assertion->substr(0, 1'000)));
  std::int64_t until = shared_.now();
  if (result.sleep_ns > 0) {
    MarkLong();
    program_.backoff.Clear();
    until = program_.EndOfSleep(until + result.sleep_ns);
  }
  // Otherwise a loop that waits for the clock would never end.
  const bool reads_time = Is(call().step.arguments[0], "SIM.TIME");
  if (std::exchange(program_.has_read_time, reads_time) && reads_time) until += Milliseconds(1).ns;
  if (until == shared_.now()) return Deliver();
  program_.timers_held_until_ns = std::max(program_.timers_held_until_ns, until);
  DeliverAfter(until - shared_.now());
}

void RedisLink::Dispatch() {
  using enum ProgramFault::Kind;
  if (call().Meets(kSilentRequest)) return FallSilent("the request is lost");
  if (call().Meets(kLostRequest) || call().Meets(kRefuse))
    return OnReset("the request is lost", kResetTime.ns, ProgramState::EndBy(call().fault.value()));
  const std::int64_t for_ns = call().fault.value_or(ProgramFault()).for_ns;
  if (call().Meets(kKillBefore)) {
    program_.restart_after_ns = for_ns;
    return NoteReply({ReplyView::Kind::kUnknown, "info killed (the request is lost)"});
  }
  if (!call().Meets(kPauseBefore) && !call().Meets(kHold) && !call().Meets(kLateRequest))
    return Transmit();
  call().stage = Call::Stage::kHeld;
  MarkLong();
  SetTimer(ProgramTimer::kSend, for_ns);
  if (call().Meets(kPauseBefore)) return program_.Pause(0, for_ns);
  program_.Trace(Cat("has its command held for ", for_ns / Milliseconds(1).ns, " ms"));
  if (!call().Meets(kLateRequest)) return;
  abandoned_as_ = "connection reset";
  call().early_end = ProgramState::EndBy(call().fault.value());
  program_.inbox.push_back({.connection = number_, .end = call().early_end});
}

void RedisLink::Transmit() {
  call().stage = Call::Stage::kSent;
  if (socket_ == nullptr)
    return OnReset("no node is running", kRefusedConnectionTime.ns, program_.EndByPort());
  if (socket_->is_reset)
    return OnReset("the node is gone, or has closed it", kResetTime.ns, ConnectionEnd::kClose);
  program_.context.clients.wire.Send(
      ClientCall{socket_,
                 socket_->calls_sent++,
                 {{group_, RespRequest{EncodeRequest(call().step.arguments)}}}});
  SetTimer(ProgramTimer::kTimeout, shared_.config.programs.timeout_ns);
}

// ---- the end of a command ------------------------------------------------------------------------------

bool RedisLink::OnAnswer(ClientAnswer answer) {
  if (!call_ || call_->stage != Call::Stage::kSent) return false;
  const ReplyView reply = ViewOfReply(answer.resp.bytes);
  const Arguments& command = call().step.arguments;
  if (const CommandInfo* const info = FindCommand(command[0]); info && info->access > Access::kRead)
    program_.faults.OnWritten(command, group_, socket_->node);
  if (abandoned_as_ == nullptr && call().Meets(ProgramFault::Kind::kSilentReply)) {
    FallSilent(Cat("the reply is lost: ", reply.text));
    return true;
  }
  const char* const lost_as = abandoned_as_ != nullptr                       ? abandoned_as_
                              : call().Meets(ProgramFault::Kind::kKillAfter) ? "killed"
                              : call().Meets(ProgramFault::Kind::kLostReply) ? "connection reset"
                                                                             : nullptr;
  if (lost_as != nullptr) {
    if (call().Meets(ProgramFault::Kind::kLostReply))
      call().input.end = ProgramState::EndBy(call().fault.value());
    Finish({ReplyView::Kind::kUnknown,
            Cat("info ", lost_as, " (the reply is lost: ", reply.text, ")")},
           0);
    return true;
  }
  shared_.program_monitor->OnDelivered(*socket_);
  group_ = answer.resp.group;
  Revision& seen = program_.revisions[group_];
  call().has_data_changed = answer.resp.revision > seen;
  seen = std::max(seen, answer.resp.revision);
  call().input = InputOfAnswer(number_, std::move(answer.resp));
  Finish(reply, 0);
  return true;
}

void RedisLink::FallSilent(const std::string& loss) {
  if (!call().is_greeting) {
    const ReplyView reply{ReplyView::Kind::kUnknown, Cat("info connection silent (", loss, ")")};
    NoteReply(reply);
    CountRequest(reply);
  }
  call().stage = Call::Stage::kSilent;
  ++token_;
  program_.Silence(number_, RenderCommand(call().step.arguments), call().step);
}

void RedisLink::OnReset(const std::string& why, std::int64_t delay_ns, ConnectionEnd end) {
  call().input.end = end;
  Finish({ReplyView::Kind::kUnknown, Cat("info connection reset (", why, ")")}, delay_ns);
}

void RedisLink::Finish(const ReplyView& reply, std::int64_t delay_ns) {
  call().stage = Call::Stage::kEnded;
  if (!call().is_greeting) {
    NoteReply(reply);
    CountRequest(reply);
  }
  if (abandoned_as_ != nullptr) return EndCall();
  if (call().Meets(ProgramFault::Kind::kKillAfter))
    program_.restart_after_ns = call().fault.value().for_ns;
  if (call().is_greeting) return DeliverAfter(delay_ns);
  const std::int64_t backoff_ns = BackoffAfter(reply);
  const std::int64_t added_ns = program_.DelayOfReply(call().step, backoff_ns);
  if (const std::int64_t shown_ns = std::min(backoff_ns, added_ns); shown_ns >= kShownBackoff.ns)
    program_.Trace(Cat("waits ", shown_ns / Milliseconds(1).ns, " ms, because it polls"));
  DeliverAfter(delay_ns + added_ns);
}

std::int64_t RedisLink::BackoffAfter(const ReplyView& reply) {
  const Arguments& command = call().step.arguments;
  ++program_.replies_since_change;
  if (call().has_data_changed) {
    program_.replies_since_change = 0;
    program_.failed_writes_since_change = 0;
    program_.data_changed_ns = shared_.now();
  }
  const std::int64_t backoff_ns =
      program_.backoff.OnReply(command, reply, {call().has_data_changed, program_.IsPeerAway()});
  if (!program_.is_server()) CheckProgress(reply);
  return backoff_ns;
}

void RedisLink::CheckProgress(const ReplyView& reply) {
  const Arguments& command = call().step.arguments;
  const CommandInfo* const info = FindCommand(command[0]);
  const bool is_failed_write = reply.kind == ReplyView::Kind::kNothing &&
                               !call().has_data_changed && info != nullptr &&
                               info->access > Access::kRead;
  if (is_failed_write) ++program_.failed_writes_since_change;
  if (shared_.now() - std::max(program_.data_changed_ns, program_.context.faults_end_ns) <=
      kMaxPollTime.ns)
    return;
  const auto waits_too = [](const ProgramState* one) {
    return !one->is_running || one->failed_writes_since_change > kMaxFailedWrites;
  };
  const bool is_deadlock =
      is_failed_write && std::ranges::all_of(program_.context.programs, waits_too);
  if (!is_deadlock && program_.backoff.stalled_ns() <= kMaxPollTime.ns) return;
  // It may be waiting for a key to expire.
  if (socket_ && program_.MachineOf(*socket_).serving()) {
    Machine& machine = program_.MachineOf(*socket_);
    for (const std::string& word : command) {
      if (machine.adapter().TtlOf(group_, word, machine.now()).ns > 0)
        return program_.backoff.Clear();
    }
  }
  program_.FailLiveness(
      Cat("is stuck: no data has changed for five simulated minutes, and it still repeats ",
          RenderCommand(command), " -> ", reply.text));
}

void RedisLink::NoteReply(const ReplyView& reply) {
  call().stage = Call::Stage::kEnded;
  const ProgramStep& step = call().step;
  const bool sees_end = reply.kind == ReplyView::Kind::kUnknown && abandoned_as_ == nullptr;
  if (shared_.trace.textual())
    program_.Trace(Cat("ran ", RenderCommand(step.arguments), " -> ", reply.text,
                       program_.DescribeEnd(sees_end ? call().input.end : call().early_end)));
  if (ProgramStep* const recorded = program_.Recorded(call().place)) {
    recorded->reply = reply.text;
    recorded->ended_ns = shared_.now();
  }
  if (step.reply.empty() || step.reply == reply.text) return;
  program_.Stop(absl::FailedPreconditionError(
      Cat("gets ", reply.text, " for ", RenderCommand(step.arguments), ", but was recorded with ",
          step.reply, "; run the programs again with quorate-sim test")));
}

void RedisLink::CountRequest(const ReplyView& reply) {
  const bool is_unknown = reply.kind == ReplyView::Kind::kUnknown;
  const bool is_error = reply.kind == ReplyView::Kind::kError;
  shared_.operations.Add(is_unknown ? "info" : is_error ? "fail" : "ok");
  const CommandInfo* const info = FindCommand(call().step.arguments[0]);
  if (!program_.meets_faults() || info == nullptr || info->access < Access::kRead) return;
  CountProgramRequest(
      shared_, {group_, socket_.get(), call().step.at_ns, info->access > Access::kRead}, reply);
}

void RedisLink::DeliverAfter(std::int64_t delay_ns) {
  if (!call().Meets(ProgramFault::Kind::kPause)) return SetTimer(ProgramTimer::kDeliver, delay_ns);
  const std::int64_t pause_ns = call().fault.value().for_ns;
  SetTimer(ProgramTimer::kDeliver, delay_ns + pause_ns);
  program_.Pause(delay_ns, pause_ns);
}

void RedisLink::Deliver() {
  if (call().input.end != ConnectionEnd::kNone) abandoned_as_ = "connection reset";
  if (call().Meets(ProgramFault::Kind::kIdleClose))
    program_.idle_end = ProgramState::EndBy(call().fault.value());
  program_.inbox.push_back(std::move(call().input));
  EndCall();
}

void RedisLink::EndCall() {
  if (call_ && call_->is_long) --program_.long_calls;
  call_.reset();
  if (abandoned_as_ != nullptr) program_.Disconnect(socket_.get());
}

}  // namespace quorate::sim
