#include "sim/programs/client/program_state.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sim/machine/adapter.h"
#include "sim/programs/scenario/program_text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// Of all programs of a run together. Within these, its recording can be read as a scenario.
constexpr std::uint64_t kMaxProgramCommands = 100'000;
constexpr std::uint64_t kMaxProgramMiB = 20;
// A flood of writes without effect is a deadlock if it lasts this long.
constexpr Duration kMinStuckTime = Seconds(30);
// On a silent connection: longer than usual timeouts, and longer than any. A paced run has to sit through the first.
constexpr Duration kUsualSilence = Seconds(45);
constexpr Duration kMaxSilence = Seconds(600);
// At the start and the end of another client's pause.
constexpr Duration kUnstretchedTime = Seconds(60);

std::string WithName(const ProgramState& program, const std::string& what) {
  return Cat(NameOfProgram(program.number, program.config.programs.clients), " (",
             ClientName(program.number), ") ", what);
}

// `what`: a line, and then the program's output.
void ReportFailureOf(const ProgramState& program, const char* id, const std::string& what) {
  Verdicts& verdicts = program.shared.verdicts;
  std::string message = WithName(program, what);
  const std::optional<ProgramStep> diagnosis =
      verdicts.found() ? std::nullopt : program.context.host.Diagnose(program.number);
  if (!diagnosis) return verdicts.ReportProgram(id, message);
  const ProgramState& blamed = *program.context.programs.at(diagnosis->program);
  blamed.Record(*diagnosis);
  const std::size_t line_end = std::min(message.find('\n'), message.size());
  if (&blamed == &program)
    return verdicts.ReportProgram(id, message.insert(line_end, "; " + diagnosis->output));
  verdicts.ReportProgram(
      "SERVICE", WithName(blamed, Cat(diagnosis->output, "; so ", message.substr(0, line_end))));
}

}  // namespace

ProgramState::ProgramState(ProgramContext& of_run, std::uint32_t program)
    : context(of_run),
      shared(of_run.clients.shared),
      config(shared.config),
      number(program),
      reader{program},
      faults(of_run.clients, of_run.expiring_keys, program) {
  context.programs.push_back(this);
}

void ProgramState::SetTimer(ProgramTimer timer, std::int64_t at, std::uint32_t connection,
                            std::uint32_t token) const {
  Event event;
  event.kind = timer == ProgramTimer::kTimeout ? EventKind::kClientTimeout : EventKind::kClientTurn;
  event.node = static_cast<std::uint16_t>(number);
  event.a = static_cast<std::uint64_t>(timer);
  event.slot = connection;
  event.life = token;
  shared.queue.Push(at, event);
}

void ProgramState::Trace(const std::string& text) const {
  if (shared.trace.textual()) shared.trace.Say(Cat(ClientName(number), " ", text));
}

void ProgramState::Stop(const absl::Status& why) {
  context.error.Update({why.code(), Cat(NameOfProgram(number, config.programs.clients), " ",
                                        std::string(why.message()))});
}

void ProgramState::Fail(const std::string& what) {
  constexpr std::array kIdOfRole = {"CLIENT", "SETUP", "CHECK", "SERVICE", "SERVICE"};
  ReportFailureOf(*this, kIdOfRole.at(static_cast<std::size_t>(role())), what);
}

void ProgramState::FailLiveness(const std::string& what) {
  Trace(what.substr(0, what.find(':')));
  ReportFailureOf(*this, "LIVE-PROGRAM", what);
}

RecordedAs ProgramState::Record(const ProgramStep& step) const {
  if (shared.recording == nullptr) return std::nullopt;
  std::vector<ProgramStep>& steps = shared.recording->programs.steps;
  ProgramStep& recorded = steps.emplace_back(step);
  recorded.program = number;
  recorded.at_ns = shared.now();
  // A replay finds these out again.
  recorded.reply.clear();
  recorded.ended_ns = 0;
  recorded.fault.reset();
  return steps.size() - 1;
}

ProgramStep* ProgramState::Recorded(RecordedAs place) const {
  return place ? &shared.recording->programs.steps[*place] : nullptr;
}

bool ProgramState::Admit(const ProgramStep& step) {
  for (const std::string& argument : step.arguments) context.bytes += argument.size() + 4;
  const bool floods = ++context.commands > kMaxProgramCommands || context.bytes > kMaxProgramMiB
                                                                                      << 20;
  if (step.kind != ProgramStep::Kind::kEtcdBytes) last_request = RenderRequest(step);
  if (!floods) return true;
  if (failed_writes_since_change > kMaxProgramCommands / 20 &&
      shared.now() > std::max(data_changed_ns, context.faults_end_ns) + kMinStuckTime.ns) {
    FailLiveness(Cat("is stuck: no data changes, and it has used up the commands of a run with ",
                     last_request));
    return false;
  }
  Stop(absl::ResourceExhaustedError(Cat("floods the simulator: the programs of one run may send ",
                                        kMaxProgramCommands, " commands and ", kMaxProgramMiB,
                                        " MiB; its last command was ", last_request)));
  return false;
}

std::optional<ProgramFault> ProgramState::FaultOf(const ProgramStep& step, RecordedAs place,
                                                  ProgramFaults::Exposure exposure) {
  shared.trace.FoldAll(number, faults.commands());
  last_command = last_request;
  if (!meets_faults() || !context.are_clients_running) exposure = ProgramFaults::Exposure::kNone;
  std::optional<ProgramFault> fault = faults.Next(step, exposure);
  if (!fault) return fault;
  BeginFault(*fault);
  if (ProgramStep* const recorded = Recorded(place)) recorded->fault = fault->kind;
  return fault;
}

std::optional<ProgramFault> ProgramState::FaultAt(const char* moment) {
  using enum ProgramFaults::Exposure;
  std::optional<ProgramFault> fault =
      faults.NextAt(moment, meets_faults() && context.are_clients_running ? kAll : kNone);
  if (fault) BeginFault(*fault);
  return fault;
}

void ProgramState::BeginFault(const ProgramFault& fault) {
  if (fault.is_of_clock()) {
    Trace(Cat("has its clock set ", DescribeClockError(fault.clock_error_ns)));
    return context.host.SetClockError(number, fault.clock_error_ns);
  }
  faults_end_ns = std::max(faults_end_ns, shared.now() + fault.for_ns);
  context.faults_end_ns = std::max(context.faults_end_ns, faults_end_ns);
  context.last_fault = fault;
  if (fault.kind != ProgramFault::Kind::kRefuse) return;
  Trace(Cat("has its connections refused for ", fault.for_ns / Milliseconds(1).ns, " ms"));
  context.host.Refuse(number, shared.now() + fault.for_ns);
}

void ProgramState::Silence(std::uint32_t connection, const std::string& what,
                           const ProgramStep& step) {
  Trace(Cat("has its connection fall silent at ", what));
  inbox.push_back({.connection = connection, .silences = true});
  const Duration limit = step.clock == ProgramClock::kSimulated ? kMaxSilence : kUsualSilence;
  silent[connection] = {what, std::max(limit.ns, 2 * step.timeout_ns)};
  SetTimer(ProgramTimer::kDeadline, shared.now() + limit.ns, 0, 0);
}

ConnectionEnd ProgramState::EndBy(const ProgramFault& fault) {
  return fault.resets ? ConnectionEnd::kReset : ConnectionEnd::kClose;
}

ConnectionEnd ProgramState::EndWithNode(const Socket& socket) const {
  return socket.calls_received < socket.calls_sent ? EndByPort() : ConnectionEnd::kClose;
}

ConnectionEnd ProgramState::EndByPort() const {
  const bool resets = config.programs.reset_parts > 0 && !context.is_before_version_4;
  return resets ? ConnectionEnd::kReset : ConnectionEnd::kClose;
}

const char* ProgramState::DescribeEnd(ConnectionEnd end) const {
  if (end == ConnectionEnd::kNone || context.is_before_version_4) return "";
  return end == ConnectionEnd::kReset ? "; the program sees ECONNRESET"
                                      : "; the program sees an end of file";
}

void ProgramState::EndIdleConnection(std::uint32_t connection, ConnectionEnd end) {
  inbox.push_back({.connection = connection, .end = end});
  if (context.is_before_version_4) return;
  Trace(Cat("loses an idle connection", DescribeEnd(end)));
  shared.injected.Add("programs.idle_close");
}

std::shared_ptr<Socket> ProgramState::Connect(std::uint32_t connection) {
  const std::vector<NodeId>& nodes = context.clients.directory.nodes();
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    const NodeId node = nodes[(number + connection + i) % nodes.size()];
    const Machine& machine = *context.clients.machines[shared.EndpointOf(node)];
    if (machine.serving() && !machine.paused() && shared.members.MayBeMember(kSystemGroup, node))
      return std::make_shared<Socket>(Socket{&reader, ++context.clients.sockets, node});
  }
  return nullptr;
}

Machine& ProgramState::MachineOf(const Socket& socket) const {
  return *context.clients.machines[shared.EndpointOf(socket.node)];
}

void ProgramState::Disconnect(Socket* socket) const {
  if (socket == nullptr || std::exchange(socket->is_reset, true)) return;
  Machine& machine = MachineOf(*socket);
  if (!machine.serving()) return;
  machine.adapter().Reset(*socket);
  if (socket->is_etcd) machine.ScheduleService();  // a cancelled call may have to be undone
}

void ProgramState::Pause(std::int64_t delay_ns, std::int64_t for_ns) {
  if (!std::exchange(is_paused, true)) {
    Trace(Cat("is paused for ", for_ns / Milliseconds(1).ns, " ms"));
    paused_since_ns = shared.now();
    context.host.Freeze(number);
  }
  paused_until_ns = std::max(paused_until_ns, shared.now() + delay_ns + for_ns);
  context.faults_end_ns = std::max(context.faults_end_ns, paused_until_ns);
  SetTimer(ProgramTimer::kResume, paused_until_ns, 0, 0);
}

std::int64_t ProgramState::DelayOfReply(const ProgramStep& command, std::int64_t extra_ns) const {
  if (command.clock == ProgramClock::kPaced) return 0;
  const bool thinks =
      meets_faults() && context.are_clients_running && shared.now() < config.time.horizon_ns;
  const std::int64_t delay_ns = extra_ns + (thinks ? config.programs.think_ns : 0);
  if (command.timeout_ns == ProgramStep::kNoTimeout) return delay_ns;
  return std::clamp<std::int64_t>((command.at_ns + command.timeout_ns - shared.now()) / 2, 0,
                                  delay_ns);
}

bool ProgramState::IsPeerAway() const {
  return std::ranges::any_of(context.programs, [this](const ProgramState* other) {
    return other != this && (other->is_paused || other->is_idle || other->long_calls > 0);
  });
}

std::int64_t ProgramState::EndOfSleep(std::int64_t at) const {
  const std::int64_t now = shared.now();
  std::int64_t latest = INT64_MAX;
  for (const ProgramState* const other : context.programs) {
    if (other == this || !other->is_paused) continue;
    const std::int64_t paused_ns = now - other->paused_since_ns;
    latest = std::min({latest, paused_ns < kUnstretchedTime.ns ? now : now + paused_ns / 16,
                       other->paused_until_ns - kUnstretchedTime.ns});
  }
  return latest == INT64_MAX ? at : std::max(at, latest);
}

}  // namespace quorate::sim
