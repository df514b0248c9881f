#include "sim/programs/host/process_program.h"

#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <thread>
#include <utility>

#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kKeptOutputBytes = 4'000;
constexpr std::chrono::microseconds kFirstPollInterval{60};
constexpr std::chrono::milliseconds kMaxPollInterval{5};
// For further commands of a program whose threads the library does not control.
constexpr std::chrono::milliseconds kMaxSettlingOnRealClock{20};
constexpr std::chrono::milliseconds kPaceTick{2};
constexpr std::chrono::milliseconds kMaxPaceLag{20};
// Without a step, a program may use this many times --program-timeout for its own timers.
constexpr int kTimeoutsForTimers = 6;

}  // namespace

ProcessProgram::ProcessProgram(const ProgramCommands& commands, ProcessPeers& peers,
                               ProgramRole role, ProcessSockets sockets,
                               std::unique_ptr<ProcessClock> clock,
                               std::unique_ptr<SupervisedProcess> process)
    : commands_(commands),
      peers_(peers),
      role_(role),
      sockets_(std::move(sockets)),
      first_connection_(sockets_.next_connection()),
      clock_(std::move(clock)),
      process_(std::move(process)),
      tree_(process_->supervisor(), ProcessClock::kMapping),
      has_real_clock_(clock_ == nullptr) {}

ProgramClock ProcessProgram::clock() const {
  if (pace_) return ProgramClock::kPaced;
  return has_real_clock_ ? ProgramClock::kReal : ProgramClock::kSimulated;
}

void ProcessProgram::BeginTurn(std::int64_t now_ns) {
  now_ns_ = now_ns;
  is_settled_ = false;
  if ((commands_.is_paced || never_settles_) && !pace_) StartPacing();
  if (pace_) {
    const Clock::time_point before = Clock::now();
    const Clock::time_point due =
        pace_->real + std::chrono::nanoseconds(now_ns - pace_->simulated_ns);
    std::this_thread::sleep_until(due);
    // Catching up would run the cluster's clocks faster than the program's.
    if (before > due + kMaxPaceLag) pace_->real += before - due - kMaxPaceLag;
    if (!is_stopped_ && !sockets_.is_busy()) time_without_step_ += kPaceTick;
  }
  if (clock_) clock_->SetTime(now_ns);
}

void ProcessProgram::Freeze() {
  if ((pace_ || peers_.are_linked()) && !std::exchange(is_stopped_, true)) tree_.Stop();
}

void ProcessProgram::FollowClock(std::int64_t now_ns) {
  if (!clock_) return;
  clock_->SetTime(now_ns);
  if (has_exited_ && clock_->has_due_timer()) clock_->Fire(tree_.TakeLook());
}

void ProcessProgram::Deliver(const ProgramInput& input) {
  if (input.terminates) {
    tree_.SignalAll(SIGTERM);
  } else {
    sockets_.Deliver(input);
  }
  is_settled_ = false;
}

void ProcessProgram::SendInputs() {
  if (!sockets_.has_unsent_bytes() && sockets_.EndConnections()) is_settled_ = false;
  if (sockets_.has_pending_end() && clock_ && !pace_) clock_->HoldReaders();
  sockets_.Flush();
}

bool ProcessProgram::EndConnections() {
  const bool has_ended_any = sockets_.EndConnections();
  return (clock_ && clock_->ReleaseReaders()) || has_ended_any;
}

std::optional<bool> ProcessProgram::WasRefusedAt(std::uint16_t port) const {
  if (clock_ && clock_->WasRefusedAt(port)) return true;
  return has_real_clock_ ? std::nullopt : std::optional(false);
}

absl::StatusOr<ProgramAction> ProcessProgram::Next() {
  SendInputs();
  // Only now, so that it finds its replies before it finds that its timeouts have passed.
  if (std::exchange(is_stopped_, false)) tree_.Continue();
  const Clock::time_point begun = Clock::now();
  last_active_ = begun;
  poll_interval_ = kFirstPollInterval;
  const bool had_really_slept = has_really_slept_;
  std::optional<ProgramAction> action;
  while (!action) {
    if (absl::Status limits = CheckLimits(Clock::now() - begun); !limits.ok()) return limits;
    action = pace_ ? TryPaced() : TryNext(Clock::now() - begun);
  }
  const auto* const step = std::get_if<ProgramStep>(&*action);
  is_blocked_ = step == nullptr ? std::get<ProgramWait>(*action).is_blocked
                                : step->kind == ProgramStep::Kind::kHang;
  if (is_blocked_) has_really_slept_ = had_really_slept;
  suspected_at_cpu_ns_.reset();
  time_without_step_ = step != nullptr || sockets_.is_busy() || peers_.are_linked() || lingers_
                           ? Clock::duration()
                           : time_without_step_ + (Clock::now() - begun);
  if (step == nullptr) timer_when_woken_ns_.reset();
  // As the shell reports a command that is not executable, or not found.
  if (step != nullptr && (step->exit_code == 126 || step->exit_code == 127) &&
      next_connection() == 0)
    return absl::NotFoundError(Cat("cannot start (exit code ", step->exit_code, ")", OutputHint()));
  return *std::move(action);
}

std::optional<ProgramAction> ProcessProgram::TryPaced() {
  EndConnections();
  if (clock_ && clock_->has_due_timer()) clock_->Fire(tree_.TakeLook());
  // All that it sent before its exit comes first.
  const bool has_news = Poll({});
  if (has_news && exit_code_) return std::nullopt;
  if (std::optional<ProgramAction> step = TakeStep()) return step;
  if (has_news) return std::nullopt;
  return ProgramWait{now_ns_ + std::chrono::nanoseconds(kPaceTick).count()};
}

std::optional<ProgramAction> ProcessProgram::TryNext(Clock::duration waited) {
  if (!is_settled_) is_settled_ = Settle(waited);
  if (is_settled_ && EndConnections()) is_settled_ = false;
  if (NeedsPacing()) StartPacing();
  if (!is_settled_ || pace_) return std::nullopt;
  if (std::optional<ProgramAction> step = TakeStep()) return step;
  return TryWait(waited);
}

bool ProcessProgram::NeedsPacing() const {
  const bool has_peers = lingers_ ? sockets_.count() > 0 : peers_.are_linked();
  return has_real_clock_ &&
         (has_peers || sockets_.has_fault() || (is_settled_ && sockets_.has_etcd()));
}

bool ProcessProgram::MayWaitWithoutTimer() const {
  return sockets_.has_etcd() || sockets_.has_fault() || peers_.are_linked() || lingers_;
}

bool ProcessProgram::SettleOutOfTurn() {
  if (pace_ || never_settles_ || is_stopped_ || has_exited_) return false;
  const Clock::time_point begun = Clock::now();
  const std::int64_t cpu_before_ns = cpu_ns_;
  for (Clock::duration interval = kFirstPollInterval; !never_settles_;
       interval = std::min<Clock::duration>(interval * 2, kMaxPollInterval)) {
    const ProcessTree::Look look = tree_.TakeLook();
    cpu_ns_ = look.cpu_ns;
    if (!Poll(look.is_idle ? Clock::duration() : interval) && look.is_idle) break;
    never_settles_ = Clock::now() - begun > std::chrono::milliseconds(commands_.timeout_s * 500) ||
                     sockets_.Flood().has_value();
  }
  if (cpu_ns_ == cpu_before_ns && !never_settles_) return false;
  if (clock_) timer_when_woken_ns_ = clock_->timers().first_set_now_ns;
  is_woken_ = true;
  is_blocked_ = false;
  return true;
}

bool ProcessProgram::Settle(Clock::duration waited) {
  const bool has_work = sockets_.has_request() || sockets_.is_busy();
  if (Poll(has_work || exit_code_ ? Clock::duration() : poll_interval_)) {
    poll_interval_ = kFirstPollInterval;
    return false;
  }
  if (exit_code_ || (has_real_clock_ && has_work && sockets_.count() == 1)) return true;
  const ProcessTree::Look look = tree_.TakeLook();
  if (std::exchange(cpu_ns_, look.cpu_ns) != look.cpu_ns) last_active_ = Clock::now();
  has_real_clock_ = !clock_ || look.has_real_clock || (has_real_clock_ && !look.is_idle);
  if (look.is_idle)
    return !Poll({}) && !EndConnections() && !peers_.SettleOthers(this) &&
           !(clock_ && clock_->Fire(look));
  const bool is_awaited = has_work || sockets_.has_pending_end();
  if (has_real_clock_ && is_awaited && waited > kMaxSettlingOnRealClock) return true;
  const bool has_timer = clock_ && clock_->timers().first_ns;
  if (!has_real_clock_ && (is_awaited || has_timer || lingers_) &&
      waited > std::chrono::milliseconds(commands_.timeout_s * 500))
    StartPacing();
  if (has_work) Poll(poll_interval_);
  poll_interval_ = std::min<Clock::duration>(poll_interval_ * 2, kMaxPollInterval);
  return false;
}

std::optional<ProgramAction> ProcessProgram::TakeStep() {
  // Otherwise it would depend on timing whether the command is still in flight.
  const bool reports_at_once = clock() != ProgramClock::kReal;
  std::optional<ProgramStep> step =
      sockets_.TakeStep(reports_at_once && !exit_code_ ? ProcessSockets::Closes::kAtOnce
                                                       : ProcessSockets::Closes::kAfterReply);
  if (!step && exit_code_ && !sockets_.is_busy()) {
    step = Summary();
    step->exit_code = *exit_code_;
    // One thread is the supervisor's.
    lingers_ =
        role_ == ProgramRole::kSetup && exit_code_ == 0 && tree_.TakeLook().threads.size() > 1;
    step->lingers = lingers_;
    has_exited_ = !lingers_;
    is_settled_ = false;
    if (lingers_) exit_code_.reset();
  }
  if (!step) return std::nullopt;
  step->clock = clock();
  if (clock_) clock_->OnCommand(step->arguments);
  std::optional<std::int64_t> timer_ns =
      clock() == ProgramClock::kSimulated ? clock_->timers().first_set_now_ns : std::nullopt;
  if (!timer_ns) timer_ns = timer_when_woken_ns_;
  if (timer_ns && !step->arguments.empty())
    step->timeout_ns = std::max<std::int64_t>(*timer_ns - now_ns_, 1);
  return *std::move(step);
}

std::optional<ProgramAction> ProcessProgram::TryWait(Clock::duration waited) {
  const ProcessClock::Timers timers =
      clock_ && !exit_code_ ? clock_->timers() : ProcessClock::Timers();
  // An etcd connection can bring an event at any time.
  const ProgramWait wait{timers.first_ns, !timers.first_ns && !has_real_clock_ && !exit_code_ &&
                                              !sockets_.is_busy() && !sockets_.has_etcd() &&
                                              !AwaitsOutsider()};
  if (sockets_.is_busy() || (lingers_ && has_real_clock_) ||
      (peers_.are_linked() && peers_.DoOthersNeedTurns(this)))
    return wait;
  // What the simulator does not control gets the time that it would have.
  const bool has_other_peers = clock_ && clock_->has_other_peers();
  const std::chrono::nanoseconds distance(timers.first_ns.value_or(INT64_MAX) - now_ns_);
  const Clock::duration quiet = Clock::now() - last_active_;
  const bool awaits_real_time =
      waited < distance &&
      (has_real_clock_ ||
       clock_->AwaitsOutsider(std::chrono::milliseconds(commands_.timeout_s * 400)));
  if (wait.is_blocked && suspected_at_cpu_ns_ == cpu_ns_) {
    if (StaysBlocked(quiet)) return ProgramStep{.kind = ProgramStep::Kind::kHang};
  } else if (!awaits_real_time && (timers.first_ns || MayWaitWithoutTimer() ||
                                   (wait.is_blocked && StaysBlocked(quiet)))) {
    return wait;
  }
  has_really_slept_ |= quiet >= kMaxPollInterval && (has_real_clock_ || !has_other_peers);
  Poll(std::min<Clock::duration>(distance, kMaxPollInterval));
  is_settled_ = false;
  return std::nullopt;
}

bool ProcessProgram::StaysBlocked(Clock::duration quiet) {
  // The command `timeout` may be about to end the wait.
  const std::chrono::milliseconds limit(commands_.timeout_s *
                                        (clock_->has_real_alarms() ? 900 : 50));
  if (quiet >= limit) stayed_blocked_at_cpu_ns_ = cpu_ns_;
  return stayed_blocked_at_cpu_ns_ == cpu_ns_;
}

bool ProcessProgram::AwaitsOutsider() const {
  return clock_ && clock_->AwaitsOutsider(std::chrono::years(100));
}

ProgramStep ProcessProgram::Summary() {
  ReadOutput();
  return {.output = output_, .clock = clock(), .has_really_slept = has_really_slept_ && !pace_};
}

absl::Status ProcessProgram::CheckLimits(Clock::duration waited) const {
  std::optional<std::string> flood = sockets_.Flood();
  if (output_bytes_ > kMaxProgramBufferMiB << 20)
    flood = Cat("it has printed more than ", kMaxProgramBufferMiB, " MiB", OutputHint());
  if (flood) return absl::ResourceExhaustedError("floods the simulator: " + *flood);
  const std::chrono::seconds timeout(commands_.timeout_s);
  if (waited < timeout && time_without_step_ < timeout * kTimeoutsForTimers)
    return absl::OkStatus();
  return absl::DeadlineExceededError(
      Cat("hangs: it has neither sent a command nor exited for ",
          (waited < timeout ? timeout * kTimeoutsForTimers : timeout).count(), " s of real time; ",
          HangHint(), OutputHint()));
}

std::string ProcessProgram::HangHint() const {
  if (role_ == ProgramRole::kService)
    return "if it is slow to start, or computes for that long, raise --program-timeout";
  if (AwaitsOutsider())
    return "it may be waiting for a server outside the simulation; if that is slow, raise "
           "--program-timeout";
  if (next_connection() == first_connection_)
    return "it has not connected to QUORATE_URL or QUORATE_ETCD; if it is slow to start, raise "
           "--program-timeout";
  return "close its connections at the end, raise --program-timeout, or start a daemon with "
         "--service";
}

bool ProcessProgram::Poll(Clock::duration timeout) {
  std::vector<pollfd> polled = {{has_output_ ? process_->output_fd() : -1, POLLIN, 0},
                                {exit_code_ || lingers_ ? -1 : process_->exit_fd(), POLLIN, 0}};
  sockets_.AddPolled(polled);
  const timespec span{0, std::chrono::nanoseconds(timeout).count()};
  if (ppoll(polled.data(), polled.size(), &span, nullptr) <= 0) return false;
  const bool has_sent = sockets_.OnPolled(std::span(polled).subspan(2));
  if (polled[0].revents != 0) ReadOutput();
  // After the exit, what it has left running can print for ever.
  const bool had_exited = exit_code_.has_value();
  if (polled[1].revents != 0) exit_code_ = process_->ReadExitCode();
  return has_sent || !had_exited;
}

void ProcessProgram::ReadOutput() {
  std::array<char, std::size_t{64} << 10> bytes;
  const ssize_t got = read(process_->output_fd(), bytes.data(), bytes.size());
  has_output_ = got != 0;
  if (got <= 0) return;
  output_bytes_ += static_cast<std::size_t>(got);
  output_.append(bytes.data(), static_cast<std::size_t>(got));
  output_.erase(0, output_.size() - std::min(output_.size(), kKeptOutputBytes));
}

std::string ProcessProgram::OutputHint() const {
  const std::string_view text =
      std::string_view(output_).substr(0, output_.find_last_not_of('\n') + 1);
  return text.empty() ? ""
                      : Cat("; its last output: ", CutText(text.substr(text.rfind('\n') + 1), 200));
}

}  // namespace quorate::sim
