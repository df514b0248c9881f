#include "sim/cli/process_clock.h"

#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <span>

#include "sim/cli/embedded_files.h"
#include "sim/machine/sim_clock.h"
#include "sim/preload/clock_page.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// Later than any run ends.
constexpr Duration kMaxTimerDistance = Seconds(24 * 3'600);

std::string PathOfDescriptor(const Fd& file) { return Cat("/proc/", getpid(), "/fd/", file.get()); }

// Not open if it could not be written.
const Fd& ClockLibraryFile() {
  static const Fd file = [] {
    const std::string_view bytes = EmbeddedFile("quorate-clock.so").value();
    Fd made(memfd_create("quorate-clock.so", MFD_CLOEXEC));
    const bool is_written = write(made.get(), bytes.data(), bytes.size()) == std::ssize(bytes);
    return is_written ? std::move(made) : Fd();
  }();
  return file;
}

// The program can write anything to the page.
std::span<ClockTimer> UsedTimersOf(ClockPage& page) {
  return std::span(page.timers).first(std::min<std::size_t>(page.used_timers, page.timers.size()));
}

void InterruptThread(pid_t process, pid_t thread) {
  siginfo_t info = {};
  info.si_signo = kClockSignal;
  info.si_code = SI_QUEUE;
  info.si_value.sival_int = thread;
  syscall(SYS_rt_tgsigqueueinfo, process, thread, kClockSignal, &info);
}

}  // namespace

absl::StatusOr<std::unique_ptr<ProcessClock>> ProcessClock::Make(
    std::uint64_t random_seed, std::array<std::uint16_t, 2> ports) {
  std::unique_ptr<ProcessClock> clock(new ProcessClock());
  clock->file_ = Fd(memfd_create(kMapping, MFD_CLOEXEC));
  void* const memory = ftruncate(clock->file_.get(), sizeof(ClockPage)) == 0
                           ? mmap(nullptr, sizeof(ClockPage), PROT_READ | PROT_WRITE, MAP_SHARED,
                                  clock->file_.get(), 0)
                           : MAP_FAILED;
  if (memory != MAP_FAILED) clock->page_ = static_cast<ClockPage*>(memory);
  if (clock->page_ == nullptr || !ClockLibraryFile().is_open())
    return absl::UnavailableError(
        "cannot create a file in memory for the clock library; try --no-preload");
  clock->page_->wall_start_ns = SimClock().At(0).wall.ns;
  clock->page_->random_seed = random_seed;
  clock->page_->ports = ports;
  return clock;
}

ProcessClock::~ProcessClock() {
  if (page_ != nullptr) munmap(page_, sizeof(ClockPage));
}

void ProcessClock::AddTo(SupervisedProcess::Environment& environment) const {
  const auto append = [&environment](const char* name, const std::string& value) {
    const char* const before = std::getenv(name);
    environment.emplace_back(name, before == nullptr ? value : Cat(before, ":", value));
  };
  append("LD_PRELOAD", PathOfDescriptor(ClockLibraryFile()));
  // Otherwise a program with AddressSanitizer refuses to start.
  append("ASAN_OPTIONS", "verify_asan_link_order=0");
  environment.emplace_back(kClockPageVariable, PathOfDescriptor(file_));
}

void ProcessClock::SetTime(std::int64_t now_ns) { page_->now_ns = now_ns; }

bool ProcessClock::has_other_peers() const { return page_->has_other_peers; }

ProcessClock::Timers ProcessClock::timers() const {
  Timers found;
  const std::int64_t now_ns = page_->now_ns;
  for (const ClockTimer& timer : UsedTimersOf(*page_)) {
    const std::int64_t at = timer.deadline_ns;
    if (at <= 0 || at > now_ns + kMaxTimerDistance.ns) continue;
    found.first_ns = std::min(found.first_ns.value_or(at), at);
    if (timer.since_ns == now_ns)
      found.first_set_now_ns = std::min(found.first_set_now_ns.value_or(at), at);
    found.awaits_descriptor |= timer.awaits_descriptor;
  }
  return found;
}

bool ProcessClock::has_due_timer() const {
  return timers().first_ns.value_or(kNoDeadline) <= page_->now_ns;
}

bool ProcessClock::Fire(const ProcessTree::Look& look) {
  bool has_fired = false;
  // All are judged before the first thread runs, and claims another timer.
  ProcessTree::Threads due;
  for (ClockTimer& timer : UsedTimersOf(*page_)) {
    const auto thread = look.threads.find(timer.thread);
    const bool is_gone = thread == look.threads.end();
    const bool is_due = !is_gone && timer.deadline_ns > 0 && timer.deadline_ns <= page_->now_ns;
    if (is_due) due.insert(*thread);
    has_fired |= is_due;
    // A thread that still runs may miss the signal, and gets another one.
    if (look.is_idle && (is_gone || is_due)) timer.deadline_ns = 0;
    if (look.is_idle && is_gone) timer.thread = 0;
  }
  for (const auto& [thread, process] : due) InterruptThread(process, thread);
  return has_fired;
}

}  // namespace quorate::sim
