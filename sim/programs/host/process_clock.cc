#include "sim/programs/host/process_clock.h"

#include <fcntl.h>
#include <linux/futex.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <span>

#include "absl/strings/match.h"
#include "engine/base/time.h"
#include "sim/cli/embedded_files.h"
#include "sim/programs/preload/clock_page.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

// Later than any run ends.
constexpr Duration kMaxTimerDistance = Seconds(24 * 3'600);
constexpr const char* kClockLibraryName = "quorate-clock.so";

std::string PathOfDescriptor(const Fd& file) { return Cat("/proc/", getpid(), "/fd/", file.get()); }

bool WriteClockLibrary(const Fd& file) {
  const std::string_view bytes = EmbeddedFile(kClockLibraryName).value();
  return write(file.get(), bytes.data(), bytes.size()) == std::ssize(bytes);
}

// Not open if it could not be written.
const Fd& ClockLibraryFile() {
  static const Fd file = [] {
    Fd made(memfd_create(kClockLibraryName, MFD_CLOEXEC));
    return WriteClockLibrary(made) ? std::move(made) : Fd();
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

// nullptr: it has failed.
template <class Page>
Page* MapNewPage(const Fd& file) {
  if (ftruncate(file.get(), sizeof(Page)) != 0) return nullptr;
  void* const memory =
      mmap(nullptr, sizeof(Page), PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
  return memory == MAP_FAILED ? nullptr : static_cast<Page*>(memory);
}

std::int64_t ReadRealClock(clockid_t clock) {
  timespec now = {};
  clock_gettime(clock, &now);
  return Seconds(now.tv_sec).ns + now.tv_nsec;
}

}  // namespace

void PublishClockLibrary(const std::string& directory) {
  struct statvfs mount = {};
  // Spaces and colons separate the paths in LD_PRELOAD.
  if (geteuid() != 0 || directory.find_first_of(" :") != std::string::npos ||
      statvfs(directory.c_str(), &mount) != 0 || (mount.f_flag & ST_NOEXEC) != 0)
    return;
  const std::string path = Cat(directory, "/", kClockLibraryName);
  const Fd file(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!WriteClockLibrary(file) || fchmod(file.get(), 0444) != 0) unlink(path.c_str());
}

RunClock::RunClock(std::int64_t epoch_ms)
    : file_(memfd_create("quorate-run-page", MFD_CLOEXEC)), page_(MapNewPage<RunPage>(file_)) {
  if (page_ == nullptr) return;
  page_->wall_start_ns = Milliseconds(epoch_ms).ns;
  page_->real_start_ns = ReadRealClock(CLOCK_REALTIME_COARSE);
}

RunClock::~RunClock() {
  if (page_ != nullptr) munmap(page_, sizeof(RunPage));
}

bool RunClock::has_listeners() const { return page_ != nullptr && page_->has_listeners; }

ProcessClock::ProcessClock(const RunClock& run)
    : run_(run), file_(memfd_create(kMapping, MFD_CLOEXEC)), page_(MapNewPage<ClockPage>(file_)) {}

absl::StatusOr<std::unique_ptr<ProcessClock>> ProcessClock::Make(
    const RunClock& run, std::uint64_t random_seed, std::array<std::uint16_t, 2> ports) {
  std::unique_ptr<ProcessClock> clock(new ProcessClock(run));
  if (run.page_ == nullptr || clock->page_ == nullptr || !ClockLibraryFile().is_open())
    return absl::UnavailableError(
        "cannot create a file in memory for the clock library; try --no-preload");
  clock->page_->random_seed = random_seed;
  for (const std::uint16_t port : ports) run.page_->listeners[port] = true;
  return clock;
}

ProcessClock::~ProcessClock() {
  if (page_ != nullptr) munmap(page_, sizeof(ClockPage));
}

void ProcessClock::AddTo(SupervisedProcess::Environment& environment,
                         const std::string& directory) const {
  const auto append = [&environment](const char* name, const std::string& value) {
    const char* const before = std::getenv(name);
    environment.emplace_back(name, before == nullptr ? value : Cat(before, ":", value));
  };
  const std::string published = Cat(directory, "/", kClockLibraryName);
  append("LD_PRELOAD",
         access(published.c_str(), R_OK) == 0 ? published : PathOfDescriptor(ClockLibraryFile()));
  // Otherwise a program with AddressSanitizer refuses to start.
  append("ASAN_OPTIONS", "verify_asan_link_order=0");
  environment.emplace_back(kRunPageVariable, PathOfDescriptor(run_.file_));
  environment.emplace_back(kClockPageVariable, PathOfDescriptor(file_));
}

void ProcessClock::SetTime(std::int64_t now_ns) {
  RunPage& run = *run_.page_;
  run.now_ns = now_ns;
  if (lead_ns_ > 0)
    run.last_reading_ns = std::max<std::int64_t>(run.last_reading_ns, now_ns + lead_ns_);
}

void ProcessClock::SetError(std::int64_t error_ns) { page_->wall_error_ns = error_ns; }

void ProcessClock::OnCommand(const std::vector<std::string>& arguments) {
  const bool sleeps = !arguments.empty() && absl::EqualsIgnoreCase(arguments[0], "SIM.SLEEP");
  lead_ns_ = sleeps ? run_.page_->last_reading_ns - run_.page_->now_ns : 0;
}

bool ProcessClock::AwaitsOutsider(std::chrono::nanoseconds limit) const {
  std::uint64_t awaited = 0;
  for (const ClockTimer& timer : UsedTimersOf(*page_)) awaited |= timer.outsiders;
  const std::int64_t since_ns = ReadRealClock(CLOCK_MONOTONIC) - limit.count();
  for (std::size_t i = 0; i < page_->outsiders.size(); ++i) {
    if ((awaited >> i & 1) != 0 && page_->outsiders[i].traffic_ns > since_ns) return true;
  }
  return false;
}

bool ProcessClock::has_other_peers() const { return page_->has_other_peers; }

bool ProcessClock::has_real_alarms() const { return run_.page_->has_real_alarms; }

bool ProcessClock::WasRefusedAt(std::uint16_t port) const { return page_->refused_at[port]; }

void ProcessClock::HoldReaders() { page_->holds_readers = 1; }

bool ProcessClock::ReleaseReaders() {
  if (page_->holds_readers.exchange(0) == 0) return false;
  syscall(SYS_futex, &page_->holds_readers, FUTEX_WAKE, INT32_MAX);
  return true;
}

ProcessClock::Timers ProcessClock::timers() const {
  Timers found;
  const std::int64_t now_ns = run_.page_->now_ns;
  for (const ClockTimer& timer : UsedTimersOf(*page_)) {
    const std::int64_t at = timer.deadline_ns;
    if (at <= 0 || at > now_ns + kMaxTimerDistance.ns) continue;
    found.first_ns = std::min(found.first_ns.value_or(at), at);
    if (timer.since_ns == now_ns)
      found.first_set_now_ns = std::min(found.first_set_now_ns.value_or(at), at);
  }
  return found;
}

bool ProcessClock::has_due_timer() const {
  return timers().first_ns.value_or(kNoDeadline) <= run_.page_->now_ns;
}

bool ProcessClock::Fire(const ProcessTree::Look& look) {
  bool has_fired = false;
  // All are judged before the first thread runs, and claims another timer.
  ProcessTree::Threads due;
  for (ClockTimer& timer : UsedTimersOf(*page_)) {
    const auto thread = look.threads.find(timer.thread);
    const bool is_gone = thread == look.threads.end();
    const bool is_due =
        !is_gone && timer.deadline_ns > 0 && timer.deadline_ns <= run_.page_->now_ns;
    if (is_due) due.insert(*thread);
    has_fired |= is_due;
    // A thread that still runs may miss the signal, and gets another one.
    if (look.is_idle && is_due) timer.deadline_ns = 0;
    if (look.is_idle && is_gone) timer.Free();
  }
  for (ClockAlarm& alarm : page_->alarms) {
    if (look.is_idle && alarm.process != 0 && !look.threads.contains(alarm.process))
      alarm.process = 0;
  }
  for (const auto& [thread, process] : due) InterruptThread(process, thread);
  return has_fired;
}

}  // namespace quorate::sim
