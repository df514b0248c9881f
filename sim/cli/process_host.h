// sim/cli/process_host.h — runs users' programs as processes, each with a loopback port of its own.
//
// Model: only the program that the simulator asks is read, so the order of commands does not depend on when bytes arrive.
// Limits: `timeout_s` of real time for a step; open connections; unread replies; output, of which the end is kept.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "sim/client/program_host.h"
#include "sim/scenario/config.h"

namespace quorate::sim {

class ProcessHost final : public ProgramHost {
 public:
  // The references must outlive the host.
  ProcessHost(const ProgramCommands& commands, const ProgramsConfig& config);
  // Kills what still runs, and deletes the run's directory.
  ~ProcessHost() override;
  ProcessHost(const ProcessHost&) = delete;
  ProcessHost& operator=(const ProcessHost&) = delete;

  absl::StatusOr<ProgramStep> Next(std::uint32_t program) override;
  void Reply(std::uint32_t program, std::string_view bytes) override;
  void Reset(std::uint32_t program) override;

 private:
  class Program;

  absl::Status Start(std::uint32_t program, const std::string& command);

  const ProgramCommands& commands_;
  const ProgramsConfig& config_;
  const std::string directory_;
  std::map<std::uint32_t, std::unique_ptr<Program>> programs_;
};

}  // namespace quorate::sim
