#include "tools/cli/write_probes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::cli {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kProbePause{1};
constexpr int kProbeConnectMs = 2'000;
constexpr int kProbeMs = 6'000;

}  // namespace

WriteProbes::WriteProbes(const Asking& asking, const std::string& space)
    : as_(asking.as),
      space_(space),
      key_(absl::StrCat("quorate:watch:", Clock::now().time_since_epoch().count())) {
  for (const Endpoint& at : asking.nodes) threads_.emplace_back([this, at] { Run(at); });
  while (started_ < threads_.size()) std::this_thread::sleep_for(kProbePause);
}

WriteProbes::~WriteProbes() {
  ends_ = true;
  for (std::thread& thread : threads_) {
    if (thread.joinable()) thread.join();
  }
}

WriteProbes::Seen WriteProbes::End() {
  ends_ = true;
  for (std::thread& thread : threads_) thread.join();
  return seen_;
}

void WriteProbes::Run(const Endpoint& at) {
  std::optional<Connection> connection;
  Write(at, connection);
  ++started_;
  bool is_counted = false;
  do {
    std::this_thread::sleep_for(kProbePause);
    const Clock::time_point start = Clock::now();
    if (!Write(at, connection)) continue;
    const std::chrono::duration<double, std::milli> took = Clock::now() - start;
    const std::lock_guard<std::mutex> lock(mutex_);
    seen_.pause_ms = std::max(seen_.pause_ms, took.count());
    if (!std::exchange(is_counted, true)) ++seen_.nodes;
  } while (!ends_);
}

bool WriteProbes::Write(const Endpoint& at, std::optional<Connection>& connection) {
  const bool is_first = !connection;
  for (bool is_last = false; !is_last; std::this_thread::sleep_for(kProbePause)) {
    is_last = ends_ || is_first;
    absl::StatusOr<RespReply> reply = RespReply();
    if (!connection) {
      absl::StatusOr<Connection> opened = Connection::Open({at}, kProbeConnectMs, as_);
      reply = opened.ok() ? opened->Ask({"NS.USE", space_}, kProbeConnectMs) : opened.status();
      if (reply.ok() && !reply->is_error()) connection.emplace(*std::move(opened));
    }
    is_last = is_last || !connection;
    if (connection) reply = connection->Ask({"DEL", key_}, kProbeMs);
    if (reply.ok() && !reply->is_error()) return true;
    if (!reply.ok()) connection.reset();
    const std::lock_guard<std::mutex> lock(mutex_);
    seen_.refusal = reply.ok() ? reply->text : std::string(reply.status().message());
  }
  return false;
}

}  // namespace quorate::cli
