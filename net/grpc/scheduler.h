// net/grpc/scheduler.h — resumes the calls for which something has happened: a result, a watch message, a login or a timer.
//
// Model: a connection of the service runs its requests in order, but calls are independent. So each call that waits for
//   a result borrows a service connection of its own.
// Threads: one.
#pragma once
#include <any>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <unordered_map>
#include <vector>

#include "engine/base/block_pool.h"
#include "net/grpc/credentials.h"
#include "net/grpc/key_cleanups.h"
#include "net/grpc/methods.h"
#include "net/grpc/response_budget.h"
#include "net/grpc/status.h"

namespace quorate::rpc {

class Rpc;

class Scheduler {
 public:
  using Timers =
      std::multimap<MonoTime, Rpc*, std::less<>, PoolAllocator<std::pair<const MonoTime, Rpc*>>>;

  Scheduler(NodeContext& node, std::string token_secret, std::string alternate_token_secret = {})
      : node_(node),
        credentials_(node, std::move(token_secret), std::move(alternate_token_secret)),
        budget_((node.settings.client_memory_mb << 20) / 4) {}

  // ---- for the server
  void OnResults(std::span<const service::ConnectionId> ready);
  void OnWatches(std::span<const service::StreamId> ready);
  void OnUsersChanged();
  // Wakes the calls whose timer, login or wait for the budget has finished.
  void Poll();
  void RunWoken();
  MonoTime NextTimer() const;

  // ---- for calls
  NodeContext& node() const { return node_; }
  Credentials& credentials() { return credentials_; }
  std::uint64_t users_edition() const { return users_edition_; }

  // For all memory that lasts as long as a call.
  BlockPool& pool() { return pool_; }
  // A message to parse a request into. It may be one that `Recycle` has kept, with the memory of its strings.
  std::unique_ptr<Message> NewRequest(const Method& method);
  // `bytes`: the size of what was parsed into it.
  void Recycle(const Method& method, std::unique_ptr<Message> request, std::size_t bytes);

  // Returns its position, for `Unwake`.
  std::size_t Wake(Rpc& rpc);
  void Unwake(std::size_t position) { woken_[position] = nullptr; }
  service::ConnectionId Borrow(Rpc& rpc);
  void Return(service::ConnectionId id);
  // `connection`: the one that the call has borrowed. It is reset if the cleanup takes it over.
  void CleanUp(KeyCleanup cleanup, std::optional<service::ConnectionId>& connection);
  const KeyCleanups& cleanups() const { return cleanups_; }
  std::any& shared_state() { return shared_state_; }
  service::StreamId OpenWatch(Rpc& rpc, GroupId group, bool needs_leader);
  void CloseWatch(service::StreamId id);
  Timers& timers() { return timers_; }
  std::set<Rpc*>& awaiting_login() { return awaiting_login_; }
  // These calls fail once the bound namespace has had no leader for a while, so that their clients move on.
  std::set<Rpc*>& needing_leader() { return needing_leader_; }

  ResponseBudget& budget() { return budget_; }

  // Finished calls, by code.
  void Count(Code code) { ++finished_[code]; }
  const std::map<Code, std::uint64_t>& finished() const { return finished_; }

 private:
  using Owner = std::pair<const std::uint64_t, Rpc*>;
  using Owners = std::unordered_map<std::uint64_t, Rpc*, std::hash<std::uint64_t>, std::equal_to<>,
                                    PoolAllocator<Owner>>;

  void CheckLeader();

  BlockPool pool_;
  NodeContext& node_;
  Credentials credentials_;
  ResponseBudget budget_;
  std::uint64_t users_edition_ = 0;
  std::vector<Rpc*> woken_;
  std::map<const Method*, std::vector<std::unique_ptr<Message>>> spare_requests_;
  Owners borrowers_{PoolAllocator<Owner>(pool_)};
  std::vector<service::ConnectionId> idle_;
  KeyCleanups cleanups_{node_};
  std::any shared_state_;
  Owners watchers_{PoolAllocator<Owner>(pool_)};
  Timers timers_{Timers::allocator_type(pool_)};
  std::set<Rpc*> awaiting_login_;
  std::set<Rpc*> needing_leader_;
  MonoTime check_leader_at_;
  std::map<Code, std::uint64_t> finished_ = {{Code::kOk, 0}};
};

}  // namespace quorate::rpc
