// The clients of sim/protocols/ accept what the real protocols say, and nothing else.
#include <gtest/gtest.h>

#include <string>

#include "engine/service/host_view.h"
#include "sim/protocols/etcd_call.h"
#include "sim/protocols/redis_connection.h"
#include "sim/scenario/scenario.h"
#include "sim/world/world.h"

namespace quorate::sim::protocols_test {
namespace {

constexpr const char* kOneNode =
    R"({"format":1,"about":"Test.","time":{"horizon":"2s"},"cluster":{"nodes":1}})";

service::Result ResultWith(OpResult op) {
  service::Result result;
  result.outcome.kind = OutcomeKind::kDone;
  result.body = TxnResult{.results = {std::move(op)}};
  return result;
}

class Protocols : public ::testing::Test {
 protected:
  Protocols() {
    world_.Run();
    node_.view = quorate::ViewOf(*world_.machines().front()->host(), node_.now);
  }
  std::string found() { return world_.shared().verdicts.first().value_or(Violation{}).id; }
  void SendAppend(RedisConnection& redis) {
    ASSERT_TRUE(redis.Send(service::Execute{{AppendOp{"k", "v", true}}}, Relay(), wording_));
  }
  // The session formats `told`, whereas the service has returned `result`.
  void AnswerWith(const service::Result& told, const service::Result& result) {
    RedisConnection redis(client_);
    SendAppend(redis);
    redis.relay().result = told;
    SendAppend(redis);
    redis.OnResult(result);
  }
  std::unique_ptr<EtcdCall> StartPut(const history::Write& write) {
    return EtcdCall::Start(client_, {{HistoryOpOf(write)}}, {kDefaultNamespace, Mode::kStrong},
                           wording_);
  }

  const RunConfig config_ = Draw(ParseScenario(kOneNode, "test").value(), 1);
  const RunSettings settings_{};
  World world_{config_, 1, settings_};
  ProtocolNode node_{world_.shared(), config_.cluster.options};
  ProtocolClient client_{node_, 0};
  Wording wording_{1};
};

TEST_F(Protocols, NoClientUsesOneByDefault) {
  for (std::uint32_t client = 0; client < 100; ++client)
    EXPECT_FALSE(UsesRedis(config_, client) || UsesEtcd(config_, client));
}

TEST_F(Protocols, ARedisReplyMustSayWhatTheResultDoes) {
  AnswerWith(ResultWith({.number = 1}), ResultWith({.number = 1}));
  EXPECT_EQ(found(), "");
  AnswerWith(ResultWith({.number = 2}), ResultWith({.number = 1}));
  EXPECT_EQ(found(), "CONN-14");
}

TEST_F(Protocols, AnUnknownOutcomeMustNotBeToldAsNotApplied) {
  const service::Result unknown{};
  AnswerWith(unknown, unknown);
  EXPECT_EQ(found(), "");
  AnswerWith(service::NotApplied(Refusal::kTimeout), unknown);
  EXPECT_EQ(found(), "CONN-14");
}

TEST_F(Protocols, AnEtcdResponseMustHoldAllRowsOfTheResult) {
  history::Result put{.steps = {{.rows = {{"k", "old", 1, 2, 2}}}}};
  StartPut({"k", "v"})->OnResult(ResultWith({.value = Encode(put)}));
  EXPECT_EQ(found(), "");
  put.steps.front().rows.push_back({"other"});
  StartPut({"k", "v"})->OnResult(ResultWith({.value = Encode(put)}));
  EXPECT_EQ(found(), "CONN-14");
}

TEST_F(Protocols, ARequestThatEtcdRefusesIsNoViolation) {
  EXPECT_EQ(StartPut({.key = "k", .value = "v", .keeps_value = true}), nullptr);
  EXPECT_EQ(found(), "");
}

}  // namespace
}  // namespace quorate::sim::protocols_test
