// What INFO and CONFIG GET report.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "net/resp/table.h"
#include "tests/node/test_client.h"

namespace quorate::info_test {
namespace {

// Empty if INFO has no such field.
std::string Field(TestClient& client, const std::string& name) {
  const std::string info = client.Say({"INFO", "ALL"});
  const std::size_t line = info.find("\n" + name + ":");
  if (line == std::string::npos) return "";
  const std::size_t start = line + name.size() + 2;
  return info.substr(start, info.find('\r', start) - start);
}

// The part of a field that does not depend on time.
std::string Counts(TestClient& client, const std::string& name) {
  std::string value = Field(client, name);
  const std::size_t start = std::min(value.find(",usec="), value.find(",avg_ttl="));
  if (start != std::string::npos) value.erase(start, value.find(",rejected") - start);
  return value;
}

void SetExpiring(TestClient& client, std::size_t keys) {
  std::string commands;
  for (std::size_t i = 0; i < keys; ++i) absl::StrAppend(&commands, "SET k", i, " v EX 9999\r\n");
  client.Send(commands);
}

TEST(Info, HasCommandStatisticsOnlyOnRequest) {
  TestClient client;
  EXPECT_EQ(client.Say({"INFO"}).find("# Commandstats"), std::string::npos);
  EXPECT_NE(client.Say({"INFO", "default", "commandstats"}).find("cmdstat_info:calls=1,"),
            std::string::npos);
  EXPECT_EQ(client.Say({"INFO", "keyspace"}), "$12\r\n# Keyspace\r\n\r\n");
  EXPECT_EQ(client.Say({"INFO", "nothing"}), "$0\r\n\r\n");
}

TEST(Info, CountsCallsRejectionsAndFailures) {
  TestClient client;
  client.Send("SET a x\r\nINCR a\r\nINCR b\r\nINCR\r\nNIX\r\nSELECT 99\r\nMGET a b c\r\n");
  EXPECT_EQ(Field(client, "total_commands_processed"), "5");
  EXPECT_EQ(Field(client, "total_error_replies"), "4");
  EXPECT_EQ(Counts(client, "cmdstat_incr"), "calls=2,rejected_calls=1,failed_calls=1");
  EXPECT_EQ(Counts(client, "cmdstat_select"), "calls=1,rejected_calls=0,failed_calls=1");
  EXPECT_EQ(Field(client, "cmdstat_get"), "");
  EXPECT_EQ(Field(client, "keyspace_hits"), "2");
  EXPECT_EQ(Field(client, "keyspace_misses"), "1");
}

TEST(Info, RatesAreThoseOfTheLastCompleteSecond) {
  const CommandInfo* const ping = FindCommand("ping");
  const auto at = [](std::int64_t ms) { return MonoTime() + Milliseconds(ms); };
  ServerStats stats;
  for (const int ms : {5100, 5200, 5900, 6100}) stats.CountCall(ping, "+PONG\r\n", at(ms));
  EXPECT_EQ(stats.CallsPerSecond(at(6500)), 3U);
  EXPECT_EQ(stats.CallsPerSecond(at(7500)), 1U);
  EXPECT_EQ(stats.CallsPerSecond(at(8500)), 0U);
}

TEST(Info, CountsTheKeysOfEachNamespace) {
  TestClient client;
  client.Say({"NS.CREATE", "carts", "eventual"});
  client.Send("SET a 1\r\nSET b 1 EX 100\r\nSET c 1 EX 300\r\nSELECT 1\r\nSET d 1 EX 100\r\n");
  client.Send("SET e 1\r\nDEL d\r\nSELECT 0\r\n");
  EXPECT_EQ(Field(client, "db1"), "keys=1,expires=0,avg_ttl=0");
  EXPECT_EQ(Counts(client, "db0"), "keys=3,expires=2");
  const std::string line = Field(client, "db0");
  EXPECT_NEAR(std::stod(line.substr(line.rfind('=') + 1)), 200'000, 5'000);
  client.Say({"PERSIST", "c"});
  EXPECT_EQ(Counts(client, "db0"), "keys=3,expires=1");
  client.node().Run(Seconds(101));
  EXPECT_EQ(Counts(client, "db0"), "keys=2,expires=0");
  EXPECT_EQ(client.Say({"CONFIG", "GET", "databases"}), "*2\r\n$9\r\ndatabases\r\n$4\r\n1000\r\n");
}

TEST(Info, CountsManyExpiringKeysInTheBackground) {
  TestClient client;
  BackgroundJob job;
  client.node().context().run_in_background = [&job](BackgroundJob next) { job = std::move(next); };
  const auto await = [&](const std::string& expected) {
    EXPECT_NE(Counts(client, "db0"), expected);
    while (job) std::exchange(job, nullptr)()();
    EXPECT_EQ(Counts(client, "db0"), expected);
  };
  SetExpiring(client, 3000);
  EXPECT_EQ(Counts(client, "db0"),
            absl::StrCat("keys=3000,expires=", ExpiryCounter::kMaxRowsAtOnce));
  await("keys=3000,expires=3000");
  client.Say({"PERSIST", "k1"});
  client.node().Run(Seconds(10));
  await("keys=3000,expires=2999");
}

TEST(Info, ListsOnlyNamespacesThatTheUserMayRead) {
  TestClient client;
  client.Say({"NS.CREATE", "carts", "strong"});
  client.Send("SET a 1\r\nSELECT 1\r\nSET b 1\r\n");
  client.node().SetUsers(Users());
  client.session().state().user =
      std::make_shared<const User>(User{"ann", "", {{"carts", Grant::kRead}}});
  EXPECT_EQ(Field(client, "db0"), "");
  EXPECT_EQ(Counts(client, "db1"), "keys=1,expires=0");
}

TEST(Info, CountsClientsThatAreBlockedInWait) {
  TestClient client;
  TestClient waiting(client.node());
  waiting.Write("WAIT 5 0\r\n");
  EXPECT_EQ(Field(client, "connected_clients"), "2");
  EXPECT_EQ(Field(client, "blocked_clients"), "1");
  waiting.Read();
  EXPECT_EQ(Field(client, "blocked_clients"), "0");
}

}  // namespace
}  // namespace quorate::info_test
