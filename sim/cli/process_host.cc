#include "sim/cli/process_host.h"

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <utility>

#include "sim/cli/process_program.h"
#include "sim/scenario/text.h"

namespace quorate::sim {

ProcessHost::ProcessHost(const ProgramCommands& commands, const ProgramsConfig& config)
    : commands_(commands), config_(config), directory_(Cat(commands.directory, "/", getpid())) {
  std::error_code error;
  std::filesystem::remove_all(directory_, error);
  std::filesystem::create_directory(directory_, error);
}

ProcessHost::~ProcessHost() {
  programs_.clear();
  std::error_code error;
  std::filesystem::remove_all(directory_, error);
}

absl::Status ProcessHost::Start(std::uint32_t number, const std::string& command) {
  Program& program = programs_[number];
  absl::StatusOr<ProcessSockets> sockets = ProcessSockets::Open(program.connections);
  if (!sockets.ok()) return sockets.status();
  const auto [redis_port, etcd_port] = sockets->ports();
  SupervisedProcess::Environment environment = {
      {"QUORATE_URL", Cat("redis://127.0.0.1:", redis_port)},
      {"QUORATE_ETCD", Cat("http://127.0.0.1:", etcd_port)},
      {"QUORATE_CLIENT", Cat(number)},
      {"QUORATE_CLIENTS", Cat(config_.clients)},
      {"QUORATE_RESTARTS", Cat(program.restarts)},
      {"QUORATE_SEED", Cat(config_.seed)},
      {"QUORATE_DIR", directory_}};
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
    clock->AddTo(environment);
  }
  auto process = SupervisedProcess::Start(command, environment);
  if (!process.ok()) return process.status();
  program.running = std::make_unique<ProcessProgram>(commands_, *std::move(sockets),
                                                     std::move(clock), *std::move(process));
  program.running->BeginTurn(now_ns_);
  return absl::OkStatus();
}

void ProcessHost::BeginTurn(std::uint32_t program, std::int64_t now_ns) {
  now_ns_ = now_ns;
  for (const auto& [number, one] : programs_) {
    if (one.running && one.running->has_exited()) one.running->FollowClock(now_ns);
    if (one.running && number == program) one.running->BeginTurn(now_ns);
  }
}

absl::StatusOr<ProgramAction> ProcessHost::Next(std::uint32_t program) {
  const std::string& command = program < config_.clients    ? commands_.client
                               : program == config_.clients ? commands_.setup
                                                            : commands_.check;
  if (command.empty()) return ProgramStep();
  if (programs_[program].running == nullptr) {
    if (const absl::Status started = Start(program, command); !started.ok())
      return absl::NotFoundError(Cat("cannot start: ", std::string(started.message())));
  }
  return programs_[program].running->Next();
}

void ProcessHost::Deliver(std::uint32_t program, const ProgramInput& input) {
  programs_.at(program).running->Deliver(input);
}

void ProcessHost::Freeze(std::uint32_t program) { programs_.at(program).running->Freeze(); }

ProgramStep ProcessHost::Kill(std::uint32_t number) {
  Program& program = programs_[number];
  const std::unique_ptr<ProcessProgram> running = std::move(program.running);
  if (running == nullptr) return {};
  ++program.restarts;
  program.connections = running->next_connection();
  return running->Summary();
}

}  // namespace quorate::sim
