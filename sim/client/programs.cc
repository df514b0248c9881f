#include "sim/client/programs.h"

#include <algorithm>
#include <map>
#include <utility>

namespace quorate::sim {
namespace {

// Repeats what the programs did. ProgramClient compares the replies.
class RecordedPrograms final : public ProgramHost {
 public:
  explicit RecordedPrograms(const RunConfig& config) {
    if (!config.script) return;
    for (const ProgramStep& step : config.script->programs.steps)
      steps_[step.program].push_back(&step);
  }

  absl::StatusOr<ProgramStep> Next(std::uint32_t program) override {
    std::deque<const ProgramStep*>& steps = steps_[program];
    if (steps.empty())
      return absl::FailedPreconditionError(
          "has no further recorded step; run the programs again with quorate-sim test");
    const ProgramStep* const step = steps.front();
    steps.pop_front();
    return *step;
  }
  void Reply(std::uint32_t /*program*/, std::string_view /*bytes*/) override {}
  void Reset(std::uint32_t /*program*/) override {}

 private:
  std::map<std::uint32_t, std::deque<const ProgramStep*>> steps_;
};

}  // namespace

Programs::Programs(ClientContext& clients, ProgramHost* host)
    : shared_(clients.shared),
      clients_(shared_.config.programs.clients),
      recorded_(std::make_unique<RecordedPrograms>(shared_.config)),
      context_{clients, host != nullptr ? *host : *recorded_},
      running_clients_(clients_) {
  for (std::uint32_t number = 0; number < clients_ + 2; ++number)
    programs_.emplace_back(context_, number);
}

void Programs::Start() {
  SimNet& net = context_.clients.wire.net();
  for (Endpoint node = 0; node < shared_.nodes; ++node) {
    for (const std::uint32_t program : {clients_, clients_ + 1}) {
      net.Heal(node, shared_.EndpointOfClient(program));
      net.Heal(shared_.EndpointOfClient(program), node);
    }
  }
  programs_[clients_].StartAt(shared_.config.time.warm_up_ns);
}

void Programs::StartCheck() { programs_.back().StartAt(shared_.now()); }

bool Programs::IsClusterReady() const {
  const Directory& directory = context_.clients.directory;
  if (directory.FirstUnknown()) return false;
  for (std::size_t i = 0; i < shared_.config.namespaces.size(); ++i) {
    const GroupId group = directory.GroupOf(i).value();
    const auto leads = [&](const auto& machine) { return machine->Leads(group); };
    if (std::ranges::none_of(context_.clients.machines, leads)) return false;
  }
  return true;
}

bool Programs::OnEvent(const Event& event) {
  ProgramClient& program = programs_[event.node];
  if (!has_setup_started_) {
    has_setup_started_ = IsClusterReady() || shared_.now() >= shared_.config.time.horizon_ns;
    if (!has_setup_started_) {
      program.StartAt(shared_.now() + Milliseconds(50).ns);
      return true;
    }
  }
  const bool had_exited = program.has_exited();
  const bool has_acted = program.OnEvent(event);
  if (had_exited || !program.has_exited()) return has_acted;
  for (std::uint32_t client = 0; event.node == clients_ && client < clients_; ++client)
    programs_[client].StartAt(shared_.now() + shared_.config.programs.think_ns * client / clients_);
  if (event.node < clients_ && --running_clients_ == 0) {
    have_clients_just_ended_ = true;
    clients_ended_ns_ = shared_.now();
    shared_.client_statistics.EndAt(shared_.now());
  }
  return has_acted;
}

void Programs::NoticeResets() {
  for (ProgramClient& program : programs_) program.NoticeReset();
}

bool Programs::TakeClientsEnded() { return std::exchange(have_clients_just_ended_, false); }

}  // namespace quorate::sim
