#include "sim/programs/client/program_faults.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "net/api/call.h"
#include "sim/machine/adapter.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kRememberedTtls = 3;
constexpr std::size_t kMaxKeysOfScript = 16;
constexpr std::uint32_t kMaxKillsOfClient = 5;
constexpr Duration kMaxTtlOfAnyKey = Seconds(60);
constexpr Duration kMaxTtlOfUnreleasedLock = Seconds(15 * 60);
constexpr Duration kMaxTimePastTtl = Seconds(30);
constexpr Duration kMaxHold = Seconds(120);  // about what TCP can do
// A run that is paced by real time has to sit through them.
constexpr Duration kMaxPacedDelay = Seconds(2);
constexpr Duration kMaxPacedTtl = Seconds(30);

bool EndsConnection(ProgramFault::Kind kind) {
  using enum ProgramFault::Kind;
  return kind == kLostRequest || kind == kLostReply || kind == kLateRequest || kind == kRefuse ||
         kind == kIdleClose;
}

}  // namespace

const char* ScenarioKeyOf(ProgramFault::Kind kind) {
  switch (kind) {
    case ProgramFault::Kind::kPause:
      return "programs.pause";
    case ProgramFault::Kind::kLostRequest:
      return "programs.lost_request";
    case ProgramFault::Kind::kLostReply:
      return "programs.lost_reply";
    case ProgramFault::Kind::kPauseBefore:
    case ProgramFault::Kind::kHold:
      return "programs.hold";
    case ProgramFault::Kind::kLateRequest:
      return "programs.late_request";
    case ProgramFault::Kind::kKillBefore:
    case ProgramFault::Kind::kKillAfter:
      return "programs.kill";
    case ProgramFault::Kind::kRefuse:
      return "programs.refuse";
    case ProgramFault::Kind::kSilentRequest:
    case ProgramFault::Kind::kSilentReply:
      return "programs.silence";
    case ProgramFault::Kind::kIdleClose:
      return "programs.idle_close";
    case ProgramFault::Kind::kSigterm:
      return "programs.sigterm";
    case ProgramFault::Kind::kSigkill:
      return "programs.sigkill";
    case ProgramFault::Kind::kClockOffset:
      return "programs.clock_offset";
    case ProgramFault::Kind::kClockStep:
      return "programs.clock_step";
  }
  UNREACHABLE("closed list");
}

ProgramFaults::ProgramFaults(ClientContext& clients, ExpiringKeys& keys, std::uint32_t program)
    : clients_(clients),
      shared_(clients.shared),
      config_(shared_.config.programs),
      keys_(keys),
      program_(program),
      choice_(shared_.seed, "program.fault", ClientKey(program)) {}

std::optional<ProgramFault> ProgramFaults::Next(const ProgramStep& command, Exposure exposure) {
  using enum ProgramFault::Kind;
  const std::string name = absl::AsciiStrToUpper(command.arguments[0]);
  const std::uint64_t nth_of_name = commands_by_name_[name]++;
  if (const auto ttl_ns = TtlSetBy(command.arguments); ttl_ns && *ttl_ns <= kMaxTtlOfAnyKey.ns)
    NoteTtl(*ttl_ns);
  std::optional<ProgramFault> fault;
  if (const auto& script = shared_.config.script) {
    const auto strikes = [&](const ProgramFault& one) {
      return one.client == program_ && !one.is_signal() && one.kind != kClockOffset &&
             (one.command.empty() ? one.nth == commands_
                                  : one.command == name && one.nth == nth_of_name) &&
             exposure >= (one.kind == kPause ? Exposure::kPause : Exposure::kAll);
    };
    const auto found = std::ranges::find_if(script->programs.faults, strikes);
    if (found != script->programs.faults.end()) fault = *found;
  } else if (shared_.now() < shared_.config.time.horizon_ns && exposure != Exposure::kNone) {
    fault = Draw(command, exposure);
    if (fault) {
      fault->command = name;
      fault->nth = nth_of_name;
      fault->resets = EndsConnection(fault->kind) && Happens(config_.reset_parts, Bits(14));
      if (shared_.recording != nullptr) shared_.recording->programs.faults.push_back(*fault);
    }
  }
  ++commands_;
  // Idle connections are counted as they end.
  if (fault && fault->kind != kIdleClose) shared_.injected.Add(ScenarioKeyOf(fault->kind));
  if (fault && (fault->kind == kKillBefore || fault->kind == kKillAfter)) ++kills_;
  if (fault && fault->kind == kClockStep) clock_error_ns_ = fault->clock_error_ns;
  return fault;
}

std::optional<ProgramFault> ProgramFaults::NextAt(const std::string& moment, Exposure exposure) {
  using enum ProgramFault::Kind;
  const std::uint64_t nth = commands_by_name_[moment]++;
  std::optional<ProgramFault> fault;
  if (const auto& script = shared_.config.script) {
    for (const ProgramFault& one : script->programs.faults) {
      if (one.client == program_ && one.command == moment && one.nth == nth && !one.is_of_clock())
        fault = one;
    }
  } else if (shared_.now() < shared_.config.time.horizon_ns) {
    const std::uint64_t bits = Mix(choice_.At(nth), DigestOf(moment).value);
    fault = DrawOfConnection(bits);
    if (fault && fault->kind == kRefuse && moment != ProgramFault::kStart)
      fault->resets = Happens(config_.reset_parts, Mix(bits, 3));
  }
  if (!fault || exposure != Exposure::kAll ||
      (fault->kind != kRefuse && (fault->kind != kSilentRequest || moment == ProgramFault::kStart)))
    return std::nullopt;
  fault->command = moment;
  fault->nth = nth;
  if (shared_.recording != nullptr) shared_.recording->programs.faults.push_back(*fault);
  shared_.injected.Add(ScenarioKeyOf(fault->kind));
  return fault;
}

std::optional<ProgramFault> ProgramFaults::ClockOffset() {
  using enum ProgramFault::Kind;
  std::optional<ProgramFault> fault;
  if (const auto& script = shared_.config.script) {
    for (const ProgramFault& one : script->programs.faults) {
      if (one.client == program_ && one.kind == kClockOffset) fault = one;
    }
  } else {
    fault = DrawOfClock(kClockOffset,
                        Choice(shared_.seed, "program.clock", ClientKey(program_)).Bits());
    if (fault) fault->command = ProgramFault::kStart;
    if (fault && shared_.recording != nullptr) shared_.recording->programs.faults.push_back(*fault);
  }
  if (!fault) return fault;
  clock_error_ns_ = fault->clock_error_ns;
  shared_.injected.Add(ScenarioKeyOf(kClockOffset));
  return fault;
}

std::optional<ProgramFault> ProgramFaults::DrawOfClock(ProgramFault::Kind kind,
                                                       std::uint64_t bits) const {
  const bool is_step = kind == ProgramFault::Kind::kClockStep;
  if (!Happens(is_step ? config_.clock_step_parts : config_.clock_offset_parts, Mix(bits, 0)))
    return std::nullopt;
  // In a run, the clocks are all ahead, all behind, or on both sides.
  const std::int64_t bound_ms = config_.clock_skew_ns / Milliseconds(1).ns;
  const std::int64_t ahead_ms =
      bound_ms * Choice(shared_.seed, "program.clock_interval", kWholeRun).Between(0, 2) / 2;
  const std::int64_t behind_ms = bound_ms - ahead_ms;
  const bool is_ahead = behind_ms == 0 || (ahead_ms > 0 && Below(Mix(bits, 1), 2) == 0);
  std::int64_t size_ms = is_ahead ? ahead_ms : behind_ms;
  // Half of the errors are as large as the bound allows.
  if (size_ms > 0 && Below(Mix(bits, 2), 2) == 0)
    size_ms = Sample({DistKind::kLog, 1, 1, size_ms}, Mix(bits, 3));
  std::int64_t error_ns = Milliseconds(is_ahead ? size_ms : -size_ms).ns;
  // A time service also corrects a clock.
  if (error_ns == clock_error_ns_ || (clock_error_ns_ != 0 && Below(Mix(bits, 4), 4) == 0))
    error_ns = 0;
  if (error_ns == clock_error_ns_) return std::nullopt;
  return ProgramFault{.client = program_, .kind = kind, .clock_error_ns = error_ns};
}

std::optional<ProgramFault> ProgramFaults::DrawOfConnection(std::uint64_t bits) const {
  using enum ProgramFault::Kind;
  if (Happens(config_.silence_parts, Mix(bits, 0)))
    return ProgramFault{.client = program_, .kind = kSilentRequest};
  if (!Happens(config_.refuse_parts, Mix(bits, 1))) return std::nullopt;
  const std::int64_t for_ns = Sample(config_.refuse_ns, Mix(bits, 2));
  return ProgramFault{
      .client = program_, .kind = kRefuse, .for_ns = for_ns - for_ns % Milliseconds(1).ns};
}

std::optional<ProgramFault> ProgramFaults::Draw(const ProgramStep& command,
                                                Exposure exposure) const {
  using enum ProgramFault::Kind;
  const auto fault = [this](ProgramFault::Kind kind, std::int64_t for_ns) {
    if (for_ns > 0) for_ns += Milliseconds(1).ns - for_ns % Milliseconds(1).ns;
    return ProgramFault{.client = program_, .kind = kind, .for_ns = for_ns};
  };
  if (Happens(config_.pause_parts, Bits(0))) return fault(kPause, DrawDelay(command));
  if (exposure != Exposure::kAll) return std::nullopt;
  if (Happens(config_.lost_reply_parts, Bits(3))) return fault(kLostReply, 0);
  if (Happens(config_.lost_request_parts, Bits(4))) return fault(kLostRequest, 0);
  const bool is_heads = Below(Bits(5), 2) == 0;
  if (Happens(config_.hold_parts, Bits(6))) {
    const bool outlasts_timeout =
        command.timeout_ns > 0 && command.timeout_ns < kMaxHold.ns / 2 && Below(Bits(7), 2) == 0;
    // By so little, too, that the reply comes while the program waits for its next one.
    if (outlasts_timeout)
      return fault(kHold, command.timeout_ns +
                              static_cast<std::int64_t>(
                                  Below(Bits(8), static_cast<std::uint64_t>(command.timeout_ns))));
    const std::int64_t delay_ns = DrawDelay(command);
    return fault(is_heads || delay_ns > kMaxHold.ns ? kPauseBefore : kHold, delay_ns);
  }
  // Half of them arrive among the program's next few commands.
  if (Happens(config_.late_request_parts, Bits(9))) {
    const auto soon_ns = static_cast<std::uint64_t>(8 * config_.think_ns + Milliseconds(50).ns);
    return fault(kLateRequest, is_heads ? 1 + static_cast<std::int64_t>(Below(Bits(8), soon_ns))
                                        : std::min(DrawDelay(command), kMaxHold.ns));
  }
  if (kills_ < kMaxKillsOfClient && Happens(config_.kill_parts, Bits(10)))
    return fault(is_heads ? kKillBefore : kKillAfter, Sample(config_.restart_ns, Bits(11)));
  std::optional<ProgramFault> other = DrawOfConnection(Bits(13));
  if (other && other->kind == kSilentRequest && is_heads) other->kind = kSilentReply;
  if (!other && Happens(config_.idle_close_parts, Bits(15))) return fault(kIdleClose, 0);
  return other ? other : DrawOfClock(kClockStep, Bits(16));
}

std::int64_t ProgramFaults::DrawDelay(const ProgramStep& command) const {
  const bool is_paced = command.clock == ProgramClock::kPaced;
  if (!ttls_ns_.empty() && Below(Bits(1), 2) == 0) {
    const std::int64_t ttl_ns = ttls_ns_[Below(Bits(12), ttls_ns_.size())];
    if (!is_paced || ttl_ns <= kMaxPacedTtl.ns)
      return ttl_ns + std::min(ttl_ns / 2, kMaxTimePastTtl.ns) + 10 * config_.think_ns;
  }
  const std::int64_t delay_ns = Sample(config_.pause_ns, Bits(2));
  return is_paced ? std::min(delay_ns, kMaxPacedDelay.ns) : delay_ns;
}

void ProgramFaults::NoteTtl(std::int64_t ttl_ns) {
  if (ttl_ns <= 0 || ttl_ns > config_.max_ttl_ns) return;
  // What remains of a known one adds nothing.
  const auto is_alike = [ttl_ns](std::int64_t known) {
    return ttl_ns <= known && 2 * ttl_ns > known;
  };
  if (std::ranges::any_of(ttls_ns_, is_alike)) return;
  if (ttls_ns_.size() == kRememberedTtls) ttls_ns_.pop_front();
  ttls_ns_.push_back(ttl_ns);
}

void ProgramFaults::OnWritten(const Arguments& command, GroupId group, NodeId node) {
  Machine& machine = *clients_.machines[shared_.EndpointOf(node)];
  if (shared_.config.script || !MeetsFaults(program_, config_.clients) || !machine.serving())
    return;
  const bool is_script = Is(std::string_view(command[0]).substr(0, 4), "EVAL");
  const bool is_conditional =
      is_script || Is(command[0], "SETNX") ||
      std::ranges::any_of(command, [](auto& word) { return Is(word, "NX"); });
  const std::size_t first = is_script ? 3 : 1;
  const std::size_t end = std::min(command.size(), first + (is_script ? kMaxKeysOfScript : 1));
  for (std::size_t i = first; i < end; ++i) {
    const std::string& key = command[i];
    const std::int64_t ttl_ns = machine.adapter().TtlOf(group, key, machine.now()).ns;
    const auto known = keys_.expire_at_ns.find(key);
    const bool is_known = known != keys_.expire_at_ns.end();
    if (ttl_ns == 0 && is_known && known->second > shared_.now()) keys_.released.insert(key);
    // EXPIRE after SETNX finds the key here.
    if (ttl_ns > 0 ? is_conditional || is_known : Is(command[0], "SETNX"))
      keys_.expire_at_ns[key] = shared_.now() + ttl_ns;
    if (ttl_ns <= kMaxTtlOfAnyKey.ns || keys_.released.contains(key) ||
        ((is_conditional || is_known) && ttl_ns <= kMaxTtlOfUnreleasedLock.ns))
      NoteTtl(ttl_ns);
  }
  // A script can also name its keys itself.
  if (is_script && ttls_ns_.empty()) {
    const std::int64_t ttl_ns = machine.adapter().TtlOf(group, std::nullopt, machine.now()).ns;
    if (ttl_ns <= kMaxTtlOfUnreleasedLock.ns) NoteTtl(ttl_ns);
  }
}

}  // namespace quorate::sim
