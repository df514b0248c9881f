// Fallback through the service of node 3, in a cluster that the test steps.
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "engine/health/route.h"
#include "engine/service/service.h"
#include "tests/cluster/cluster.h"

namespace quorate::service {
namespace {

class FallbackService : public ::testing::Test {
 protected:
  static constexpr NodeId kPeer{1};
  static constexpr NodeId kSelf{3};
  static constexpr GroupId kGroup = kDefaultNamespace;

  FallbackService() : cluster_(3) {
    cluster_.Run(Seconds(2));
    cluster_.Feed(cluster_.LeaderOf(), TransferLeadership{kGroup, kPeer});
    cluster_.Run(Milliseconds(100));
    Connect(kSelf);
  }

  void Connect(NodeId node) {
    node_ = node;
    sent_.clear();
    service_ = std::make_unique<Service>(cluster_.options(), Limits());
    service_->Attach(*cluster_.host(node));
    client_ = service_->Open();
  }
  void Restart() {
    cluster_.Restart(kSelf);
    Connect(kSelf);
    cluster_.Run(Seconds(1));
  }
  void Turn() {
    for (const ClientRequest& request : service_->TakeRequests(cluster_.now()))
      sent_[cluster_.Ask(node_, request)] = request.id;
    cluster_.Settle();
    std::erase_if(sent_, [&](const auto& one) {
      const Cluster::Answer* const answer = cluster_.AnswerTo(one.first);
      if (answer != nullptr) service_->Answer(one.second, answer->outcome);
      return answer != nullptr;
    });
    service_->Advance(cluster_.now());
    service_->TakeReady();
  }
  Result Await(ConnectionId client) {
    for (int turn = 0; turn < 1000; ++turn) {
      Turn();
      if (std::optional<Result> result = service_->TakeResult(client)) return *std::move(result);
      if (!service_->HasWork()) cluster_.Pass(Milliseconds(10));
    }
    ADD_FAILURE() << "no result";
    return {};
  }
  Result Call(Request request) {
    service_->Submit(client_, std::move(request));
    return Await(client_);
  }
  Result Do(std::initializer_list<TxnOp> ops) { return Call(Execute{ops}); }
  static std::string Shown(const Result& result) {
    if (!result.is_done()) return NameOf(result.outcome.refusal);
    const OpResult& op = std::get<TxnResult>(result.body).results.front();
    return op.status == OpStatus::kOk ? op.value.value_or("ok") : "nil";
  }
  std::string Set(std::string_view key, std::string_view value, Ttl ttl = {}) {
    return Shown(Do({PutOp{key, value, ttl}}));
  }
  std::string Value(std::string_view key) { return Shown(Do({GetOp{key}})); }
  void SetAtMajority(const std::string& key, const std::string& value) {
    const RequestId request = cluster_.AskPut(kPeer, key, value);
    cluster_.Run(Milliseconds(100));
    ASSERT_EQ(cluster_.AnswerTo(request)->outcome.kind, OutcomeKind::kDone);
  }

  void Allow(Duration after = {}) {
    ASSERT_EQ(std::get<LateReply>(Call(ChangeFallback{kGroup, true, after}).body).status,
              LateStatus::kDone);
    cluster_.Run(Milliseconds(200));
  }
  FallbackObstacle Start() { return std::get<FallbackObstacle>(Call(StartFallback{kGroup}).body); }
  void Isolate() {
    cluster_.Isolate(kSelf);
    cluster_.Run(Seconds(1));
  }
  void Enter() {
    Allow();
    Isolate();
    ASSERT_EQ(Start(), FallbackObstacle::kNone);
  }
  void Heal() {
    cluster_.Heal();
    cluster_.Run(Seconds(1));
  }
  // The node follows its leader again, but its late writes do not arrive.
  void HealWithoutDrain(const std::function<void()>& after_step = [] {}) {
    cluster_.Heal();
    for (int i = 0; i < 100; ++i) {
      cluster_.Pass(Milliseconds(10));
      while (!cluster_.packets().empty()) {
        if (std::holds_alternative<Forward>(cluster_.packets().front().message.message)) {
          cluster_.Drop(0);
        } else {
          cluster_.Deliver(0);
        }
        do {
          after_step();
        } while (cluster_.Sync(kSelf) || cluster_.Work(kSelf) || cluster_.Work(kPeer));
      }
    }
  }
  const Replica& replica() { return cluster_.host(kSelf)->replica(); }
  FallbackPhase phase() { return replica().fallback().StatusOf(kGroup).phase; }
  const LateState& late() { return cluster_.raft(kPeer).late(); }

  Cluster cluster_;
  NodeId node_;
  std::unique_ptr<Service> service_;
  ConnectionId client_;
  std::map<RequestId, RequestId> sent_;
};

TEST_F(FallbackService, StartsOnlyIfAllowedAndWithoutALeader) {
  EXPECT_EQ(Start(), FallbackObstacle::kNotAllowed);
  Allow();
  EXPECT_EQ(Start(), FallbackObstacle::kHasLeader);
  Isolate();
  EXPECT_EQ(std::get<FallbackObstacle>(Call(StartFallback{kGroup, true}).body),
            FallbackObstacle::kNone);
  EXPECT_EQ(Do({PutOp{"k", "v"}}).outcome.refusal, Refusal::kNoLeader);
  EXPECT_EQ(Start(), FallbackObstacle::kNone);
  EXPECT_TRUE(Do({PutOp{"k", "v"}}).outcome.by_fallback);
  Heal();
  const Result read = Do({GetOp{"k"}});
  EXPECT_EQ(Shown(read), "v");
  EXPECT_FALSE(read.outcome.by_fallback);
  Isolate();
  EXPECT_EQ(phase(), FallbackPhase::kOff);
}

TEST_F(FallbackService, TheTimerMakesTheNodeReadyButNotTheSentinelTarget) {
  Allow(Seconds(2));
  Isolate();
  const HealthMonitor& health = cluster_.host(kSelf)->health();
  EXPECT_STREQ(health.WhyNotReady(replica(), kGroup, cluster_.now().mono), "no leader");
  cluster_.Run(Seconds(2));
  for (const GroupId group : {kGroup, kSystemGroup})
    EXPECT_STREQ(health.WhyNotReady(replica(), group, cluster_.now().mono), nullptr);
  EXPECT_EQ(RouteOf(replica(), health, kGroup, cluster_.now().mono), (Route{{}, false, true}));
  Start();
  EXPECT_EQ(RouteOf(replica(), health, kGroup, cluster_.now().mono), (Route{kSelf, false, true}));
}

TEST_F(FallbackService, AnElectionDoesNotStartTheShortestTimer) {
  Allow(Milliseconds(1));
  cluster_.Crash(kPeer);
  for (int i = 0; i < 100; ++i) {
    cluster_.Run(Milliseconds(10));
    ASSERT_EQ(phase(), FallbackPhase::kOff);
  }
}

TEST_F(FallbackService, APipelineKeepsItsOrderBesideAPinnedConnection) {
  Set("old", "0");
  Enter();
  const ConnectionId pinned = service_->Open();
  service_->SetScope(pinned, {kGroup, Mode::kStrong});
  const std::vector<std::pair<OwnedTxn, std::string>> pipeline = {
      {{PutOp{"a", "1"}, PutOp{"b", "1"}}, "ok"},
      {{DeleteOp{"b"}}, "ok"},
      {{DeleteOp{"b"}}, "nil"},
      {{GetOp{"a"}}, "1"},
      {{PutOp{"a", "2"}}, "ok"},
      {{IncrementOp{"a", 1}}, "needs-quorum"},
      {{GetOp{"a"}}, "2"},
      {{GetOp{"old"}}, "0"},
      {{DeleteOp{"old"}}, "ok"},
      {{GetOp{"old"}}, "nil"},
      {{DeleteOp{"never"}}, "nil"}};
  for (const auto& [txn, shown] : pipeline) {
    service_->Submit(client_, Execute{txn});
    service_->Submit(pinned, Execute{txn});
  }
  for (const auto& [txn, shown] : pipeline) {
    EXPECT_EQ(Shown(Await(client_)), shown) << Render(*txn);
    EXPECT_EQ(Await(pinned).outcome.refusal, Refusal::kNoLeader) << Render(*txn);
  }
  Heal();
  EXPECT_EQ(Value("a"), "2");
  EXPECT_EQ(Value("old"), "nil");
  EXPECT_EQ(late().listed, 0U);
}

TEST_F(FallbackService, RefusesAllElseAtOnce) {
  Enter();
  const PutOp put{"k", "v"};
  const GetOp get{"k"};
  const std::vector<Request> refused = {
      Execute{{GuardOp{{"k"}}, put}},
      Execute{OwnedTxn(Txn{{{"k"}}, {put}, {}})},
      Execute{{get, put}},
      Execute{{get, DeleteOp{"k"}}},
      Execute{{PutOp{"k", "v", {Ttl::Kind::kKeep}}}},
      Execute{{ExpireOp{.key = "k", .ttl = {Ttl::Kind::kRelative, 9}, .if_later = true}}},
      Execute{{IncrementOp{"k", 1}}},
      Execute{{AppendOp{"k", "v"}}},
      Execute{{LeasedPutOp{"k", "v", 1}}},
      Execute{{RangeOp{}}},
      Execute{{CountOp{}}},
      Execute{{DeleteRangeOp{}}},
      Execute{{get}, Consistency::kLinearizable},
      Execute{{get}, Consistency::kQuorum},
      Execute{.txn = {get}, .max_lag = Seconds(60)},
      Execute{.txn = {put}, .copies = kQuorumOfCopies},
      Execute{.txn = {put}, .request_id = WriteId{SessionId(1), SessionSeq(1)}},
      Watch{{"k"}}};
  const MonoTime start = cluster_.now().mono;
  for (const Request& request : refused)
    EXPECT_EQ(Shown(Call(request)), "needs-quorum") << &request - refused.data();
  EXPECT_EQ(Call(Execute{.txn = {put}, .uses_watches = true}).failure, Failure::kWatchFailed);
  EXPECT_EQ(cluster_.now().mono, start);
  const RequestId direct = cluster_.Ask(kSelf, RequestKind::kFallbackWrite, kGroup,
                                        BatchOf({}, Txn{{{"k"}}, {put}, {}}));
  EXPECT_EQ(cluster_.AnswerTo(direct)->outcome.refusal, Refusal::kMalformed);
  EXPECT_EQ(replica().fallback().bytes(), 0U);
}

TEST_F(FallbackService, AForwardedWriteStaysInDoubt) {
  Allow(Milliseconds(1));
  Set("k", "1");
  cluster_.Run(Milliseconds(100));
  cluster_.Isolate(kSelf);
  EXPECT_EQ(Do({PutOp{"k", "2"}}).outcome.kind, OutcomeKind::kUnknown);
  cluster_.Run(Milliseconds(100));
  EXPECT_EQ(Value("k"), "1");
}

TEST_F(FallbackService, NoReplyShowsAWriteBeforeItsSync) {
  Enter();
  cluster_.HoldDisk(kSelf);
  const ConnectionId reader = service_->Open();
  service_->Submit(client_, Execute{{PutOp{"k", "v"}}});
  Turn();
  service_->Submit(reader, Execute{{GetOp{"k"}}});
  Turn();
  EXPECT_FALSE(service_->connection(client_).has_result());
  EXPECT_FALSE(service_->connection(reader).has_result());
  cluster_.ReleaseDisk(kSelf);
  EXPECT_EQ(Shown(Await(client_)), "ok");
  EXPECT_EQ(Shown(Await(reader)), "v");
}

TEST_F(FallbackService, KeysExpireWithoutALeader) {
  Set("stored", "v", {Ttl::Kind::kRelative, 2000});
  Enter();
  Set("own", "v", {Ttl::Kind::kRelative, 500});
  EXPECT_EQ(Value("stored") + Value("own"), "vv");
  cluster_.Run(Seconds(1));
  EXPECT_EQ(Value("stored") + Value("own"), "nilnil");
}

TEST_F(FallbackService, SurvivesRestartsWithoutAQuorum) {
  Allow();
  Set("strong", "s");
  cluster_.Run(Milliseconds(200));
  cluster_.Isolate(kSelf);
  Restart();
  EXPECT_EQ(Start(), FallbackObstacle::kNone);
  EXPECT_EQ(Value("strong"), "s");
  for (int i = 0; i < 300; ++i) Set("k", std::to_string(i));
  const std::size_t bytes = replica().fallback().bytes();
  Restart();
  EXPECT_EQ(replica().fallback().bytes(), bytes);
  EXPECT_EQ(Value("k"), "299");
  EXPECT_EQ(RouteOf(replica(), cluster_.host(kSelf)->health(), kGroup, cluster_.now().mono),
            (Route{kSelf, false, true}));
  EXPECT_TRUE(Do({PutOp{"strong", "late", {Ttl::Kind::kRelative, 60'000}}}).outcome.unverified);
  Heal();
  EXPECT_EQ(Value("strong"), "late");
  EXPECT_EQ(late().applied, 301U);
}

TEST_F(FallbackService, AKeyKeepsItsBaseWhileTheOverlayHidesANewLock) {
  Enter();
  Set("lock", "mine");
  SetAtMajority("lock", "theirs");
  SetAtMajority("other", "theirs");
  HealWithoutDrain();
  Isolate();
  EXPECT_EQ(Value("lock") + Value("other"), "minetheirs");
  Do({PutOp{"lock", "again"}, PutOp{"other", "again"}});
  Heal();
  EXPECT_EQ(Value("lock") + Value("other"), "theirsagain");
  EXPECT_EQ(late().listed, 2U);
}

TEST_F(FallbackService, EveryUnpinnedConnectionWaitsForTheDrain) {
  Enter();
  Set("k", "1");
  HealWithoutDrain();
  ASSERT_EQ(phase(), FallbackPhase::kDraining);
  client_ = service_->Open();
  Do({IncrementOp{"k", 1}});
  EXPECT_EQ(Value("k"), "2");
}

TEST_F(FallbackService, TheDrainEndsInTheStepThatDropsItsNamespace) {
  cluster_.Ask(kPeer, RequestKind::kCatalogue, kSystemGroup,
               EncodeCatalogueCommand(CreateNamespace{"carts"}));
  cluster_.Run(Seconds(2));
  const GroupId carts = replica().catalogue().namespaces().rbegin()->first;
  cluster_.Feed(cluster_.LeaderOf(carts), TransferLeadership{carts, kPeer});
  cluster_.Feed(cluster_.LeaderOf(kSystemGroup), TransferLeadership{kSystemGroup, kPeer});
  cluster_.Run(Seconds(1));
  Call(ChangeFallback{carts, true});
  cluster_.Run(Milliseconds(200));
  Isolate();
  Call(StartFallback{carts});
  service_->Select(client_, {.group = carts});
  ASSERT_EQ(Set("k", "v"), "ok");
  cluster_.Ask(kPeer, RequestKind::kCatalogue, kSystemGroup,
               EncodeCatalogueCommand(DropNamespace{carts}));
  cluster_.Run(Seconds(1));
  HealWithoutDrain([&] {
    const bool is_off = replica().fallback().StatusOf(carts).phase == FallbackPhase::kOff;
    EXPECT_EQ(is_off, replica().group(carts) == nullptr);
  });
  EXPECT_EQ(replica().group(carts), nullptr);
  EXPECT_EQ(Value("k"), NameOf(Refusal::kNoSuchNamespace));
}

TEST_F(FallbackService, OnlyRequestsForItsKeysWaitForTheDrain) {
  Enter();
  Set("k", "1");
  HealWithoutDrain();
  ASSERT_EQ(phase(), FallbackPhase::kDraining);
  const auto reaches_engine = [&](ConnectionId client, const TxnOp& op) {
    service_->Submit(client, Execute{{op}});
    const std::vector<ClientRequest> requests = service_->TakeRequests(cluster_.now());
    Token token;
    return requests.size() == 1 && Decode(requests[0].token.bytes(), token) &&
           !LacksLateWrites(*replica().group(kGroup), replica().catalogue(), token);
  };
  EXPECT_TRUE(reaches_engine(client_, GetOp{"other"}));
  EXPECT_TRUE(reaches_engine(client_, IncrementOp{"counter", 1}));
  EXPECT_FALSE(reaches_engine(service_->Open(), GetOp{"k"}));
  EXPECT_FALSE(reaches_engine(service_->Open(), RangeOp{}));
}

TEST_F(FallbackService, OnlyTheTransactionsOfARunThatHaveItsKeysWait) {
  Enter();
  Set("k", "1");
  HealWithoutDrain();
  service_->Submit(client_, Execute{{GetOp{"a"}}});
  for (const char* const key : {"k", "b"}) ASSERT_TRUE(service_->Extend(client_, GetOp{key}));
  const std::vector<ClientRequest> requests = service_->TakeRequests(cluster_.now());
  ASSERT_EQ(requests.size(), 1U);
  sent_[cluster_.Ask(node_, requests[0])] = requests[0].id;
  for (const char* const value : {"nil", "1"}) EXPECT_EQ(Shown(Await(client_)), value);
}

TEST_F(FallbackService, RefreshesKeepKeysAliveBeyondTheirFirstExpiryTime) {
  constexpr Ttl kTtl{Ttl::Kind::kRelative, 3000};
  Set("stored", "s", kTtl);
  Set("persisted", "p", kTtl);
  Enter();
  Set("own", "o", kTtl);
  EXPECT_EQ(Shown(Do({ExpireOp{.key = "persisted", .if_expiring = true}})), "ok");
  EXPECT_EQ(Shown(Do({ExpireOp{"absent", kTtl}})), "nil");
  for (int second = 0; second < 5; ++second) {
    EXPECT_EQ(Shown(Do({GetOp{"stored"}, ExpireOp{"stored", kTtl}})), "s");
    EXPECT_EQ(Shown(Do({ExpireOp{"own", kTtl}})), "ok");
    cluster_.Run(Seconds(1));
  }
  Heal();
  EXPECT_EQ(Value("stored") + Value("persisted") + Value("own") + Value("absent"), "sponil");
  EXPECT_EQ(late().listed, 0U);
}

TEST_F(FallbackService, MemoryAndLogFollowTheLiveKeys) {
  cluster_.options().max_fallback_bytes = 20'000;
  cluster_.log(kSelf).DropOriginPrefixes();
  Restart();
  Enter();
  const std::string padding(500, 'x');
  ASSERT_EQ(Set("cold", "first"), "ok");
  ASSERT_EQ(Shown(Do({DeleteOp{"deleted"}})), "nil");
  ASSERT_EQ(Set("deleted", "brief", {Ttl::Kind::kRelative, 5}), "ok");
  for (int i = 0; i < 1000; ++i) {
    ASSERT_EQ(Set("hot" + std::to_string(i % 5), padding + std::to_string(i)), "ok");
    ASSERT_EQ(Set("brief" + std::to_string(i), padding, {Ttl::Kind::kRelative, 5}), "ok");
    cluster_.Run(Milliseconds(10));
    if (i == 500) Restart();
  }
  Restart();
  EXPECT_EQ(Value("cold") + Value("hot4"), "first" + padding + "999");
  const std::array<std::string_view, 1> deleted{"deleted"};
  EXPECT_TRUE(replica().fallback().MayHaveWritten(kGroup, deleted));
  Heal();
  EXPECT_EQ(Value("cold") + Value("hot4") + Value("brief0"), "first" + padding + "999nil");
  EXPECT_LT(late().applied, 100U);
  EXPECT_EQ(late().listed + late().lost + late().holds.size(), 0U);
}

TEST_F(FallbackService, ATokenWaitsForItsWriteOnOtherNodes) {
  Enter();
  Token token;
  ASSERT_TRUE(Decode(TokenOf(Do({PutOp{"k", "v"}}).outcome).bytes(), token));
  const Execute read{.txn = {GetOp{"k"}}, .at_least = token};
  EXPECT_EQ(Shown(Call(read)), "v");
  EXPECT_EQ(std::get<Replicas>(Call(AwaitReplicas{1, Milliseconds(50)}).body).count, 0U);
  token.seen.Raise(kLogOrigin, OriginSeq(1000));
  EXPECT_EQ(Call(Execute{.txn = {GetOp{"k"}}, .at_least = token}).outcome.refusal,
            Refusal::kBehind);
  Connect(kPeer);
  EXPECT_EQ(Shown(Call(read)), "late-pending");
  cluster_.Heal();
  EXPECT_EQ(Shown(Call(read)), "v");
}

TEST_F(FallbackService, ATokenWaitsAlthoughItsConnectionHasSeenALaterEra) {
  Enter();
  Token token;
  ASSERT_TRUE(Decode(TokenOf(Do({PutOp{"k", "v"}}).outcome).bytes(), token));
  Connect(kPeer);
  Call(ChangeFallback{kGroup, false});
  Call(SwitchNamespace{kGroup, Mode::kEventual, {}, {}, true});
  ASSERT_FALSE(Do({PutOp{"other", "v"}}).outcome.token.empty());
  Call(SwitchNamespace{kGroup, Mode::kStrong, {}, {kSelf}});
  cluster_.Run(Seconds(2));
  const Execute read{.txn = {GetOp{"k"}}, .at_least = token};
  EXPECT_EQ(Shown(Call(read)), "late-pending");
  Heal();
  EXPECT_EQ(Shown(Call(read)), "v");
}

TEST_F(FallbackService, AReadWithATokenOfALaterEraWaitsForTheLateWritesOfItsConnection) {
  Call(SwitchNamespace{kGroup, Mode::kEventual, {}});
  cluster_.Run(Seconds(1));
  Isolate();
  ASSERT_EQ(Set("k", "v"), "ok");
  // The read is admitted in the eventual era, and sent again after it.
  service_->Submit(client_, Execute{.txn = {GetOp{"k"}}, .at_least = Token{2, {}}});
  const std::vector<ClientRequest> requests = service_->TakeRequests(cluster_.now());
  ASSERT_EQ(requests.size(), 1U);
  const ConnectionId reader = client_;
  std::unique_ptr<Service> own = std::move(service_);
  Connect(kPeer);
  Call(SwitchNamespace{kGroup, Mode::kStrong, {}, {kSelf}});
  service_ = std::move(own);
  node_ = kSelf;
  for (int second = 0; second < 3; ++second) HealWithoutDrain();
  ASSERT_EQ(replica().group(kGroup)->mode().era, 2U);
  service_->Answer(requests.front().id, {OutcomeKind::kNotApplied, Refusal::kSwitching, {}, {}});
  EXPECT_EQ(Shown(Await(reader)), "v");
}

TEST_F(FallbackService, AWaitDoesNotCountAMemberThatASwitchLeavesOutMeanwhile) {
  Connect(kPeer);
  Call(SwitchNamespace{kGroup, Mode::kEventual, {}});
  cluster_.Run(Seconds(1));
  Isolate();
  ASSERT_EQ(Set("k", "v"), "ok");
  service_->Submit(client_, AwaitReplicas{2, Seconds(3)});
  Turn();
  const ConnectionId waiting = std::exchange(client_, service_->Open());
  Call(SwitchNamespace{kGroup, Mode::kStrong, {}, {kSelf}});
  EXPECT_EQ(std::get<Replicas>(Await(waiting).body).count, 1U);
  EXPECT_EQ(cluster_.host(kPeer)->replica().group(kGroup)->mode().mode, Mode::kStrong);
}

TEST_F(FallbackService, AWaitInALaterEventualEraCountsOnlyCopiesOfTheLateRecords) {
  Enter();
  ASSERT_EQ(Set("k", "v"), "ok");
  Connect(kPeer);
  Call(ChangeFallback{kGroup, false});
  Call(SwitchNamespace{kGroup, Mode::kEventual, {}, {}, true});
  Connect(kSelf);
  for (int second = 0; second < 3; ++second) HealWithoutDrain();
  ASSERT_NE(replica().era(kGroup), nullptr);
  const auto copies = [&] {
    return std::get<Replicas>(Call(AwaitReplicas{2, Duration()}).body).count;
  };
  cluster_.Isolate(NodeId(2));
  EXPECT_EQ(copies(), 0U);
  cluster_.Run(Seconds(8));
  EXPECT_EQ(copies(), 1U);
  Heal();
  cluster_.Run(Seconds(3));
  EXPECT_EQ(copies(), 2U);
}

TEST_F(FallbackService, AFullOverlayRefusesWritesUntilItDrains) {
  cluster_.options().max_fallback_bytes = 2000;
  Restart();
  Enter();
  const std::string large(1000, 'x');
  EXPECT_EQ(Set("k", large), "ok");
  EXPECT_EQ(Set("other", large), "fallback-full");
  EXPECT_EQ(Set("k", large + "y"), "ok");
  EXPECT_EQ(Value("k"), large + "y");
  Heal();
  EXPECT_EQ(replica().fallback().bytes(), 0U);
}

TEST_F(FallbackService, AFullDiskAcceptsOnlyTheDeletesOfABatch) {
  Set("k", "v");
  Enter();
  cluster_.Feed(kSelf, DiskSpace{Space::kTight});
  service_->Submit(client_, Execute{{PutOp{"new", "v"}}});
  service_->Submit(client_, Execute{{DeleteOp{"k"}}});
  EXPECT_EQ(Await(client_).outcome.refusal, Refusal::kNoSpace);
  EXPECT_EQ(Shown(Await(client_)), "ok");
}

TEST_F(FallbackService, ADenialEndsItButKeepsItsWrites) {
  Enter();
  Set("k", "v");
  Connect(kPeer);
  ASSERT_EQ(std::get<LateReply>(Call(ChangeFallback{kGroup}).body).status, LateStatus::kDone);
  Connect(kSelf);
  HealWithoutDrain();
  Isolate();
  EXPECT_EQ(Start(), FallbackObstacle::kNotAllowed);
  EXPECT_EQ(Do({GetOp{"k"}}).outcome.refusal, Refusal::kNoLeader);
  Heal();
  EXPECT_EQ(Value("k"), "v");
}

TEST_F(FallbackService, ShowsAStrongWriteThatWasAcknowledgedBeforeTheNodeHadSyncedIt) {
  Set("k", "old");
  Allow();
  cluster_.HoldDisk(kSelf);
  ASSERT_EQ(Set("k", "strong"), "ok");
  cluster_.ReleaseDisk(kSelf);
  Isolate();
  ASSERT_EQ(Start(), FallbackObstacle::kNone);
  EXPECT_EQ(Value("k"), "strong");
  EXPECT_EQ(Set("k", "late"), "ok");
  Heal();
  EXPECT_EQ(Value("k"), "late");
}

TEST_F(FallbackService, RefusesOnlyTheConnectionWhoseStrongWriteTheNodeLacks) {
  Set("k", "old");
  Allow();
  service_->Submit(client_, Execute{{PutOp{"k", "strong"}}});
  for (const ClientRequest& request : service_->TakeRequests(cluster_.now()))
    sent_[cluster_.Ask(kSelf, request)] = request.id;
  while (!cluster_.packets().empty()) {
    const Cluster::Packet& next = cluster_.packets().front();
    if (next.to == kSelf && std::holds_alternative<AppendRequest>(next.message.message)) {
      cluster_.Drop(0);
    } else {
      cluster_.Deliver(0);
    }
    while (cluster_.Sync(kPeer) || cluster_.Sync(NodeId(2)) || cluster_.Work(kPeer)) {
    }
  }
  Isolate();
  ASSERT_EQ(Shown(Await(client_)), "ok");
  ASSERT_EQ(Start(), FallbackObstacle::kNone);
  EXPECT_EQ(Value("k"), "behind");
  EXPECT_EQ(Set("k", "late"), "behind");
  const ConnectionId other = service_->Open();
  service_->Submit(other, Execute{{GetOp{"k"}}});
  EXPECT_EQ(Shown(Await(other)), "old");
  service_->Select(client_, {kGroup});  // as for the next gRPC call
  EXPECT_EQ(Value("k"), "old");
  EXPECT_EQ(Set("k", "late"), "ok");
  Heal();
  EXPECT_EQ(Value("k"), "late");
}

}  // namespace
}  // namespace quorate::service
