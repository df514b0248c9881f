#include "sim/programs/client/programs.h"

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
      if (step.kind == ProgramStep::Kind::kDiagnosis) {
        diagnosis_ = step;
      } else if (step.kind != ProgramStep::Kind::kEtcdCall) {
        programs_[step.program].steps.push_back(&step);
      }
    }
  }

  void BeginTurn(std::uint32_t /*program*/, std::int64_t now_ns) override { now_ns_ = now_ns; }
  void Deliver(std::uint32_t program, const ProgramInput& /*input*/) override {
    ++programs_[program].inputs;
  }
  void Freeze(std::uint32_t /*program*/) override {}
  void Refuse(std::uint32_t /*program*/, std::int64_t /*until_ns*/) override {}
  void SetClockError(std::uint32_t /*program*/, std::int64_t /*error_ns*/) override {}
  std::optional<ProgramStep> Diagnose(std::uint32_t /*program*/) override { return diagnosis_; }
  void SuspectHang(std::uint32_t /*program*/) override {}
  std::vector<std::uint32_t> TakeWoken() override { return {}; }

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

  ProgramStep Kill(std::uint32_t program, std::int64_t /*now_ns*/) override {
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
  std::optional<ProgramStep> diagnosis_;
  std::int64_t now_ns_ = 0;
};

}  // namespace

Programs::Programs(ClientContext& clients, ProgramHost* host)
    : shared_(clients.shared),
      clients_(shared_.config.programs.clients),
      recorded_(std::make_unique<RecordedPrograms>(shared_.config)),
      context_{clients, host != nullptr ? *host : *recorded_, host == nullptr} {
  for (std::uint32_t number = 0; number < CountPrograms(clients_, shared_.config.programs.services);
       ++number)
    programs_.emplace_back(context_, number);
}

void Programs::Start() {
  if (const auto& script = shared_.config.script; script && context_.is_replay) {
    context_.is_before_version_4 = script->programs.version < 4;
    if (shared_.recording != nullptr)
      shared_.recording->programs.version = script->programs.version;
  }
  SimNet& net = context_.clients.wire.net();
  for (Endpoint node = 0; node < static_cast<Endpoint>(shared_.nodes); ++node) {
    for (const std::uint32_t program : {clients_, clients_ + 1}) {
      net.Heal(node, shared_.EndpointOfClient(program));
      net.Heal(shared_.EndpointOfClient(program), node);
    }
  }
  setup().StartAt(shared_.config.time.warm_up_ns);
}

void Programs::StartCheck() {
  const ProgramsConfig& config = shared_.config.programs;
  stage_ = config.services > 0 ? Stage::kRecovery : Stage::kCheck;
  if (config.services == 0) return check().StartAt(shared_.now());
  probe().StartAt(std::max(shared_.now(), context_.faults_end_ns) + config.recovery_ns);
}

bool Programs::has_servers() const {
  return stage_ != Stage::kEnded &&
         (shared_.config.programs.services > 0 || programs_[clients_].is_running());
}

std::int64_t Programs::EndOfRecovery() const {
  constexpr Duration kMaxTimeToNoticeSilence = Seconds(180);
  if (std::ranges::any_of(programs_, &ProgramClient::is_terminating))
    return shared_.now() + Seconds(1).ns;
  for (const ProgramState* const program : context_.programs) {
    for (const auto& [number, silent] : program->silent) {
      if (shared_.now() < clients_ended_ns_ + std::min(silent.limit_ns, kMaxTimeToNoticeSilence.ns))
        return shared_.now() + Seconds(1).ns;
    }
  }
  return context_.faults_end_ns + shared_.config.programs.recovery_ns;
}

bool Programs::OnEvent(const Event& event) {
  ProgramClient& program = programs_[event.node];
  if (stage_ == Stage::kWarmUp) {
    if (!context_.clients.AreNamespacesReady() && shared_.now() < shared_.config.time.horizon_ns) {
      program.StartAt(shared_.now() + Milliseconds(50).ns);
      return true;
    }
    stage_ = Stage::kSetup;
  }
  const auto is_timer = [&event](ProgramTimer timer) {
    return event.kind == EventKind::kClientTurn && static_cast<ProgramTimer>(event.a) == timer;
  };
  // A fault can end later than was known at the healing.
  if (stage_ == Stage::kRecovery && &program == &probe() && is_timer(ProgramTimer::kStart) &&
      shared_.now() < EndOfRecovery()) {
    program.StartAt(EndOfRecovery());
    return true;
  }
  const bool has_acted =
      is_timer(ProgramTimer::kSignal) ? signals_.OnTimer(event) : program.OnEvent(event);
  WakeOthers();
  return has_acted;
}

void Programs::WakeOthers() {
  if (!std::exchange(context_.has_host_acted, false) || !context_.error.ok()) return;
  for (const std::uint32_t number : context_.host.TakeWoken()) programs_[number].Wake();
  if (std::ranges::any_of(programs_, &ProgramClient::may_act)) return;
  // The others may be waiting for the one that blocked first.
  const auto first = std::ranges::min_element(programs_, {}, &ProgramClient::blocked_since_ns);
  if (first->blocked_since_ns() == INT64_MAX) return;
  context_.host.SuspectHang(static_cast<std::uint32_t>(first - programs_.begin()));
  first->Wake();
}

bool Programs::AfterEvent() {
  for (ProgramClient& program : programs_) program.NoticeResets();
  if (const auto fault = std::exchange(context_.last_fault, {})) signals_.OnFault(*fault);
  const bool were_clients_running = context_.are_clients_running;
  AdvanceStage();
  context_.are_clients_running = stage_ == Stage::kClients;
  WakeOthers();
  return were_clients_running && !context_.are_clients_running;
}

void Programs::AdvanceStage() {
  const ProgramsConfig& config = shared_.config.programs;
  const std::int64_t now = shared_.now();
  const auto start = [&](std::uint32_t first, std::uint32_t count) {
    for (std::uint32_t i = 0; i < count; ++i)
      programs_[first + i].StartAt(now + config.think_ns * i / count);
  };
  if (stage_ == Stage::kSetup && setup().has_ended()) {
    stage_ = Stage::kStartUp;
    start(FirstService(clients_), config.services);
    if (config.services > 0) probe().StartAt(now + config.think_ns + 1);
  }
  if (stage_ == Stage::kStartUp && (config.services == 0 || probe().has_ended())) {
    stage_ = Stage::kClients;
    start(0, clients_);
    signals_.Start();
  }
  if (stage_ == Stage::kClients && std::all_of(programs_.begin(), programs_.begin() + clients_,
                                               std::mem_fn(&ProgramClient::has_ended))) {
    stage_ = Stage::kHealing;
    clients_ended_ns_ = now;
    shared_.client_statistics.EndAt(now);
  }
  if (stage_ == Stage::kRecovery && probe().has_ended()) {
    stage_ = Stage::kCheck;
    check().StartAt(now);
  }
  if (stage_ == Stage::kCheck && check().has_ended() && !shared_.verdicts.found())
    stage_ = Stage::kShutdown;
  if (stage_ != Stage::kShutdown) return;
  // One after the other, and last what the setup has left, which the services may need.
  const auto last =
      std::find_if(programs_.rbegin(), programs_.rend(), std::mem_fn(&ProgramClient::is_running));
  if (last != programs_.rend()) return last->Terminate();
  stage_ = Stage::kEnded;
}

void Programs::Finish(std::vector<std::string>& warnings) {
  for (ProgramClient& program : programs_) program.RecordIfRunning();
  warnings.insert(warnings.end(), context_.warnings.begin(), context_.warnings.end());
  const auto slept = std::ranges::find_if(programs_, &ProgramClient::has_really_slept);
  if (slept == programs_.end() || !context_.error.ok()) return;
  const auto number = static_cast<std::uint32_t>(slept - programs_.begin());
  warnings.push_back(
      Cat(number < clients_ ? "a client" : NameOfProgram(number, clients_),
          " slept on the real clock while simulated time stood still, so no TTL or timeout ran "
          "out meanwhile; for Go and static programs, use --real-time"));
}

}  // namespace quorate::sim
