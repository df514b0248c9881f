#include "net/script/watchdog.h"

#include <unistd.h>

#include <atomic>
#include <csetjmp>
#include <csignal>
#include <cstdint>
#include <ctime>

#include "absl/cleanup/cleanup.h"
#include "engine/base/check.h"

namespace quorate::script {
namespace {

constexpr Duration kTick = Milliseconds(10);

struct WatchedWork {
  absl::FunctionRef<void()> warn;
  std::atomic<std::int64_t> ticks_left;
  std::atomic<bool> is_warned = false;
  sigjmp_buf exit = {};
};

thread_local std::atomic<WatchedWork*> watched_work = nullptr;
thread_local std::atomic<int> uninterruptible_sections = 0;
thread_local timer_t thread_timer = {};
thread_local std::atomic<bool> is_ticking = false;

void SetTicking(bool ticks) {
  if (is_ticking.exchange(ticks) == ticks) return;
  const itimerspec times{.it_interval = {0, kTick.ns}, .it_value = {0, ticks ? kTick.ns : 0}};
  timer_settime(thread_timer, 0, &times, nullptr);
}

void OnTimerSignal(int /*signal*/, siginfo_t* info, void* /*context*/) {
  WatchedWork* const work = watched_work;
  if (work == nullptr) return SetTicking(false);
  work->ticks_left -= 1 + info->si_overrun;
  if (work->ticks_left > 0) return;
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
    action.sa_sigaction = OnTimerSignal;
    action.sa_flags =
        SA_SIGINFO | SA_RESTART | SA_NODEFER;  // the jump does not restore the signal mask
    sigaction(SIGVTALRM, &action, nullptr);
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGVTALRM);
    pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);
    sigevent event{};
    event.sigev_notify = SIGEV_THREAD_ID;
    event.sigev_signo = SIGVTALRM;
    event._sigev_un._tid = gettid();  // glibc 2.36 lacks the name sigev_notify_thread_id
    const int status = timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &thread_timer);
    REQUIRE(status == 0);
  }
  ~ThreadTimer() {
    SetTicking(false);
    timer_delete(thread_timer);
  }
  ThreadTimer(const ThreadTimer&) = delete;
  ThreadTimer& operator=(const ThreadTimer&) = delete;
};

}  // namespace

void RunWithWatchdog(Duration limit, absl::FunctionRef<void()> work,
                     absl::FunctionRef<void()> warn) {
  REQUIRE(watched_work == nullptr);
  thread_local const ThreadTimer timer;
  // The first tick may come at once.
  WatchedWork watched{warn, 1 + (limit.ns + kTick.ns - 1) / kTick.ns};
  const absl::Cleanup stop = [] { watched_work = nullptr; };
  if (sigsetjmp(watched.exit, 0) != 0) return;
  watched_work = &watched;
  SetTicking(true);
  work();
  watched_work = nullptr;  // no jump once the destructors have begun
}

Uninterruptible::Uninterruptible() { CountSections(1); }
Uninterruptible::~Uninterruptible() { CountSections(-1); }

}  // namespace quorate::script
