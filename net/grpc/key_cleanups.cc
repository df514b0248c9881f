#include "net/grpc/key_cleanups.h"

#include <optional>
#include <utility>

#include "net/grpc/requests.h"

namespace quorate::rpc {
namespace {

constexpr std::size_t kMaxCleanupBytes = std::size_t{16} << 20;
constexpr std::size_t kMaxCleanupsInFlight = 256;
constexpr Duration kCleanupRetryPause = Milliseconds(200);

}  // namespace

void KeyCleanup::OnWrite(const history::Result& result) {
  if (result.status == history::Status::kOk && result.steps.front().flag)
    written_at = result.steps.back().revision;
}

service::Execute KeyCleanup::Request() const {
  const history::Steps steps = {
      history::If{1, 1, 0},
      history::Compare{{key}, history::Attribute::kModified, Relation::kEqual, written_at},
      history::Erase{{key}}};
  return {OwnedTxn::OfHistory(steps)};
}

void KeyCleanups::Add(KeyCleanup cleanup) {
  if (cleanup.written_at == 0) return;
  cleanup.awaits_write = false;
  bytes_ += cleanup.bytes();
  queued_.push_back(std::move(cleanup));
  SubmitDue();
}

void KeyCleanups::AddAfterWrite(KeyCleanup cleanup, service::ConnectionId connection) {
  bytes_ += cleanup.bytes();
  in_flight_.emplace(connection, std::move(cleanup));
  TakeResult(connection);  // it may have been reported already
}

bool KeyCleanups::is_full() const { return bytes_ >= kMaxCleanupBytes; }

void KeyCleanups::OnResults(std::span<const service::ConnectionId> ready) {
  for (const service::ConnectionId connection : ready) {
    if (in_flight_.contains(connection)) TakeResult(connection);
  }
}

// A write with an unknown outcome leaves its key: nothing tells it from the write of a later call that holds the lock.
void KeyCleanups::TakeResult(service::ConnectionId connection) {
  std::optional<service::Result> result = node_.service.TakeResult(connection);
  if (!result) return;
  node_.service.Close(connection);
  KeyCleanup cleanup = std::move(in_flight_.extract(connection).mapped());
  bytes_ -= cleanup.bytes();
  if (cleanup.awaits_write) {
    if (const auto decided = TakeHistoryResult(*result)) cleanup.OnWrite(*decided);
  } else if (result->is_done() || node_.view.IsDropped(cleanup.group)) {
    return;
  } else {
    paused_until_ = node_.now.mono + kCleanupRetryPause;
  }
  Add(std::move(cleanup));
}

void KeyCleanups::SubmitDue() {
  for (; NextTimer() <= node_.now.mono; queued_.pop_front()) {
    const service::ConnectionId connection = node_.service.Open();
    node_.service.SetScope(connection, queued_.front().scope());
    node_.service.Submit(connection, queued_.front().Request());
    in_flight_.emplace(connection, std::move(queued_.front()));
  }
}

MonoTime KeyCleanups::NextTimer() const {
  return queued_.empty() || in_flight_.size() >= kMaxCleanupsInFlight ? kNever : paused_until_;
}

}  // namespace quorate::rpc
