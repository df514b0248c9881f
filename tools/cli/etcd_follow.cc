#include "tools/cli/etcd_follow.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "net/transport/tcp.h"
#include "tools/cli/show.h"

namespace quorate::cli {
namespace {

using FollowClock = std::chrono::steady_clock;

constexpr int kFollowWaitMs = 50;
constexpr std::chrono::seconds kQuietTime{1};
// After this part of the quiet time, the leases are read. That takes a while if there are many.
constexpr std::chrono::milliseconds kSettleTime{200};
constexpr std::chrono::milliseconds kMaxLeaseReadTime{3200};
constexpr std::chrono::seconds kMaxCaughtUpLag{1};
constexpr std::chrono::milliseconds kLagProbeInterval{250};
constexpr std::chrono::seconds kReportInterval{2};
constexpr std::chrono::seconds kCaughtUpReportInterval{10};

std::atomic<bool> is_cut_over_signalled = false;

// The end of the input is no request: the command may run without a terminal.
bool HasInputLine(Fd& input) {
  if (!input.is_open() || !WaitFor(input, Direction::kRead, 0)) return false;
  char byte = 0;
  if (read(input.get(), &byte, 1) != 1) input = Fd();
  return byte == '\n';
}

// The lag is how long the copy takes to reach a revision that etcd has reported.
class LagReport {
 public:
  explicit LagReport(EtcdSource& source) : source_(source) { Probe(); }

  // After changes were applied.
  void Measure() {
    const FollowClock::duration waited = FollowClock::now() - probed_at_;
    if (is_reached_) {
      if (waited >= kLagProbeInterval) Probe();
      return;
    }
    is_reached_ = source_.watched_revision() >= probed_revision_;
    lag_ = is_reached_ ? waited : std::max(lag_, waited);
    is_caught_up_ = lag_ < kMaxCaughtUpLag && (is_reached_ || is_caught_up_);
  }

  void ShowProgress() {
    if (is_caught_up_ && !has_advised_) {
      has_advised_ = true;
      Show(absl::StrCat("following etcd; stop its clients now, then press Enter or send SIGUSR1 ",
                        "to process ", getpid(), " to cut over"));
    } else if (IsDue(is_caught_up_ && was_caught_up_ ? kCaughtUpReportInterval : kReportInterval)) {
      ShowLag(is_caught_up_ ? "ready for the cut-over" : "catching up, so the cut-over would wait");
    }
  }

  void ShowWaiting() {
    if (!IsDue(kReportInterval)) return;
    ShowLag(is_caught_up_ ? "etcd is still being written, so the cut-over waits"
                          : "catching up, so the cut-over waits");
  }

 private:
  void Probe() {
    probed_revision_ = source_.ReadRevision();
    probed_at_ = FollowClock::now();
    is_reached_ = source_.watched_revision() >= probed_revision_;
    if (!is_reached_) return;
    lag_ = {};
    is_caught_up_ = true;
  }

  bool IsDue(FollowClock::duration interval) const {
    return FollowClock::now() - shown_at_ >= interval;
  }

  void ShowLag(const char* state) {
    const std::int64_t copied = source_.watched_revision();
    const std::int64_t latest = std::max(copied, source_.ReadRevision());
    Show(absl::StrFormat("copied revision %d of %d; lag %s, %.1f s; %s", copied, latest,
                         Counted(latest - copied, "revision"),
                         std::chrono::duration<double>(lag_).count(), state));
  }

  void Show(const std::string& line) {
    std::fputs((line + "\n").c_str(), stderr);
    shown_at_ = FollowClock::now();
    was_caught_up_ = is_caught_up_;
  }

  EtcdSource& source_;
  std::int64_t probed_revision_ = 0;
  FollowClock::time_point probed_at_;
  bool is_reached_ = false;
  FollowClock::duration lag_ = {};
  bool is_caught_up_ = false;
  bool has_advised_ = false;
  FollowClock::time_point shown_at_ = FollowClock::now();
  bool was_caught_up_ = false;  // then
};

// false: a client has written meanwhile.
bool TryCutOver(EtcdSource& source, EtcdImport& import) {
  const FollowClock::time_point written_at = import.written_at();
  const auto is_quiet = [&] { return import.written_at() == written_at; };
  if (FollowClock::now() - written_at < kSettleTime) return false;
  import.CatchUp(source.ReadRevision());
  if (!is_quiet()) return false;
  const std::size_t unread = import.ReadLeaseTimes(FollowClock::now() + kMaxLeaseReadTime);
  while (is_quiet() && FollowClock::now() - written_at < kQuietTime)
    import.ApplyChanges(kFollowWaitMs);
  import.CatchUp(source.ReadRevision());
  if (is_quiet() && unread > 0) {
    const std::string warning = absl::StrCat(
        "warning: etcd is too slow to report the remaining time of all leases; the whole TTL is "
        "kept for the newest ",
        Counted(unread, "lease"), "\n");
    std::fputs(warning.c_str(), stderr);
  }
  return is_quiet();
}

}  // namespace

void ListenForCutOver() {
  signal(SIGUSR1, [](int) { is_cut_over_signalled = true; });
  signal(SIGTTIN, SIG_IGN);  // in the background, reading the terminal would stop the process
}

void FollowUntilCutOver(EtcdSource& source, EtcdImport& import) {
  Fd input(dup(STDIN_FILENO));
  import.ApplyChanges(0);
  LagReport lag(source);
  do {
    import.ApplyChanges(kFollowWaitMs);
    lag.Measure();
    lag.ShowProgress();
  } while (!is_cut_over_signalled && !HasInputLine(input));
  const FollowClock::time_point requested_at = FollowClock::now();
  while (!TryCutOver(source, import)) {
    import.ApplyChanges(kFollowWaitMs);
    lag.Measure();
    if (import.written_at() - requested_at >= kQuietTime) lag.ShowWaiting();
  }
}

}  // namespace quorate::cli
