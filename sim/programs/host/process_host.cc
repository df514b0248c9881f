#include "sim/programs/host/process_host.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "absl/strings/str_join.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// A service that does not listen by then is taken for a daemon without a port.
constexpr Duration kMaxTimeToListen = Seconds(5);
constexpr Duration kPortProbeInterval = Milliseconds(50);
constexpr const char* kProbeScript = R"(export PORT QUORATE_SERVICE=0
for PORT in $(IFS=,; echo $QUORATE_PORTS); do
  attempts=0
  until sh -c "$QUORATE_READY"; do
    code=$?
    case $code in 126 | 127) exit $code ;; esac
    [ $((attempts += 1)) -le 60 ] || { echo "error: service $QUORATE_SERVICE is not ready after 60 s"; exit 1; }
    sleep 1
  done
  QUORATE_SERVICE=$((QUORATE_SERVICE + 1))
done)";

}  // namespace

ProcessHost::ProcessHost(const ProgramCommands& commands, const RunConfig& config)
    : commands_(commands),
      config_(config.programs),
      directory_(Cat(commands.directory, "/", getpid())),
      horizon_ns_(config.time.horizon_ns) {
  std::error_code error;
  std::filesystem::remove_all(directory_, error);
  mkdir(directory_.c_str(), 0700);
}

ProcessHost::~ProcessHost() {
  programs_.clear();
  std::error_code error;
  std::filesystem::remove_all(directory_, error);
}

absl::Status ProcessHost::AddServices(std::uint32_t number,
                                      SupervisedProcess::Environment& environment) {
  while (ports_.size() < config_.services) {
    absl::StatusOr<ProcessPort> port = ProcessPort::Reserve(config_.seed * kMaxProgramServices);
    if (!port.ok()) return port.status();
    ports_.push_back(*std::move(port));
  }
  std::string ports;
  for (const ProcessPort& port : ports_) ports += Cat(ports.empty() ? "" : ",", port.number());
  environment.emplace_back("QUORATE_PORTS", ports);
  environment.emplace_back("QUORATE_SERVICES", Cat(config_.services));
  const ProgramRole role = RoleOfProgram(number, config_.clients);
  if (role == ProgramRole::kProbe) environment.emplace_back("QUORATE_READY", commands_.ready);
  if (role != ProgramRole::kService) return absl::OkStatus();
  const std::uint32_t service = number - FirstService(config_.clients);
  environment.emplace_back("QUORATE_SERVICE", Cat(service));
  environment.emplace_back("PORT", Cat(ports_[service].number()));
  return absl::OkStatus();
}

absl::Status ProcessHost::Start(std::uint32_t number, const std::string& command) {
  Program& program = programs_[number];
  absl::StatusOr<ProcessSockets> sockets = ProcessSockets::Open(program.connections);
  if (!sockets.ok()) return sockets.status();
  if (now_ns_ < program.refused_until_ns) sockets->Refuse();
  program.started_ns = now_ns_;
  const auto [redis_port, etcd_port] = sockets->ports();
  SupervisedProcess::Environment environment = {
      {"QUORATE_URL", Cat("redis://127.0.0.1:", redis_port)},
      {"QUORATE_ETCD", Cat("http://127.0.0.1:", etcd_port)},
      {"QUORATE_CLIENT", Cat(number)},
      {"QUORATE_CLIENTS", Cat(config_.clients)},
      {"QUORATE_RESTARTS", Cat(program.restarts)},
      {"QUORATE_SEED", Cat(config_.seed)},
      {"QUORATE_DIR", directory_}};
  if (absl::Status added = AddServices(number, environment); !added.ok()) return added;
  // Otherwise the order of a Python set differs in each process.
  if (std::getenv("PYTHONHASHSEED") == nullptr) environment.emplace_back("PYTHONHASHSEED", "0");
  // So that a client that is killed has printed what it has to say.
  if (std::getenv("PYTHONUNBUFFERED") == nullptr) environment.emplace_back("PYTHONUNBUFFERED", "1");
  std::unique_ptr<ProcessClock> clock;
  if (!commands_.has_real_clock && ProcessTree::IsSupported()) {
    auto made = ProcessClock::Make(
        run_clock_, Prf(config_.seed, NameKey("program.random"), number, program.restarts),
        sockets->ports());
    if (!made.ok()) return made.status();
    clock = *std::move(made);
    clock->SetTime(now_ns_);
    clock->SetError(program.clock_error_ns);
    clock->AddTo(environment, commands_.directory);
  }
  auto process = SupervisedProcess::Start(command, environment);
  if (!process.ok()) return process.status();
  ProcessPeers& peers = *this;
  program.running =
      std::make_unique<ProcessProgram>(commands_, peers, RoleOfProgram(number, config_.clients),
                                       *std::move(sockets), std::move(clock), *std::move(process));
  program.running->BeginTurn(now_ns_);
  return absl::OkStatus();
}

void ProcessHost::SetTime(std::int64_t now_ns) {
  now_ns_ = now_ns;
  are_all_settled_ = false;
  for (const auto& [number, one] : programs_) {
    if (one.running == nullptr) continue;
    if (now_ns >= one.refused_until_ns) one.running->sockets().EndRefusal();
    one.running->FollowClock(now_ns);
  }
}

void ProcessHost::BeginTurn(std::uint32_t program, std::int64_t now_ns) {
  SetTime(now_ns);
  std::unique_ptr<ProcessProgram>& running = programs_[program].running;
  if (running && running->has_exited()) {  // the probe runs twice, and a service restarts
    if (program >= FirstService(config_.clients)) ++programs_[program].restarts;
    programs_[program].connections = running->next_connection();
    running.reset();
  }
  if (running) running->BeginTurn(now_ns);
}

std::string ProcessHost::CommandOf(ProgramRole role) const {
  switch (role) {
    case ProgramRole::kClient:
      return commands_.client;
    case ProgramRole::kSetup:
      return commands_.setup;
    case ProgramRole::kCheck:
      return commands_.check;
    case ProgramRole::kProbe:
      return commands_.ready.empty() ? "" : kProbeScript;
    case ProgramRole::kService:
      // With a trap, the shell waits for its command to shut down.
      return "trap 'exit $?' TERM; " + commands_.service;
  }
  UNREACHABLE("closed list");
}

ProgramAction ProcessHost::AwaitPorts() {
  for (std::uint32_t i = 0; i < ports_.size(); ++i) {
    const std::uint32_t service = FirstService(config_.clients) + i;
    if (!LookAtPort(service) && now_ns_ < programs_[service].started_ns + kMaxTimeToListen.ns)
      return ProgramWait{now_ns_ + kPortProbeInterval.ns};
  }
  return ProgramStep();
}

bool ProcessHost::LookAtPort(std::uint32_t program) {
  const std::uint32_t first = FirstService(config_.clients);
  const bool listens =
      program >= first && program - first < ports_.size() && ports_[program - first].has_listener();
  programs_[program].has_listened |= listens;
  return listens;
}

std::string ProcessHost::DescribeOtherPorts(std::uint32_t service) const {
  const std::unique_ptr<ProcessProgram>& running = programs_.at(service).running;
  const std::uint16_t own = ports_[service - FirstService(config_.clients)].number();
  const std::set<std::uint16_t> ports =
      running ? running->ListeningPorts() : std::set<std::uint16_t>();
  if (ports.empty()) return "";
  if (ports.contains(own)) return Cat("listens on its PORT, ", own, ", but not at 127.0.0.1");
  return Cat("listens on port ", absl::StrJoin(ports, " and "), ", not on its PORT, ", own);
}

std::optional<ProgramStep> ProcessHost::Diagnose(std::uint32_t program) {
  const std::uint32_t first = FirstService(config_.clients);
  const ProcessProgram* const failed = programs_[program].running.get();
  if (failed == nullptr || program == config_.clients) return std::nullopt;
  // Then the others may be daemons, which need no port.
  bool has_any_listened = false;
  for (std::uint32_t i = 0; i < ports_.size(); ++i)
    has_any_listened |= LookAtPort(first + i) || programs_[first + i].has_listened;
  for (std::uint32_t i = 0; i < ports_.size(); ++i) {
    if (programs_[first + i].has_listened) continue;
    std::string what = DescribeOtherPorts(first + i);
    const std::optional<bool> was_refused = failed->WasRefusedAt(ports_[i].number());
    // Two instances cannot share a fixed port, so the second one exits at its start.
    const bool may_collide =
        program >= first && now_ns_ < programs_[program].started_ns + kMaxTimeToListen.ns;
    if (what.empty() ? was_refused != true : was_refused == false && !may_collide) continue;
    if (what.empty())
      what =
          Cat("does not listen on its PORT, ", ports_[i].number(),
              commands_.ready.empty() ? "; if it needs more than 5 s to start, give --ready" : "");
    const bool is_to_blame = was_refused == true && !has_any_listened && program < first;
    return ProgramStep{.program = is_to_blame ? first + i : program,
                       .kind = ProgramStep::Kind::kDiagnosis,
                       .output = is_to_blame ? what : Cat("service ", i, " ", what)};
  }
  return NameBlockedClient(program);
}

std::optional<ProgramStep> ProcessHost::NameBlockedClient(std::uint32_t failed) const {
  if (are_linked()) return std::nullopt;  // it is waiting for a server
  for (const auto& [number, one] : programs_) {
    if (number == failed || !one.running || !one.running->is_blocked()) continue;
    // On a silent connection, it does have a request in flight.
    if (number >= config_.clients || one.running->sockets().has_fault()) continue;
    return ProgramStep{.program = failed,
                       .kind = ProgramStep::Kind::kDiagnosis,
                       .output = Cat(NameOfProgram(number, config_.clients),
                                     " is blocked with no timer and no request in flight")};
  }
  return std::nullopt;
}

void ProcessHost::SuspectHang(std::uint32_t program) {
  programs_.at(program).running->SuspectHang();
}

absl::StatusOr<ProgramAction> ProcessHost::Next(std::uint32_t program) {
  const std::unique_ptr<ProcessProgram>& running = programs_[program].running;
  if (running == nullptr) {
    const ProgramRole role = RoleOfProgram(program, config_.clients);
    const std::string command = CommandOf(role);
    if (command.empty() && role == ProgramRole::kProbe) return AwaitPorts();
    if (command.empty() && role == ProgramRole::kClient && now_ns_ < horizon_ns_)
      return ProgramWait{horizon_ns_};
    if (command.empty()) return ProgramStep();
    if (const absl::Status started = Start(program, command); !started.ok())
      return absl::NotFoundError(Cat("cannot start: ", std::string(started.message())));
  }
  absl::StatusOr<ProgramAction> action = running->Next();
  are_all_settled_ =
      action.ok() && std::holds_alternative<ProgramWait>(*action) && running->has_settled_peers();
  return action;
}

bool ProcessHost::are_linked() const { return config_.services > 0 || run_clock_.has_listeners(); }

bool ProcessHost::SettleOthers(const ProcessProgram* self) {
  if (!are_linked()) return false;
  bool has_run = false;
  for (const auto& [number, one] : programs_) {
    if (one.running && one.running.get() != self) has_run |= one.running->SettleOutOfTurn();
  }
  are_all_settled_ = !has_run;
  return has_run;
}

bool ProcessHost::DoOthersNeedTurns(const ProcessProgram* self) const {
  return std::ranges::any_of(programs_, [self](const auto& one) {
    const ProcessProgram* const other = one.second.running.get();
    return other != nullptr && other != self && other->needs_turn();
  });
}

std::vector<std::uint32_t> ProcessHost::TakeWoken() {
  // Programs that keep waking each other continue in their turns, which have a time limit.
  constexpr int kMaxRounds = 100;
  for (int round = 0; round < kMaxRounds && !are_all_settled_ && are_linked(); ++round)
    SettleOthers(nullptr);
  std::vector<std::uint32_t> woken;
  for (const auto& [number, one] : programs_) {
    if (one.running == nullptr) continue;
    // Even without a server, another program can wake it, as by releasing a lock on a file.
    if (!are_linked() && one.running->is_blocked()) one.running->SettleOutOfTurn();
    if (one.running->TakeWoken()) woken.push_back(number);
  }
  return woken;
}

void ProcessHost::Refuse(std::uint32_t number, std::int64_t until_ns) {
  Program& program = programs_[number];
  program.refused_until_ns = std::max(program.refused_until_ns, until_ns);
  if (program.running) program.running->sockets().Refuse();
}

void ProcessHost::SetClockError(std::uint32_t number, std::int64_t error_ns) {
  Program& program = programs_[number];
  program.clock_error_ns = error_ns;
  if (program.running) program.running->SetClockError(error_ns);
}

void ProcessHost::Deliver(std::uint32_t program, const ProgramInput& input) {
  if (input.terminates) LookAtPort(program);
  programs_.at(program).running->Deliver(input);
}

void ProcessHost::Freeze(std::uint32_t program) { programs_.at(program).running->Freeze(); }

ProgramStep ProcessHost::Kill(std::uint32_t number, std::int64_t now_ns) {
  SetTime(now_ns);
  LookAtPort(number);
  Program& program = programs_[number];
  const std::unique_ptr<ProcessProgram> running = std::move(program.running);
  if (running == nullptr) return {};
  ++program.restarts;
  program.connections = running->next_connection();
  return running->Summary();
}

}  // namespace quorate::sim
