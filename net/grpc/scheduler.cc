#include "net/grpc/scheduler.h"

#include <algorithm>
#include <utility>

#include "net/grpc/etcd_errors.h"
#include "net/grpc/rpc.h"

namespace quorate::rpc {
namespace {

constexpr std::size_t kMaxIdleServiceConnections = 1024;
constexpr std::size_t kMaxSpareRequests = 512;  // of one method
constexpr std::size_t kMaxSpareRequestBytes = 1024;
constexpr Duration kLeaderCheckInterval = Milliseconds(250);

void WakeOwners(const auto& owners, const auto& ids) {
  for (const auto id : ids) {
    if (const auto found = owners.find(id.value()); found != owners.end()) found->second->Wake();
  }
}

}  // namespace

void Scheduler::OnResults(std::span<const service::ConnectionId> ready) {
  WakeOwners(borrowers_, ready);
  cleanups_.OnResults(ready);
}

void Scheduler::OnWatches(std::span<const service::StreamId> ready) {
  WakeOwners(watchers_, ready);
}

// Other calls check their user when they next run.
void Scheduler::OnUsersChanged() {
  ++users_edition_;
  for (const auto& one : watchers_) one.second->Wake();
}

void Scheduler::Poll() {
  budget_.Grant(node_.now.mono);
  cleanups_.SubmitDue();
  for (auto due = timers_.begin(); due != timers_.end() && due->first <= node_.now.mono; ++due)
    due->second->Wake();
  for (Rpc* const rpc : awaiting_login_) {
    if (!rpc->is_login_pending()) rpc->Wake();
  }
  if (!needing_leader_.empty() && check_leader_at_ <= node_.now.mono) CheckLeader();
}

// It waits for as long as watches do.
void Scheduler::CheckLeader() {
  check_leader_at_ = node_.now.mono + kLeaderCheckInterval;
  const std::optional<GroupId> group = node_.view.FindNamespace(node_.settings.etcd_namespace);
  const std::optional<GroupStatus> raft = group ? node_.view.StatusOf(*group) : std::nullopt;
  if (!raft || raft->leader != NodeId() ||
      node_.now.mono - raft->leader_changed_at <= node_.settings.engine.election_timeout_max * 2)
    return;
  for (Rpc* const rpc : std::exchange(needing_leader_, {})) rpc->Finish(etcd::NoLeader());
}

void Scheduler::RunWoken() {
  // NOLINTNEXTLINE(modernize-loop-convert): a call may wake another
  for (std::size_t i = 0; i < woken_.size(); ++i) {
    if (Rpc* const rpc = std::exchange(woken_[i], nullptr)) rpc->Run();
  }
  woken_.clear();
}

MonoTime Scheduler::NextTimer() const {
  if (!woken_.empty()) return {};
  return std::min({budget_.NextTimer(), cleanups_.NextTimer(),
                   timers_.empty() ? kNever : timers_.begin()->first,
                   needing_leader_.empty() ? kNever : check_leader_at_});
}

std::unique_ptr<Message> Scheduler::NewRequest(const Method& method) {
  const auto spare = spare_requests_.find(&method);
  if (spare == spare_requests_.end() || spare->second.empty())
    return std::unique_ptr<Message>(method.request->New());
  std::unique_ptr<Message> request = std::move(spare->second.back());
  spare->second.pop_back();
  return request;
}

void Scheduler::Recycle(const Method& method, std::unique_ptr<Message> request, std::size_t bytes) {
  if (!method.reuses_requests || bytes > kMaxSpareRequestBytes) return;
  std::vector<std::unique_ptr<Message>>& spare = spare_requests_[&method];
  if (spare.size() < kMaxSpareRequests) spare.push_back(std::move(request));
}

std::size_t Scheduler::Wake(Rpc& rpc) {
  woken_.push_back(&rpc);
  return woken_.size() - 1;
}

service::ConnectionId Scheduler::Borrow(Rpc& rpc) {
  if (idle_.empty()) idle_.push_back(node_.service.Open());
  const service::ConnectionId id = idle_.back();
  idle_.pop_back();
  borrowers_[id.value()] = &rpc;
  return id;
}

void Scheduler::Return(service::ConnectionId id) {
  borrowers_.erase(id.value());
  if (idle_.size() < kMaxIdleServiceConnections && node_.service.connection(id).is_idle())
    return idle_.push_back(id);
  node_.service.Close(id);
}

void Scheduler::CleanUp(KeyCleanup cleanup, std::optional<service::ConnectionId>& connection) {
  if (!cleanup.awaits_write || !connection) return cleanups_.Add(std::move(cleanup));
  borrowers_.erase(connection->value());
  cleanups_.AddAfterWrite(std::move(cleanup), *connection);
  connection.reset();
}

service::StreamId Scheduler::OpenWatch(Rpc& rpc, GroupId group, bool needs_leader) {
  const service::StreamId id = node_.service.watches().Open(group, needs_leader);
  watchers_[id.value()] = &rpc;
  return id;
}

void Scheduler::CloseWatch(service::StreamId id) {
  watchers_.erase(id.value());
  node_.service.watches().Close(id);
}

}  // namespace quorate::rpc
