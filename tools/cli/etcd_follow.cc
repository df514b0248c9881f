#include "tools/cli/etcd_follow.h"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <deque>
#include <optional>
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
constexpr std::size_t kMaxLagProbes = 4096;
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

// The lag is the time since the copy was last known to be complete: since it asked etcd for a revision that it now has.
// So the lag grows wherever the import waits.
class LagReport {
 public:
  explicit LagReport(EtcdSource& source) : source_(source) {
    source_.WhileWaiting([this] { ShowSilence(); });
  }
  ~LagReport() { source_.WhileWaiting(nullptr); }
  LagReport(const LagReport&) = delete;
  LagReport& operator=(const LagReport&) = delete;

  // After changes were applied. false: it is too early for another measurement.
  bool Measure() {
    const FollowClock::time_point now = FollowClock::now();
    if (now < probe_at_) return false;
    latest_ = source_.ReadRevision();
    probe_at_ = FollowClock::now() + kLagProbeInterval;
    if (probes_.size() == kMaxLagProbes) probes_.pop_back();
    probes_.push_back({now, latest_});
    for (; !probes_.empty() && probes_.front().revision <= source_.watched_revision();
         probes_.pop_front())
      complete_at_ = probes_.front().sent_at;
    return true;
  }

  void ShowProgress() {
    const bool is_ready = IsCaughtUp();
    if (is_ready && !has_advised_) {
      has_advised_ = true;
      Show(absl::StrCat("following etcd; stop its clients now, then press Enter or send SIGUSR1 ",
                        "to process ", getpid(), " to cut over"));
    } else if (IsDue(is_ready && was_caught_up_ ? kCaughtUpReportInterval : kReportInterval)) {
      ShowLag(is_ready ? "ready for the cut-over" : "catching up, so the cut-over would wait");
    }
  }

  void ShowWaiting() {
    if (!IsDue(kReportInterval)) return;
    ShowLag(IsCaughtUp() ? "etcd is still being written, so the cut-over waits"
                         : "catching up, so the cut-over waits");
  }

 private:
  struct Probe {
    FollowClock::time_point sent_at;
    std::int64_t revision = 0;
  };

  std::chrono::duration<double> Lag() const {
    return FollowClock::now() - complete_at_.value_or(started_at_);
  }
  bool IsCaughtUp() const { return complete_at_ && Lag() < kMaxCaughtUpLag; }
  bool IsDue(FollowClock::duration interval) const {
    return FollowClock::now() - shown_at_ >= interval;
  }

  void ShowSilence() {
    if (IsCaughtUp() || !IsDue(kReportInterval)) return;
    Show(
        absl::StrFormat("copied revision %d; lag up to %.1f s; waiting for a reply from etcd, so a "
                        "cut-over would wait",
                        source_.watched_revision(), Lag().count()));
  }

  void ShowLag(const char* state) {
    const std::int64_t copied = source_.watched_revision();
    const std::int64_t latest = std::max(copied, latest_);
    Show(absl::StrFormat("copied revision %d of %d; lag %s, %.1f s; %s", copied, latest,
                         Counted(latest - copied, "revision"), Lag().count(), state));
  }

  void Show(const std::string& line) {
    std::fputs((line + "\n").c_str(), stderr);
    shown_at_ = FollowClock::now();
    was_caught_up_ = IsCaughtUp();
  }

  EtcdSource& source_;
  const FollowClock::time_point started_at_ = FollowClock::now();
  FollowClock::time_point probe_at_ = started_at_;
  std::deque<Probe> probes_;  // whose revision the copy lacks
  std::int64_t latest_ = 0;
  std::optional<FollowClock::time_point> complete_at_;
  bool has_advised_ = false;
  FollowClock::time_point shown_at_ = started_at_;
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
    if (lag.Measure()) lag.ShowProgress();
  } while (!is_cut_over_signalled && !HasInputLine(input));
  const FollowClock::time_point requested_at = FollowClock::now();
  while (!TryCutOver(source, import)) {
    import.ApplyChanges(kFollowWaitMs);
    if (lag.Measure() && import.written_at() - requested_at >= kQuietTime) lag.ShowWaiting();
  }
}

}  // namespace quorate::cli
