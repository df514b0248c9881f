#include "node/shutdown_timer.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <optional>
#include <string>

#include "engine/base/check.h"
#include "node/journal.h"

namespace quorate {
namespace {

// The leadership transfer in node.cc may use eight of these seconds.
constexpr std::chrono::seconds kMaxShutdownTime{9};
constexpr std::chrono::milliseconds kTimeToLogForcedExit{300};
constexpr int kHungExitCode = 74;

void LogForcedExit(int exit_code) {
  const std::string why = "the shutdown was cut short after " +
                          std::to_string(kMaxShutdownTime.count()) +
                          " seconds; check whether the disk of the data directory hangs";
  Journal(STDERR_FILENO).Say(exit_code == 0 ? "node.ended" : "node.stopped", {{"why", why}});
}

}  // namespace

ShutdownTimer::ShutdownTimer()
    : signalled_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      changed_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)),
      exit_code_(kHungExitCode) {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  signals_ = Fd(signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC));
  REQUIRE(signals_.is_open() && signalled_.is_open() && changed_.is_open());
  sigaddset(&set, SIGHUP);  // it is for the event loop, and would be fatal in the new thread
  REQUIRE(pthread_sigmask(SIG_BLOCK, &set, nullptr) == 0);
  thread_ = std::thread([this] { Watch(); });
}

ShutdownTimer::~ShutdownTimer() {
  is_cancelled_ = true;
  eventfd_write(changed_.get(), 1);
  thread_.join();
}

void ShutdownTimer::Start(int exit_code) {
  exit_code_ = exit_code;
  is_started_ = true;
  eventfd_write(changed_.get(), 1);
}

void ShutdownTimer::OnReady(Readiness /*ready*/) {
  eventfd_t count = 0;
  eventfd_read(signalled_.get(), &count);
}

void ShutdownTimer::Watch() {
  using Clock = std::chrono::steady_clock;
  std::optional<Clock::time_point> deadline;
  while (!is_cancelled_) {
    int timeout_ms = -1;
    if (deadline) {
      const auto left = std::chrono::ceil<std::chrono::milliseconds>(*deadline - Clock::now());
      if (left.count() <= 0) ForceExit();
      timeout_ms = static_cast<int>(left.count());
    }
    pollfd polled[] = {{signals_.get(), POLLIN, 0}, {changed_.get(), POLLIN, 0}};
    poll(polled, 2, timeout_ms);
    eventfd_t count = 0;
    eventfd_read(changed_.get(), &count);
    signalfd_siginfo info = {};
    if (read(signals_.get(), &info, sizeof(info)) == sizeof(info) && signal_ == 0) {
      signal_ = static_cast<int>(info.ssi_signo);
      eventfd_write(signalled_.get(), 1);
    }
    if (!deadline && (signal_ != 0 || is_started_)) deadline = Clock::now() + kMaxShutdownTime;
  }
}

// Standard error may be a file on the disk that hangs, so another thread writes to it.
void ShutdownTimer::ForceExit() const {
  const int exit_code = exit_code_;
  std::thread([exit_code] {
    LogForcedExit(exit_code);
    _exit(exit_code);
  }).detach();
  std::this_thread::sleep_for(kTimeToLogForcedExit);
  _exit(exit_code);
}

}  // namespace quorate
