// etcd's Election service.
#include <etcd/election.pb.h>

#include <memory>
#include <utility>

#include "net/etcd/queued_call.h"
#include "net/etcd/wait_queue.h"

namespace quorate::rpc {
namespace etcd {
namespace {

Status NotElected() { return {Code::kUnknown, "election: not leader"}; }

// false: it has failed the call.
bool HasLeaderKey(Rpc& rpc, const auto& request) {
  if (!request.has_leader()) rpc.Finish({Code::kUnknown, R"("leader" field must be provided)"});
  if (request.leader().key().empty()) rpc.Finish(AsClientError(NoKey()));
  return !rpc.is_finished();
}

void SendLeader(Rpc& rpc, history::KeyValue row, std::int64_t revision) {
  v3electionpb::LeaderResponse response;
  FillHeader(rpc, revision, *response.mutable_header());
  FillRow(std::move(row), *response.mutable_kv());
  rpc.Reply(response);
}

// etcd would elect a candidate whose key has expired while it waited, and so have two leaders.
void ServeCampaign(Rpc& rpc, const v3electionpb::CampaignRequest& request) {
  AwaitTurn(rpc, {request.name(), request.lease(), request.value()}, NotElected(),
            [&rpc, name = request.name()](const Turn& turn) {
              v3electionpb::CampaignResponse response;
              FillHeader(rpc, turn.joined_at, *response.mutable_header());
              v3electionpb::LeaderKey& leader = *response.mutable_leader();
              leader.set_name(name);
              leader.set_key(turn.key);
              leader.set_rev(turn.created);
              leader.set_lease(turn.lease);
              rpc.Reply(response);
            });
}

void ServeProclaim(Rpc& rpc, const v3electionpb::ProclaimRequest& request) {
  const std::optional<GroupId> group =
      HasLeaderKey(rpc, request) ? FindBoundGroup(rpc) : std::nullopt;
  if (!group) return;
  WithLease(rpc, *group, request.leader().lease(), [&rpc, group, request](std::int64_t lease) {
    const v3electionpb::LeaderKey& leader = request.leader();
    const history::Steps steps = {
        history::If{1, 1, 0},
        history::Compare{
            {leader.key()}, history::Attribute::kCreated, Relation::kEqual, leader.rev()},
        history::Write{leader.key(), request.value(), lease}};
    AskAsClient(rpc, *group, steps, [&rpc](history::Result& result) {
      if (!result.steps.front().flag) return rpc.Finish(NotElected());
      v3electionpb::ProclaimResponse response;
      FillHeader(rpc, result.steps.back().revision, *response.mutable_header());
      rpc.Reply(response);
    });
  });
}

void ServeResign(Rpc& rpc, const v3electionpb::ResignRequest& request) {
  if (!HasLeaderKey(rpc, request)) return;
  AskAndReply<v3electionpb::ResignResponse>(
      rpc, EraseIfCreatedAt(request.leader().key(), request.leader().rev()), false,
      [](auto& /*result*/, auto& /*out*/) {});
}

void ServeLeader(Rpc& rpc, const v3electionpb::LeaderRequest& request) {
  const std::optional<GroupId> group = FindBoundGroup(rpc);
  if (!group) return;
  const WaitQueue queue(request.name());
  const history::Step step = queue.ReadFirst();
  AskAsClient(rpc, *group, {&step, 1}, [&rpc](history::Result& result) {
    history::StepResult& first = result.steps.at(0);
    if (first.rows.empty()) return rpc.Finish({Code::kUnknown, "election: no leader"});
    SendLeader(rpc, std::move(first.rows.front()), first.revision);
  });
}

class ElectionObserver {
 public:
  ElectionObserver(Rpc& rpc, GroupId group, const std::string& name)
      : rpc_(rpc), queue_(name), follower_(rpc, group, [this] { FindLeader(); }) {}

  void FindLeader() {
    const history::Step step = queue_.ReadFirst();
    follower_.Read({&step, 1}, false, [this](history::Result& result) {
      const history::StepResult& first = result.steps.at(0);
      if (first.rows.empty()) return AwaitCandidate(first.revision);
      Follow(first.rows.front(), first.revision);
    });
  }

 private:
  void AwaitCandidate(std::int64_t revision) {
    const history::KeyRange keys = queue_.keys();
    follower_.Watch({.key = std::string(keys.key),
                     .end = std::string(keys.end),
                     .from_revision = revision + 1,
                     .skips_deletes = true},
                    [this](const history::Change& change, std::int64_t /*revision*/) {
                      Follow(change.row, change.row.modified);
                    });
  }

  void Follow(const history::KeyValue& leader, std::int64_t revision) {
    Report(leader, revision);
    follower_.Watch({.key = leader.key, .from_revision = revision + 1},
                    [this](const history::Change& change, std::int64_t seen_at) {
                      if (change.is_delete) return FindLeader();
                      Report(change.row, seen_at);
                    });
  }

  // After a compaction, it may find a value that it has reported.
  void Report(const history::KeyValue& leader, std::int64_t revision) {
    const std::pair now(leader.key, leader.modified);
    if (std::exchange(reported_, now) != now) SendLeader(rpc_, leader, revision);
  }

  Rpc& rpc_;
  const WaitQueue queue_;
  KeyFollower follower_;
  std::pair<std::string, std::int64_t> reported_;
};

void ServeObserve(Rpc& rpc, const v3electionpb::LeaderRequest& request) {
  const std::optional<GroupId> group = FindBoundGroup(rpc);
  if (!group) return;
  auto& observer = rpc.state<std::shared_ptr<ElectionObserver>>();
  observer = std::make_shared<ElectionObserver>(rpc, *group, request.name());
  observer->FindLeader();
}

}  // namespace
}  // namespace etcd

std::vector<Method> EtcdElectionMethods() {
  return {MethodOf<etcd::ServeCampaign>("v3electionpb.Election.Campaign", Access::kWrite),
          MethodOf<etcd::ServeProclaim>("v3electionpb.Election.Proclaim", Access::kWrite),
          MethodOf<etcd::ServeResign>("v3electionpb.Election.Resign", Access::kWrite),
          MethodOf<etcd::ServeLeader>("v3electionpb.Election.Leader", Access::kRead),
          MethodOf<etcd::ServeObserve>("v3electionpb.Election.Observe", Access::kRead)};
}

}  // namespace quorate::rpc
