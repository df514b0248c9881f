#include "sim/programs/client/program_client.h"

#include <algorithm>
#include <utility>

#include "sim/programs/client/headline.h"
#include "sim/programs/client/program_etcd.h"
#include "sim/programs/client/program_redis.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// A program that sleeps between its polls sets its own pace, but not for ever.
constexpr std::uint64_t kMaxSelfPacedPolls = 1'000;
constexpr Duration kDefaultDeadline = Seconds(2 * 3'600);
constexpr Duration kDefaultDeadlineWithServices = Seconds(600);
constexpr Duration kShutdownTime = Seconds(30);
constexpr int kExitCodeOfSigpipe = 141;
constexpr int kExitCodeOfSigterm = 143;

}  // namespace

void ProgramClient::StartAt(std::int64_t at) {
  has_exited_ = false;
  is_starting_ = true;
  state_.SetTimer(ProgramTimer::kStart, at, 0, 0);
}

void ProgramClient::Terminate() {
  if (!state_.is_running || kill_at_ns_) return;
  state_.Trace("gets SIGTERM");
  kill_at_ns_ = state_.shared.now() + (state_.lingers ? 0 : kShutdownTime.ns);
  state_.SetTimer(ProgramTimer::kDeadline, *kill_at_ns_, 0, 0);
  state_.inbox.push_back({.terminates = true});
  CatchUp();
}

bool ProgramClient::Signal(const ProgramFault& signal) {
  const bool kills = signal.kind == ProgramFault::Kind::kSigkill;
  if (!state_.is_running || (kill_at_ns_ && !kills)) return false;
  state_.timers_held_until_ns = 0;
  if (kills) {
    state_.restart_after_ns = signal.for_ns;
    CatchUp();
  } else {
    down_for_ns_ = signal.for_ns;
    Terminate();
  }
  return true;
}

bool ProgramClient::CheckShutdown() {
  // The time for which a fault holds the service up does not count.
  const std::int64_t due =
      std::max(kill_at_ns_.value(), down_for_ns_ ? state_.faults_end_ns + kShutdownTime.ns : 0);
  if (state_.shared.now() < due) {
    if (due > kill_at_ns_) state_.SetTimer(ProgramTimer::kDeadline, due, 0, 0);
    kill_at_ns_ = due;
    return false;
  }
  if (!state_.lingers)
    state_.context.warnings.emplace("a service still ran 30 s after SIGTERM, and was killed");
  state_.restart_after_ns = down_for_ns_;
  if (down_for_ns_) return true;
  RecordEnd(ProgramStep::Kind::kRunning);
  AbandonLinks("killed");
  has_exited_ = true;
  return true;
}

void ProgramClient::Restart(std::int64_t after_ns) {
  const std::int64_t at = state_.shared.now() + after_ns;
  kill_at_ns_.reset();
  down_for_ns_.reset();
  state_.is_idle = true;
  state_.context.faults_end_ns = std::max(state_.context.faults_end_ns, at);
  StartAt(at);
}

bool ProgramClient::CheckDeadlines() {
  const std::int64_t now = state_.shared.now();
  if (!state_.is_running) return false;
  if (kill_at_ns_) return CheckShutdown();
  if (state_.is_server()) return false;
  const ProgramsConfig& config = state_.config.programs;
  const Duration usual = config.services > 0 ? kDefaultDeadlineWithServices : kDefaultDeadline;
  const std::int64_t limit_ns = config.deadline_ns > 0 ? config.deadline_ns : usual.ns;
  std::int64_t due = limit_ns + std::max({state_.config.time.horizon_ns, started_ns_,
                                          state_.context.faults_end_ns});
  std::string what =
      Cat("does not end: it still runs ", limit_ns / Seconds(1).ns,
          " simulated seconds after the faults (programs.deadline)",
          state_.last_request.empty() ? "" : "; its last command was ", state_.last_request,
          config.services > 0 ? "" : "; if it is a daemon, start it with --service");
  for (const auto& [number, silent] : state_.silent) {
    due = std::min(due, std::max(last_step_ns_, state_.paused_until_ns) + silent.limit_ns);
    what = Cat("waits for ever: its connection fell silent at ", silent.what,
               ", and no timeout has closed it");
  }
  if (now < due) state_.SetTimer(ProgramTimer::kDeadline, due, 0, 0);
  if (now >= due) state_.FailLiveness(what);
  return now >= due;
}

bool ProgramClient::OnEvent(const Event& event) {
  bool has_acted = false;
  const auto timer = static_cast<ProgramTimer>(event.a);
  if (event.kind == EventKind::kAnswer) {
    std::optional<ClientAnswer> answer = state_.context.clients.wire.TakeAnswer(event.slot);
    const auto link = std::ranges::find_if(links_, [&](const auto& one) {
      return answer && one.second->socket() == answer->socket.get();
    });
    has_acted = answer && link != links_.end() && link->second->OnAnswer(*std::move(answer));
  } else if (timer <= ProgramTimer::kWake) {
    has_acted = OnOwnTimer(timer, event.life);
  } else if (const auto link = links_.find(event.slot); link != links_.end()) {
    has_acted = link->second->OnTimer(timer, event.life);
  }
  if (has_acted) CatchUp();
  return has_acted;
}

void ProgramClient::NoticeResets() {
  if (links_.empty()) return;
  for (const auto& [number, link] : links_) link->NoticeReset();
  CatchUp();
}

bool ProgramClient::OnOwnTimer(ProgramTimer timer, std::uint32_t token) {
  const std::int64_t now = state_.shared.now();
  if (timer == ProgramTimer::kDeadline) return CheckDeadlines();
  if (timer == ProgramTimer::kStart) {
    if (state_.is_idle) state_.Trace("starts again");
    state_.is_running = true;
    is_starting_ = false;
    if (!std::exchange(has_started_, true) && state_.meets_faults()) {
      if (const auto offset = state_.faults.ClockOffset()) state_.BeginFault(*offset);
    }
    started_ns_ = now;
    state_.FaultAt(ProgramFault::kStart);
    CheckDeadlines();
  } else if (timer == ProgramTimer::kResume) {
    if (!state_.is_paused || now < state_.paused_until_ns) return false;
  } else {
    if (token != wake_token_ || state_.is_paused) return false;
    if (now > state_.timers_held_until_ns) return TakeTurn(true);
    Wait({state_.timers_held_until_ns + 1});
    return false;
  }
  TakeTurn(false);
  return true;
}

void ProgramClient::CatchUp() {
  if (const ConnectionEnd end = std::exchange(state_.idle_end, {}); end != ConnectionEnd::kNone) {
    for (const auto& [number, link] : links_) link->EndIfIdle(end);
    state_.inbox.push_back({.connection = ProgramInput::kUnusedConnections, .end = end});
  }
  if (!state_.inbox.empty() && !state_.restart_after_ns &&
      (!state_.is_paused || state_.shared.now() >= state_.paused_until_ns))
    TakeTurn(false);
  if (const std::optional<std::int64_t> after_ns = std::exchange(state_.restart_after_ns, {})) {
    if (state_.is_paused) state_.Trace("resumes");
    RecordEnd(ProgramStep::Kind::kKill);
    AbandonLinks("killed");
    state_.Trace(Cat("is killed, and is down for ", *after_ns / Milliseconds(1).ns, " ms"));
    Restart(*after_ns);
  }
  std::erase_if(links_, [](const auto& one) { return one.second->is_over(); });
}

bool ProgramClient::TakeTurn(bool has_slept) {
  ProgramContext& context = state_.context;
  if (std::exchange(state_.is_paused, false)) state_.Trace("resumes");
  context.host.BeginTurn(state_.number, state_.shared.now());
  context.has_host_acted = true;
  is_blocked_ = false;
  bool has_stepped = false;
  while (state_.is_running && !state_.is_paused && !state_.restart_after_ns && context.error.ok() &&
         !state_.shared.verdicts.found()) {
    for (; !state_.inbox.empty(); state_.inbox.pop_front(), ++inputs_) {
      const ProgramInput& input = state_.inbox.front();
      if (input.end == ConnectionEnd::kReset &&
          input.connection != ProgramInput::kUnusedConnections)
        state_.shared.injected.Add("programs.reset");
      context.host.Deliver(state_.number, input);
    }
    absl::StatusOr<ProgramAction> action = context.host.Next(state_.number);
    if (!action.ok()) {
      if (!context.is_replay)
        state_.Record({.kind = ProgramStep::Kind::kLimit,
                       .output = std::string(action.status().message()),
                       .after = inputs_});
      state_.Stop(action.status());
    } else if (const auto* const wait = std::get_if<ProgramWait>(&*action)) {
      Wait(*wait);
      break;
    } else {
      if (has_slept && (state_.is_server() || state_.replies_since_change < kMaxSelfPacedPolls))
        state_.backoff.Clear();
      has_stepped = true;
      TakeStep(std::get<ProgramStep>(*std::move(action)));
    }
  }
  return has_stepped;
}

void ProgramClient::TakeStep(ProgramStep step) {
  using enum ProgramStep::Kind;
  state_.is_idle = false;
  step.at_ns = last_step_ns_ = state_.shared.now();
  step.after = inputs_;
  step.overlaps = step.kind == kCommand && IsBusy();
  auto link = links_.find(step.connection);
  const bool ends_silence = step.kind == kClose && state_.silent.erase(step.connection) > 0;
  if (ends_silence && step.at_ns > state_.context.faults_end_ns)
    state_.context.faults_end_ns = step.at_ns;
  step.gives_up =
      ends_silence || (step.kind == kClose && link != links_.end() && link->second->is_busy());
  if (step.kind == kExit && !state_.context.is_replay) step.etcd_digest = state_.etcd_digest;
  const RecordedAs place = state_.Record(step);
  if (step.kind == kExit) return Exit(step);
  if (step.kind == kHang) return FailAsHung();
  if (step.kind == kLimit) return state_.Stop(absl::ResourceExhaustedError(Printable(step.output)));
  if (step.kind == kClose) {
    if (step.gives_up) state_.Trace("gives up, and closes its connection");
    if (link != links_.end()) link->second->Abandon("connection closed");
    return;
  }
  if (!state_.Admit(step)) return;
  if (state_.lingers)
    state_.context.warnings.emplace(
        "a server that the setup has started meets no faults of clients; start it with --service");
  if (link == links_.end() && step.kind == kCommand)
    link =
        links_.emplace(step.connection, std::make_unique<RedisLink>(state_, step.connection)).first;
  if (link == links_.end())
    link =
        links_.emplace(step.connection, std::make_unique<EtcdLink>(state_, step.connection)).first;
  link->second->Send(std::move(step), place);
}

void ProgramClient::Wait(ProgramWait wait) {
  const bool is_busy = IsBusy();
  state_.is_idle = !is_busy;
  is_blocked_ = wait.is_blocked;
  ++wake_token_;
  if (!wait.until_ns) return;
  WakeAt(is_busy || state_.context.is_replay ? *wait.until_ns : state_.EndOfSleep(*wait.until_ns));
}

void ProgramClient::Wake() {
  is_blocked_ = false;
  if (state_.is_running) WakeAt(state_.shared.now());
}

void ProgramClient::WakeAt(std::int64_t at) {
  constexpr std::int64_t kGrainNs = 1'000;
  at = std::max(at, state_.shared.now());
  // No two programs wake at once, so their order does not depend on timers that a replay lacks.
  if (!state_.context.is_replay) at += kGrainNs - at % kGrainNs + state_.number + 1;
  state_.SetTimer(ProgramTimer::kWake, at, 0, ++wake_token_);
}

void ProgramClient::Exit(const ProgramStep& step) {
  if (step.etcd_digest != state_.etcd_digest) {
    return state_.Stop(
        absl::FailedPreconditionError("gets other replies from etcd than were recorded; run the "
                                      "programs again with quorate-sim test"));
  }
  state_.lingers = step.lingers;
  if (!step.lingers) AbandonLinks("connection closed");
  has_exited_ = true;
  has_really_slept_ |= step.has_really_slept;
  state_.shared.trace.FoldAll(state_.number, step.exit_code);
  const bool has_sent = state_.faults.commands() > 0;
  const int code = kill_at_ns_ && step.exit_code == kExitCodeOfSigterm ? 0 : step.exit_code;
  if (code != 0 || (has_sent && step.exit_code == 0)) state_.Trace(Cat("exits with code ", code));
  if (kill_at_ns_) {
    if (code != 0)
      state_.context.warnings.insert(Cat("a service exited with code ", code, " after SIGTERM"));
    if (!down_for_ns_) return;
    state_.Trace(Cat("is down for ", *down_for_ns_ / Milliseconds(1).ns, " ms"));
    return Restart(*down_for_ns_);
  }
  const bool is_early = state_.role() == ProgramRole::kService;
  if (code == 0 && !is_early) return;
  const std::string headline = code == kExitCodeOfSigpipe
                                   ? "SIGPIPE, from a write to a closed connection or pipe"
                                   : HeadlineOf(step.output);
  // A driver of services need not send any.
  const bool is_plain = has_sent || state_.config.programs.services > 0;
  state_.Fail(Cat(is_early ? "exited by itself" : "exited", " with code ", step.exit_code,
                  is_plain ? "" : " before its first command", headline.empty() ? "" : ": ",
                  headline, "\n", step.output));
}

void ProgramClient::FailAsHung() {
  const std::string& last = state_.last_command;
  const bool has_met_fault = state_.faults_end_ns > 0;
  state_.FailLiveness(
      Cat("waits for ever: it is blocked with no timer and no request in flight",
          last.empty() ? "" : "; its last command was ", last,
          has_met_fault ? "" : "; if it has finished, it must close its connections and exit"));
}

void ProgramClient::RecordIfRunning() {
  if (state_.is_running) RecordEnd(ProgramStep::Kind::kRunning);
}

void ProgramClient::RecordEnd(ProgramStep::Kind kind) {
  ProgramStep step = state_.context.host.Kill(state_.number, state_.shared.now());
  state_.context.has_host_acted = true;
  step.kind = kind;
  step.after = inputs_;
  has_really_slept_ |= step.has_really_slept;
  state_.Record(step);
}

void ProgramClient::AbandonLinks(const char* why) {
  state_.is_running = false;
  ++wake_token_;
  state_.is_paused = false;
  state_.paused_until_ns = 0;
  state_.inbox.clear();
  state_.silent.clear();
  for (const auto& [number, link] : links_) link->Abandon(why);
}

bool ProgramClient::IsBusy() const {
  return std::ranges::any_of(links_, [](const auto& one) { return one.second->is_busy(); });
}

}  // namespace quorate::sim
