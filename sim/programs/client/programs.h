// sim/programs/client/programs.h — users' programs through a run: the setup, then the clients under faults, then the check.
//
// Model: the setup starts once the warm-up is over and the namespaces exist, and faults wait for its end. The chaos
//   phase lasts until all clients have exited and their commands have arrived; after `time.horizon` no new random fault begins. The check is the serve phase.
//   Services start after the setup, may be restarted while the clients run, and get SIGTERM after the check.
//   The clients and the check each wait for the probe. When no program can act any more, one that should exit has failed.
#pragma once
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "sim/programs/client/program_client.h"
#include "sim/programs/client/service_signals.h"

namespace quorate::sim {

class Programs {
 public:
  // `host` nullptr: the programs repeat the steps of the run's script.
  Programs(ClientContext& clients, ProgramHost* host);

  void Start();
  void StartCheck();
  bool Owns(std::size_t client) const { return client < programs_.size(); }
  // false: the event was overtaken.
  bool OnEvent(const Event& event);
  // After every event that has had an effect. Returns true once, when the last client has ended.
  bool AfterEvent();
  // After the run: kills and records what still runs, and adds what the verdict has to say about the programs.
  void Finish(std::vector<std::string>& warnings);

  bool have_clients_started() const { return stage_ >= Stage::kClients; }
  std::int64_t clients_ended_ns() const { return clients_ended_ns_; }
  bool has_ended() const { return stage_ == Stage::kEnded; }
  // Programs may still write, although the clients have ended.
  bool has_servers() const;
  // Not OK: a program has exceeded a limit, could not start, or differs from its recording.
  const absl::Status& error() const { return context_.error; }

 private:
  enum class Stage : std::uint8_t {
    kWarmUp,
    kSetup,
    kStartUp,
    kClients,
    kHealing,
    kRecovery,
    kCheck,
    kShutdown,
    kEnded
  };

  ProgramClient& setup() { return programs_[clients_]; }
  ProgramClient& check() { return programs_[clients_ + 1]; }
  ProgramClient& probe() { return programs_[clients_ + 2]; }
  // As far as is known now.
  std::int64_t EndOfRecovery() const;
  void AdvanceStage();
  void WakeOthers();

  Shared& shared_;
  const std::uint32_t clients_;
  std::unique_ptr<ProgramHost> recorded_;
  ProgramContext context_;
  std::deque<ProgramClient> programs_;
  ServiceSignals signals_{context_, programs_};
  Stage stage_ = Stage::kWarmUp;
  std::int64_t clients_ended_ns_ = INT64_MAX;
};

}  // namespace quorate::sim
