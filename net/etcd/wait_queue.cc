#include "net/etcd/wait_queue.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::rpc::etcd {
namespace {

constexpr std::uint64_t kSessionTtlMs = 60'000;

}  // namespace

bool MayPass(const service::Result& result) {
  const Refusal refusal = result.outcome.refusal;
  return result.outcome.kind == OutcomeKind::kUnknown || refusal == Refusal::kNoLeader ||
         refusal == Refusal::kTimeout || refusal == Refusal::kBusy || refusal == Refusal::kBehind;
}

history::Read WaitQueue::ReadFirst() const {
  return {.keys = keys(),
          .limit = 1,
          .sort_by = history::Attribute::kCreated,
          .order = history::Order::kAscending};
}

history::Read WaitQueue::ListOldest(std::int64_t limit) const {
  history::Read read = ReadFirst();
  read.limit = limit;
  read.keys_only = true;
  return read;
}

// Go prints a negative number with its sign, also in hexadecimal.
std::string WaitQueue::KeyOf(std::int64_t lease) const {
  const auto bits = static_cast<std::uint64_t>(lease);
  return absl::StrCat(prefix_, lease < 0 ? "-" : "", absl::Hex(lease < 0 ? 0 - bits : bits));
}

KeyFollower::KeyFollower(Rpc& rpc, GroupId group, std::function<void()> read)
    : rpc_(rpc), group_(group), read_(std::move(read)) {}

void KeyFollower::Read(std::span<const history::Step> steps, bool is_serializable,
                       std::function<void(history::Result&)> then) {
  EndWatch();
  rpc_.Ask(
      {group_, Mode::kStrong, is_serializable}, service::Execute{{HistoryOpOf(steps)}},
      [this, then = std::move(then)](service::Result& result) {
        if (MayPass(result)) return ReadLater();
        std::optional<history::Result> read = TakeHistoryResult(result);
        if (read && read->status == history::Status::kOk) return then(*read);
        rpc_.Finish(read ? StatusOf(rpc_, read->status) : StatusOfFailure(rpc_, result, false));
      });
}

void KeyFollower::ReadLater() { rpc_.After(rpc_.node().settings.engine.heartbeat, read_); }

void KeyFollower::Watch(service::AddWatch watch,
                        std::function<void(const history::Change&, std::int64_t)> then) {
  if (rpc_.is_finished()) return;
  if (!rpc_.has_watch())
    rpc_.OpenWatch(group_, false, [this](auto& message) { OnMessage(message); });
  EndWatch();
  watch.id = watch_id_;
  on_change_ = std::move(then);
  rpc_.SubmitWatch(std::move(watch));
}

void KeyFollower::EndWatch() {
  if (std::exchange(on_change_, nullptr)) rpc_.SubmitWatch(service::CancelWatch{watch_id_++});
}

void KeyFollower::OnMessage(const service::WatchMessage& message) {
  if (const std::optional<Status> end = EndOfCall(rpc_, message)) return rpc_.Finish(*end);
  if (message.watch != watch_id_) return;
  if (message.kind == service::WatchMessage::Kind::kEnded) return read_();  // compacted
  const auto on_change = on_change_;                                        // it may end the watch
  for (const history::SharedChange& change : message.changes) {
    if (message.watch == watch_id_) on_change(*change, message.revision);
  }
}

void WithLease(Rpc& rpc, GroupId group, std::int64_t lease,
               std::function<void(std::int64_t)> then) {
  if (lease != 0) return then(lease);
  const history::Step step = history::Grant{0, kSessionTtlMs};
  AskAsClient(rpc, group, {&step, 1}, [then = std::move(then)](history::Result& result) {
    then(result.steps.at(0).number);
  });
}

void AskAsClient(Rpc& rpc, GroupId group, std::span<const history::Step> steps,
                 std::function<void(history::Result&)> then) {
  AskGroup(
      rpc, {group, Mode::kStrong}, steps,
      [&rpc, then = std::move(then)](history::Result& result, const service::Result& /*whole*/) {
        if (result.status == history::Status::kOk) return then(result);
        const Status status = StatusOf(rpc, result.status);
        rpc.Finish(result.status == history::Status::kLeaseNotFound ? AsClientError(status)
                                                                    : status);
      });
}

Status AsClientError(Status status) {
  status.code = Code::kUnknown;
  return status;
}

history::Steps EraseIfCreatedAt(std::string_view key, std::int64_t created) {
  return {history::If{1, 1, 0},
          history::Compare{{key}, history::Attribute::kCreated, Relation::kEqual, created},
          history::Erase{{key}}};
}

}  // namespace quorate::rpc::etcd
