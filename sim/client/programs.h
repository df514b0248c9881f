// sim/client/programs.h — users' programs through a run: the setup, then the clients under faults, then the check.
//
// Model: the setup starts once the warm-up is over and the namespaces exist, and faults wait for its end. The chaos
//   phase lasts until all clients have exited; after `time.horizon` no new random fault begins. The check is the serve phase.
#pragma once
#include <cstdint>
#include <deque>
#include <memory>

#include "sim/client/program_client.h"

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
  // After every event.
  void NoticeResets();
  // true once, when the last client has exited.
  bool TakeClientsEnded();

  bool have_clients_started() const { return setup().has_exited(); }
  std::int64_t clients_ended_ns() const { return clients_ended_ns_; }
  bool has_ended() const { return programs_.back().has_exited(); }
  // Not OK: a program has exceeded a limit, could not start, or differs from its recording.
  const absl::Status& error() const { return context_.error; }

 private:
  const ProgramClient& setup() const { return programs_[clients_]; }
  bool IsClusterReady() const;

  Shared& shared_;
  const std::uint32_t clients_;
  std::unique_ptr<ProgramHost> recorded_;
  ProgramContext context_;
  std::deque<ProgramClient> programs_;
  bool has_setup_started_ = false;
  std::uint32_t running_clients_;
  bool have_clients_just_ended_ = false;
  std::int64_t clients_ended_ns_ = INT64_MAX;
};

}  // namespace quorate::sim
