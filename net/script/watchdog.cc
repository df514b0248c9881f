#include "net/script/watchdog.h"

#include <unistd.h>

#include <atomic>
#include <csetjmp>
#include <csignal>
#include <ctime>

#include "absl/cleanup/cleanup.h"
#include "engine/base/check.h"

namespace quorate::script {
namespace {

constexpr Duration kGracePeriod = Milliseconds(10);

struct WatchedWork {
  absl::FunctionRef<void()> warn;
  std::atomic<bool> is_warned = false;
  sigjmp_buf exit = {};
};

thread_local std::atomic<WatchedWork*> watched_work = nullptr;
thread_local std::atomic<int> uninterruptible_sections = 0;

void OnTimerSignal(int /*signal*/) {
  WatchedWork* const work = watched_work;
  if (work == nullptr) return;
  if (!work->is_warned.exchange(true)) return work->warn();
  if (uninterruptible_sections == 0) siglongjmp(work->exit, 1);
}

// Only the thread and its signal handler use the count, so ordering the compiler's output is enough.
void CountSections(int change) {
  std::atomic_signal_fence(std::memory_order_seq_cst);
  uninterruptible_sections.store(uninterruptible_sections.load(std::memory_order_relaxed) + change,
                                 std::memory_order_relaxed);
  std::atomic_signal_fence(std::memory_order_seq_cst);
}

class ThreadTimer {
 public:
  ThreadTimer() {
    struct sigaction action {};
    action.sa_handler = OnTimerSignal;
    action.sa_flags = SA_RESTART | SA_NODEFER;  // the jump does not restore the signal mask
    sigaction(SIGVTALRM, &action, nullptr);
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGVTALRM);
    pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
    sigevent event{};
    event.sigev_notify = SIGEV_THREAD_ID;
    event.sigev_signo = SIGVTALRM;
    event._sigev_un._tid = gettid();  // glibc 2.36 lacks the name sigev_notify_thread_id
    const int status = timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer_);
    REQUIRE(status == 0);
  }
  ~ThreadTimer() { timer_delete(timer_); }
  ThreadTimer(const ThreadTimer&) = delete;
  ThreadTimer& operator=(const ThreadTimer&) = delete;

  // Fires after `delay`, and then once per grace period. A delay of 0 stops it.
  void Set(Duration delay) const {
    constexpr std::int64_t kSecondNs = Seconds(1).ns;
    const itimerspec times{.it_interval = {0, kGracePeriod.ns},
                           .it_value = {delay.ns / kSecondNs, delay.ns % kSecondNs}};
    timer_settime(timer_, 0, &times, nullptr);
  }

 private:
  timer_t timer_{};
};

}  // namespace

void RunWithWatchdog(Duration limit, absl::FunctionRef<void()> work,
                     absl::FunctionRef<void()> warn) {
  REQUIRE(watched_work == nullptr);
  thread_local const ThreadTimer timer;
  WatchedWork watched{warn};
  const absl::Cleanup stop = [] {
    watched_work = nullptr;
    timer.Set({});
  };
  if (sigsetjmp(watched.exit, 0) != 0) return;
  watched_work = &watched;
  timer.Set(limit);
  work();
  watched_work = nullptr;  // no jump once the destructors have begun
}

Uninterruptible::Uninterruptible() { CountSections(1); }
Uninterruptible::~Uninterruptible() { CountSections(-1); }

}  // namespace quorate::script
