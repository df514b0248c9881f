#include "tools/cli/write_probes.h"

#include <algorithm>

#include "absl/strings/str_cat.h"

namespace quorate::cli {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kProbePause{1};
constexpr milliseconds kFirst{1'000};
constexpr int kProbeMs = 2'000;

}  // namespace

WriteProbes::WriteProbes(const Asking& asking, const std::string& space)
    : as_(asking.as),
      space_(space),
      key_(absl::StrCat("quorate:watch:", Clock::now().time_since_epoch().count())),
      taken_at_(Clock::now()) {
  for (const Endpoint& at : asking.nodes) threads_.emplace_back([this, at] { Run(at); });
  WaitForNext();
  const std::lock_guard<std::mutex> lock(mutex_);
  longest_ = {};
  seen_ = {};
}

WriteProbes::~WriteProbes() {
  ends_ = true;
  for (std::thread& thread : threads_) {
    if (thread.joinable()) thread.join();
  }
}

void WriteProbes::WaitForNext() {
  const Clock::time_point start = Clock::now();
  for (bool taken = false; !taken && Clock::now() - start < kFirst;) {
    std::this_thread::sleep_for(kProbePause);
    const std::lock_guard<std::mutex> lock(mutex_);
    taken = taken_at_ > start;
  }
}

WriteProbes::Seen WriteProbes::End() {
  WaitForNext();
  ends_ = true;
  for (std::thread& thread : threads_) thread.join();
  if (seen_.refused > 0) {
    longest_ = std::max(longest_, Clock::now() - taken_at_);
    seen_.pause_ms = std::chrono::duration<double, std::milli>(longest_).count();
  }
  return seen_;
}

void WriteProbes::Run(const Endpoint& at) {
  while (!ends_) {
    std::this_thread::sleep_for(kProbePause);
    absl::StatusOr<Connection> connection = Connection::Open({at}, kProbeMs, as_);
    if (!connection.ok() || !connection->Ask({"NS.USE", space_}, kProbeMs).ok()) continue;
    while (!ends_) {
      const absl::StatusOr<RespReply> reply = connection->Ask({"DEL", key_}, kProbeMs);
      if (!reply.ok()) break;
      Note(*reply);
      std::this_thread::sleep_for(kProbePause);
    }
  }
}

void WriteProbes::Note(const RespReply& reply) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (reply.is_error()) {
    if (seen_.refused++ == 0) seen_.refusal = reply.text;
    return;
  }
  ++seen_.taken;
  longest_ = std::max(longest_, Clock::now() - taken_at_);
  taken_at_ = Clock::now();
}

}  // namespace quorate::cli
