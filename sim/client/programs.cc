#include "sim/client/programs.h"

#include <algorithm>
#include <functional>
#include <map>
#include <utility>

#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// Repeats what the programs did. Their connections compare the replies.
class RecordedPrograms final : public ProgramHost {
 public:
  explicit RecordedPrograms(const RunConfig& config) {
    if (!config.script) return;
    for (const ProgramStep& step : config.script->programs.steps) {
      if (step.kind != ProgramStep::Kind::kEtcdCall) programs_[step.program].steps.push_back(&step);
    }
  }

  void BeginTurn(std::uint32_t /*program*/, std::int64_t now_ns) override { now_ns_ = now_ns; }
  void Deliver(std::uint32_t program, const ProgramInput& /*input*/) override {
    ++programs_[program].inputs;
  }
  void Freeze(std::uint32_t /*program*/) override {}

  absl::StatusOr<ProgramAction> Next(std::uint32_t number) override {
    // A step that is overdue by this much will not come.
    constexpr Duration kPatience = Seconds(600);
    Program& program = programs_[number];
    const ProgramStep* const step = program.steps.empty() ? nullptr : program.steps.front();
    const bool is_action = step != nullptr && !IsEnd(*step) && step->after <= program.inputs;
    if (is_action && step->at_ns > now_ns_) return ProgramWait{step->at_ns};
    if (is_action) {
      program.steps.pop_front();
      program.last_step_ns = now_ns_;
      return *step;
    }
    const std::int64_t until =
        std::max(program.last_step_ns, step == nullptr ? 0 : step->at_ns) + kPatience.ns;
    if (now_ns_ < until) return ProgramWait{until};
    return absl::FailedPreconditionError(
        "has no further recorded step; run the programs again with quorate-sim test");
  }

  ProgramStep Kill(std::uint32_t program) override {
    std::deque<const ProgramStep*>& steps = programs_[program].steps;
    if (steps.empty() || !IsEnd(*steps.front())) return {};
    const ProgramStep* const step = steps.front();
    steps.pop_front();
    return *step;
  }

 private:
  struct Program {
    std::deque<const ProgramStep*> steps;
    std::uint64_t inputs = 0;
    std::int64_t last_step_ns = 0;
  };

  static bool IsEnd(const ProgramStep& step) {
    return step.kind == ProgramStep::Kind::kKill || step.kind == ProgramStep::Kind::kRunning;
  }

  std::map<std::uint32_t, Program> programs_;
  std::int64_t now_ns_ = 0;
};

}  // namespace

Programs::Programs(ClientContext& clients, ProgramHost* host)
    : shared_(clients.shared),
      clients_(shared_.config.programs.clients),
      recorded_(std::make_unique<RecordedPrograms>(shared_.config)),
      context_{clients, host != nullptr ? *host : *recorded_, host == nullptr} {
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
  return program.OnEvent(event);
}

bool Programs::AfterEvent() {
  for (ProgramClient& program : programs_) program.NoticeResets();
  if (!have_clients_started_ && programs_[clients_].has_ended()) {
    have_clients_started_ = true;
    for (std::uint32_t client = 0; client < clients_; ++client)
      programs_[client].StartAt(shared_.now() +
                                shared_.config.programs.think_ns * client / clients_);
  }
  if (clients_ended_ns_ != INT64_MAX ||
      !std::all_of(programs_.begin(), programs_.begin() + clients_,
                   std::mem_fn(&ProgramClient::has_ended)))
    return false;
  clients_ended_ns_ = shared_.now();
  shared_.client_statistics.EndAt(shared_.now());
  return true;
}

void Programs::Finish(std::vector<std::string>& warnings) {
  for (ProgramClient& program : programs_) program.RecordIfRunning();
  const auto slept = std::ranges::find_if(programs_, &ProgramClient::has_really_slept);
  if (slept == programs_.end() || !context_.error.ok()) return;
  const auto number = static_cast<std::uint32_t>(slept - programs_.begin());
  warnings.push_back(
      Cat(number < clients_ ? "a client" : NameOfProgram(number, clients_),
          " slept on the real clock while simulated time stood still, so no TTL or timeout ran "
          "out meanwhile; for Go and static programs, use --real-time"));
}

}  // namespace quorate::sim
