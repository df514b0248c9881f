#include "sim/programs/client/service_signals.h"

#include <algorithm>

namespace quorate::sim {
namespace {

constexpr std::uint32_t kMaxSignalsInFaults = 3;
// No timer of a program is due at this part of a microsecond, so a replay has them in the same order.
constexpr std::int64_t kSignalOffsetNs = 500;

}  // namespace

ServiceSignals::ServiceSignals(ProgramContext& context, std::deque<ProgramClient>& programs)
    : context_(context),
      shared_(context.clients.shared),
      config_(shared_.config.programs),
      programs_(programs),
      first_service_(FirstService(config_.clients)),
      turns_(shared_.seed, "service.signal", 0),
      in_faults_(shared_.seed, "service.signal_in_fault", 0) {}

void ServiceSignals::Start() {
  if (const auto& script = shared_.config.script) {
    const std::vector<ProgramFault>& faults = script->programs.faults;
    for (std::uint32_t i = 0; i < faults.size(); ++i) {
      if (!faults[i].is_signal() || faults[i].client < first_service_) continue;
      context_.programs.at(faults[i].client)
          ->SetTimer(ProgramTimer::kSignal, std::max(faults[i].at_ns, shared_.now()), 0, i);
    }
  } else if (config_.services > 0 && config_.sigterm_parts + config_.sigkill_parts > 0) {
    next_turn_ = turns_.Below(config_.services);
    ScheduleNextTurn();
  }
}

void ServiceSignals::ScheduleNextTurn() {
  const auto service = first_service_ + static_cast<std::uint32_t>(next_turn_++ % config_.services);
  Schedule(service, turns_.From(config_.signal_gap_ns), Moment::kInTurn);
}

void ServiceSignals::OnFault(const ProgramFault& fault) {
  if (shared_.config.script || fault.client < first_service_ ||
      moments_in_faults_ == kMaxSignalsInFaults || !in_faults_.Chance(config_.sigterm_parts / 2))
    return;
  ++moments_in_faults_;
  Schedule(fault.client, in_faults_.Between(0, fault.for_ns), Moment::kInFault);
}

void ServiceSignals::Schedule(std::uint32_t service, std::int64_t delay_ns, Moment moment) {
  constexpr std::int64_t kGrainNs = Milliseconds(1).ns;
  const std::int64_t at = ((shared_.now() + delay_ns) / kGrainNs + 1) * kGrainNs + kSignalOffsetNs;
  if (at >= shared_.config.time.horizon_ns) return;
  context_.programs[service]->SetTimer(ProgramTimer::kSignal, at, 0,
                                       static_cast<std::uint32_t>(moment));
}

bool ServiceSignals::OnTimer(const Event& event) {
  if (!context_.are_clients_running) return false;
  if (const auto& script = shared_.config.script) return Send(script->programs.faults[event.life]);
  const auto moment = static_cast<Moment>(event.life);
  if (moment == Moment::kInTurn) ScheduleNextTurn();
  const std::optional<ProgramFault> signal = Draw(event.node, moment);
  if (!signal) return false;
  // Before the faults that the service meets as it shuts down.
  if (shared_.recording != nullptr) shared_.recording->programs.faults.push_back(*signal);
  return Send(*signal);
}

std::optional<ProgramFault> ServiceSignals::Draw(std::uint32_t service, Moment moment) {
  const bool is_in_turn = moment == Moment::kInTurn;
  const std::uint64_t bits = (is_in_turn ? turns_ : in_faults_).Bits();
  const bool kills = is_in_turn && Happens(config_.sigkill_parts, Mix(bits, 0));
  const bool are_all_up = std::all_of(
      programs_.begin() + first_service_, programs_.end(),
      [](const ProgramClient& one) { return one.is_running() && !one.is_terminating(); });
  const bool terminates =
      are_all_up && (!is_in_turn || Happens(config_.sigterm_parts, Mix(bits, 1)));
  if (!programs_[service].is_running() || (!kills && !terminates)) return std::nullopt;
  const std::int64_t down_ns = Sample(config_.restart_ns, Mix(bits, 2));
  return ProgramFault{.client = service,
                      .kind = kills ? ProgramFault::Kind::kSigkill : ProgramFault::Kind::kSigterm,
                      .for_ns = down_ns - down_ns % Milliseconds(1).ns,
                      .command = ProgramFault::kTime,
                      .at_ns = shared_.now()};
}

bool ServiceSignals::Send(const ProgramFault& signal) {
  if (!programs_[signal.client].Signal(signal)) return false;
  shared_.injected.Add(ScenarioKeyOf(signal.kind));
  return true;
}

}  // namespace quorate::sim
