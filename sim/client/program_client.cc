#include "sim/client/program_client.h"

#include <algorithm>
#include <utility>

#include "net/resp/table.h"
#include "net/resp_codec/resp_reply.h"
#include "sim/client/headline.h"
#include "sim/client/request_figures.h"
#include "sim/machine/adapter.h"
#include "sim/machine/program_monitor.h"
#include "sim/machine/resp_adapter.h"
#include "sim/machine/sim_clock.h"
#include "sim/scenario/program_text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// Of all programs of a run together. Within these, its recording can be read as a scenario.
constexpr std::uint64_t kMaxProgramCommands = 100'000;
constexpr std::uint64_t kMaxProgramMiB = 20;
constexpr Duration kMaxProgramTime = Seconds(2 * 3'600);
constexpr Duration kMaxPollTime = Seconds(300);
constexpr Duration kShownBackoff = Milliseconds(100);
constexpr Duration kResetTime = Milliseconds(1);
constexpr Duration kRefusedConnectionTime = Milliseconds(100);
constexpr Duration kMaxOutlastedTtl = Seconds(60);

std::string EncodeRequest(const Arguments& command) {
  std::string bytes;
  WriteRequest({command.begin(), command.end()}, bytes);
  return bytes;
}

}  // namespace

ProgramClient::ProgramClient(ProgramContext& context, std::uint32_t number)
    : context_(context),
      shared_(context.clients.shared),
      config_(shared_.config),
      number_(number),
      reader_{number},
      fault_(shared_.seed, "program.fault", ClientKey(number)) {}

Machine& ProgramClient::MachineOf(const Socket& socket) const {
  return *context_.clients.machines[shared_.EndpointOf(socket.node)];
}

void ProgramClient::SetTimer(EventKind kind, std::int64_t at) {
  Event event;
  event.kind = kind;
  event.node = static_cast<std::uint16_t>(number_);
  event.life = ++timer_;
  shared_.queue.Push(at, event);
}

void ProgramClient::Trace(const std::string& text) const {
  if (shared_.trace.textual()) shared_.trace.Say(Cat(ClientName(number_), " ", text));
}

void ProgramClient::Stop(const absl::Status& why) {
  context_.error.Update({why.code(), Cat(NameOfProgram(number_, config_.programs.clients), " ",
                                         std::string(why.message()))});
}

void ProgramClient::Fail(const std::string& what) {
  const std::uint32_t clients = config_.programs.clients;
  const char* const id = is_client() ? "CLIENT" : number_ == clients ? "SETUP" : "CHECK";
  shared_.verdicts.ReportProgram(
      id, Cat(NameOfProgram(number_, clients), " (", ClientName(number_), ") ", what));
}

bool ProgramClient::OnEvent(const Event& event) {
  if (event.kind == EventKind::kAnswer) {
    std::optional<ClientAnswer> answer = context_.clients.wire.TakeAnswer(event.slot);
    if (!answer || !call_ || call_->has_ended ||
        connections_.at(call_->step.connection).socket != answer->socket)
      return false;
    OnAnswer(std::move(answer->resp));
    return true;
  }
  if (event.life != timer_) return false;
  if (event.kind == EventKind::kClientTurn) {
    Run();
  } else {
    OnReset("no reply within programs.timeout", 0);
  }
  return true;
}

void ProgramClient::NoticeReset() {
  if (call_ && !call_->has_ended && connections_.at(call_->step.connection).socket->is_reset)
    OnReset("the node is gone, or has closed it", kResetTime.ns);
}

// ---- the program's steps -------------------------------------------------------------------------------

void ProgramClient::Deliver() {
  const Call call = std::exchange(call_, std::nullopt).value();
  if (call.is_away) --context_.away;
  if (call.pause_ns > 0) Trace("resumes");
  if (!call.reply.empty()) context_.host.Reply(number_, call.reply);
  if (!call.resets) return;
  context_.host.Reset(number_);
  Close(call.step.connection);
}

void ProgramClient::Run() {
  while (context_.error.ok() && !shared_.verdicts.found()) {
    if (call_) Deliver();
    absl::StatusOr<ProgramStep> step = context_.host.Next(number_);
    if (!step.ok()) return Stop(step.status());
    step->program = number_;
    std::optional<std::size_t> recorded_as;
    if (Recording* const recording = shared_.recording) {
      recorded_as = recording->programs.steps.size();
      recording->programs.steps.emplace_back(*step).reply.clear();
    }
    if (step->kind == ProgramStep::Kind::kExit) return Exit(*step);
    if (step->kind == ProgramStep::Kind::kClose) {
      Close(step->connection);
    } else if (!Begin(*std::move(step), recorded_as)) {
      return;
    }
  }
}

void ProgramClient::Exit(const ProgramStep& step) {
  while (!connections_.empty()) Close(connections_.begin()->first);
  has_exited_ = true;
  shared_.trace.FoldAll(number_, step.exit_code);
  if (commands_ > 0 || step.exit_code != 0) Trace(Cat("exits with code ", step.exit_code));
  if (step.exit_code == 0) return;
  const std::string headline = HeadlineOf(step.output);
  Fail(Cat("exited with code ", step.exit_code, commands_ == 0 ? " before its first command" : "",
           headline.empty() ? "" : ": ", headline, "\n", step.output));
}

bool ProgramClient::Begin(ProgramStep step, std::optional<std::size_t> recorded_as) {
  for (const std::string& argument : step.arguments) context_.bytes += argument.size() + 4;
  if (++context_.commands > kMaxProgramCommands || context_.bytes > kMaxProgramMiB << 20) {
    Stop(absl::ResourceExhaustedError(Cat("floods the simulator: the programs of one run may send ",
                                          kMaxProgramCommands, " commands and ", kMaxProgramMiB,
                                          " MiB; its last command was ",
                                          RenderCommand(step.arguments))));
    return false;
  }
  if (shared_.now() > config_.time.horizon_ns + kMaxProgramTime.ns) {
    Stop(absl::DeadlineExceededError(Cat(
        "does not end: it still runs two simulated hours after time.horizon; its last command was ",
        RenderCommand(step.arguments))));
    return false;
  }
  Call& call = call_.emplace(Call{std::move(step), recorded_as, shared_.now()});
  const Arguments& command = call.step.arguments;
  std::optional<SimCommands::Result> local = context_.sim_commands.Run(
      number_, command, SimClock().At(shared_.now()).wall.ns / Milliseconds(1).ns);
  if (!local) {
    Connection& connection = Open(call.step.connection);
    connection.is_greeted |= !IsGreeting(command);
    call.is_greeting = !connection.is_greeted;
    if (call.is_greeting) return Greet(connection);
    has_read_time_ = false;
    last_ttl_ns_ = TtlSetBy(command).value_or(last_ttl_ns_);
  }
  shared_.trace.FoldAll(number_, commands_);
  std::optional<ProgramFault> fault;
  if (!local || local->sleep_ns > 0) fault = FaultAt(commands_, !local);
  ++commands_;
  if (fault) shared_.injected.Add(Cat("programs.", NameOf(fault->kind)));
  if (fault && fault->kind == ProgramFault::Kind::kPause) call.pause_ns = fault->for_ns;
  call.loses_reply = fault && fault->kind == ProgramFault::Kind::kLostReply;
  if (local) return RunSimCommand(*std::move(local));
  Connection& connection = connections_.at(call.step.connection);
  if (shared_.trace.textual())
    Trace(Cat("sends ", NodeName(connection.socket ? connection.socket->node : NodeId()), " g",
              connection.group.value(), ": ", RenderCommand(command)));
  if (fault && fault->kind == ProgramFault::Kind::kLostRequest) {
    OnReset("the request is lost", kResetTime.ns);
  } else {
    Send(connection);
  }
  return false;
}

bool ProgramClient::RunSimCommand(SimCommands::Result result) {
  Call& call = call_.value();
  if (shared_.trace.textual()) Trace(Cat("calls ", RenderCommand(call.step.arguments)));
  call.reply = std::move(result.reply);
  NoteReply(ViewOfReply(call.reply));
  if (result.failed_assertion)
    Fail(Cat("failed SIM.ASSERT: ", result.failed_assertion->substr(0, 1'000)));
  call.is_away = result.sleep_ns > 0;
  if (call.is_away) backoff_.Clear();
  // Otherwise a loop that waits for the clock would never end.
  const bool reads_time = Is(call.step.arguments[0], "SIM.TIME");
  if (std::exchange(has_read_time_, reads_time) && reads_time) result.sleep_ns = Milliseconds(1).ns;
  if (result.sleep_ns == 0) return true;
  Wait(result.sleep_ns);
  return false;
}

// ---- connections ---------------------------------------------------------------------------------------

ProgramClient::Connection& ProgramClient::Open(std::uint32_t number) {
  const auto [found, is_new] = connections_.try_emplace(number);
  const std::vector<NodeId>& nodes = context_.clients.directory.nodes();
  for (std::size_t i = 0; is_new && i < nodes.size(); ++i) {
    const NodeId node = nodes[(number_ + number + i) % nodes.size()];
    const Machine& machine = *context_.clients.machines[shared_.EndpointOf(node)];
    if (!machine.serving() || machine.paused() || !shared_.members.MayBeMember(kSystemGroup, node))
      continue;
    found->second.socket =
        std::make_shared<Socket>(Socket{&reader_, ++context_.clients.sockets, node});
    break;
  }
  return found->second;
}

void ProgramClient::Close(std::uint32_t number) {
  const auto closed = connections_.extract(number);
  Socket* const socket = closed ? closed.mapped().socket.get() : nullptr;
  if (socket == nullptr || std::exchange(socket->is_reset, true)) return;
  if (MachineOf(*socket).serving()) MachineOf(*socket).adapter().Reset(*socket);
}

bool ProgramClient::Greet(Connection& connection) {
  Call& call = call_.value();
  Machine* const machine =
      connection.socket && !connection.socket->is_reset ? &MachineOf(*connection.socket) : nullptr;
  if (machine == nullptr || !machine->serving() || machine->paused()) {
    Send(connection);
    return false;
  }
  std::optional<RespAnswer> answer = machine->adapter().resp()->RunNow(
      connection.socket, EncodeRequest(call.step.arguments), machine->now());
  if (!answer) {
    machine->ScheduleService();
    SetTimer(EventKind::kClientTimeout, shared_.now() + config_.programs.timeout_ns);
    return false;
  }
  connection.group = answer->group;
  call.reply = std::move(answer->bytes);
  call.resets = answer->ends;
  call.has_ended = true;
  return true;
}

void ProgramClient::Send(Connection& connection) {
  if (connection.socket == nullptr) return OnReset("no node is running", kRefusedConnectionTime.ns);
  if (connection.socket->is_reset)
    return OnReset("the node is gone, or has closed it", kResetTime.ns);
  context_.clients.wire.Send(
      ClientCall{connection.socket,
                 connection.socket->calls_sent++,
                 {{connection.group, RespRequest{EncodeRequest(call_.value().step.arguments)}}}});
  SetTimer(EventKind::kClientTimeout, shared_.now() + config_.programs.timeout_ns);
}

// ---- the end of a command ------------------------------------------------------------------------------

void ProgramClient::OnAnswer(RespAnswer answer) {
  Call& call = call_.value();
  const ReplyView reply = ViewOfReply(answer.bytes);
  if (call.loses_reply) return OnReset(Cat("the reply is lost: ", reply.text), 0);
  shared_.program_monitor->OnDelivered(*connections_.at(call.step.connection).socket);
  connections_.at(call.step.connection).group = answer.group;
  call.reply = std::move(answer.bytes);
  call.resets = answer.ends;
  Revision& seen = revisions_[answer.group];
  call.has_data_changed = answer.revision > seen;
  seen = std::max(seen, answer.revision);
  Finish(reply, 0);
}

void ProgramClient::OnReset(const std::string& why, std::int64_t delay_ns) {
  call_.value().resets = true;
  Finish({ReplyView::Kind::kUnknown, Cat("info connection reset (", why, ")")}, delay_ns);
}

void ProgramClient::Finish(const ReplyView& reply, std::int64_t delay_ns) {
  Call& call = call_.value();
  call.has_ended = true;
  if (call.is_greeting) return Wait(delay_ns);
  NoteReply(reply);
  CountRequest(reply);
  const std::int64_t backoff_ns =
      backoff_.OnReply(call.step.arguments, reply, {call.has_data_changed, context_.away > 0});
  if (backoff_ns >= kShownBackoff.ns)
    Trace(Cat("waits ", backoff_ns / Milliseconds(1).ns, " ms, because it polls"));
  delay_ns += backoff_ns;
  if (backoff_.stalled_ns() > kMaxPollTime.ns)
    Stop(absl::DeadlineExceededError(Cat("hangs: for five simulated minutes it has repeated ",
                                         RenderCommand(call.step.arguments), " -> ", reply.text,
                                         "; if that is intended, call SIM.SLEEP in between")));
  Wait(delay_ns + (is_in_chaos() ? config_.programs.think_ns : 0));
}

void ProgramClient::NoteReply(const ReplyView& reply) {
  Call& call = call_.value();
  call.has_ended = true;
  if (shared_.trace.textual())
    Trace(Cat("ran ", RenderCommand(call.step.arguments), " -> ", reply.text));
  if (call.recorded_as) shared_.recording->programs.steps[*call.recorded_as].reply = reply.text;
  if (call.step.reply.empty() || call.step.reply == reply.text) return;
  Stop(absl::FailedPreconditionError(Cat(
      "gets ", reply.text, " for ", RenderCommand(call.step.arguments), ", but was recorded with ",
      call.step.reply, "; run the programs again with quorate-sim test")));
}

void ProgramClient::Wait(std::int64_t delay_ns) {
  Call& call = call_.value();
  if (call.pause_ns > 0) Trace(Cat("is paused for ", call.pause_ns / Milliseconds(1).ns, " ms"));
  call.is_away |= call.pause_ns > 0;
  if (call.is_away) ++context_.away;
  SetTimer(EventKind::kClientTurn, shared_.now() + delay_ns + call.pause_ns);
}

void ProgramClient::CountRequest(const ReplyView& reply) {
  const Call& call = call_.value();
  const bool is_unknown = reply.kind == ReplyView::Kind::kUnknown;
  const bool is_error = reply.kind == ReplyView::Kind::kError;
  shared_.operations.Add(is_unknown ? "info" : is_error ? "fail" : "ok");
  const CommandInfo* const info = FindCommand(call.step.arguments[0]);
  if (!is_client() || info == nullptr || info->access < Access::kRead) return;
  const Connection& connection = connections_.at(call.step.connection);
  CountProgramRequest(
      shared_,
      {connection.group, connection.socket.get(), call.begun_ns, info->access > Access::kRead},
      reply);
}

std::optional<ProgramFault> ProgramClient::FaultAt(std::uint64_t nth, bool reaches_node) {
  using enum ProgramFault::Kind;
  if (config_.script) {
    for (const ProgramFault& fault : config_.script->programs.faults) {
      if (fault.client == number_ && fault.nth == nth && (reaches_node || fault.kind == kPause))
        return fault;
    }
    return std::nullopt;
  }
  if (!is_in_chaos()) return std::nullopt;
  const ProgramsConfig& programs = config_.programs;
  const auto bits = [&](std::uint64_t question) { return Mix(fault_.At(nth), question); };
  ProgramFault fault{number_, nth};
  if (Happens(programs.pause_parts, bits(0))) {
    const bool outlasts_ttl =
        last_ttl_ns_ > 0 && last_ttl_ns_ <= kMaxOutlastedTtl.ns && Below(bits(1), 2) == 0;
    fault.for_ns = outlasts_ttl ? last_ttl_ns_ + last_ttl_ns_ / 2 + 10 * programs.think_ns
                                : Sample(programs.pause_ns, bits(2));
    fault.for_ns += Milliseconds(1).ns - fault.for_ns % Milliseconds(1).ns;
  } else if (reaches_node && Happens(programs.lost_reply_parts, bits(3))) {
    fault.kind = kLostReply;
  } else if (reaches_node && Happens(programs.lost_request_parts, bits(4))) {
    fault.kind = kLostRequest;
  } else {
    return std::nullopt;
  }
  if (shared_.recording != nullptr) shared_.recording->programs.faults.push_back(fault);
  return fault;
}

}  // namespace quorate::sim
