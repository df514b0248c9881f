// sim/programs/host/process_host.h — runs users' programs as processes, each with loopback ports and a clock of its own.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "sim/programs/client/program_host.h"
#include "sim/programs/host/process_clock.h"
#include "sim/programs/host/process_port.h"
#include "sim/programs/host/process_program.h"
#include "sim/scenario/config.h"

namespace quorate::sim {

class ProcessHost final : public ProgramHost, private ProcessPeers {
 public:
  // The references must outlive the host.
  ProcessHost(const ProgramCommands& commands, const RunConfig& config);
  // Kills what still runs, and deletes the run's directory.
  ~ProcessHost() override;
  ProcessHost(const ProcessHost&) = delete;
  ProcessHost& operator=(const ProcessHost&) = delete;

  void BeginTurn(std::uint32_t program, std::int64_t now_ns) override;
  void Deliver(std::uint32_t program, const ProgramInput& input) override;
  absl::StatusOr<ProgramAction> Next(std::uint32_t program) override;
  void Freeze(std::uint32_t program) override;
  ProgramStep Kill(std::uint32_t program, std::int64_t now_ns) override;
  void Refuse(std::uint32_t program, std::int64_t until_ns) override;
  void SetClockError(std::uint32_t program, std::int64_t error_ns) override;
  std::optional<ProgramStep> Diagnose(std::uint32_t program) override;
  void SuspectHang(std::uint32_t program) override;
  std::vector<std::uint32_t> TakeWoken() override;

 private:
  struct Program {
    std::unique_ptr<ProcessProgram> running;
    std::uint32_t restarts = 0;
    std::uint32_t connections = 0;  // before the last restart
    std::int64_t refused_until_ns = 0;
    std::int64_t clock_error_ns = 0;
    std::int64_t started_ns = 0;
    bool has_listened = false;  // on its port, at any look so far
  };

  bool are_linked() const override;
  bool SettleOthers(const ProcessProgram* self) override;
  bool DoOthersNeedTurns(const ProcessProgram* self) const override;

  void SetTime(std::int64_t now_ns);
  std::string CommandOf(ProgramRole role) const;
  // The probe without --ready.
  ProgramAction AwaitPorts();
  // Whether a service listens on its port now.
  bool LookAtPort(std::uint32_t program);
  // Of a service that does not; empty: it listens on no other port either.
  std::string DescribeOtherPorts(std::uint32_t service) const;
  std::optional<ProgramStep> NameBlockedClient(std::uint32_t failed) const;
  absl::Status AddServices(std::uint32_t number, SupervisedProcess::Environment& environment);
  absl::Status Start(std::uint32_t number, const std::string& command);

  const ProgramCommands& commands_;
  const ProgramsConfig& config_;
  const RunClock run_clock_{config_.epoch_ms};
  const std::string directory_;
  const std::int64_t horizon_ns_;
  std::vector<ProcessPort> ports_;
  std::map<std::uint32_t, Program> programs_;
  std::int64_t now_ns_ = 0;
  bool are_all_settled_ = false;
};

}  // namespace quorate::sim
