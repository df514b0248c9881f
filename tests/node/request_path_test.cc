// Transactions, batching, limits and backpressure, from RESP bytes to the state machine.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

#include "tests/engine/manual_loader.h"
#include "tests/node/test_client.h"

namespace quorate::request_path_test {
namespace {

using Line = std::vector<std::string>;

Line WithKeys(const std::string& command, int count, const std::optional<std::string>& value = {}) {
  Line line = {command};
  for (int i = 0; i < count; ++i) {
    line.push_back("key" + std::to_string(i));
    if (value) line.push_back(*value);
  }
  return line;
}

std::string Repeated(std::string_view text, int count) {
  std::string all;
  for (int i = 0; i < count; ++i) all += text;
  return all;
}

std::uint64_t LastIndex(TestNode& node) {
  return node.replica().group(kDefaultNamespace)->log().last().index.value();
}

std::deque<TestClient> ClientsOf(TestNode& node, int count) {
  std::deque<TestClient> clients;
  for (int i = 0; i < count; ++i) clients.emplace_back(node);
  return clients;
}

TEST(RequestPath, AColdReadDelaysOnlyItsOwnConnection) {
  ManualLoader loader;
  TestNode node;
  node.service().SetLoader(loader);
  std::deque<TestClient> clients = ClientsOf(node, 2);
  const MonoTime start = node.context().now.mono;
  clients[0].Write("GET cold\n");
  EXPECT_EQ(clients[1].Send("GET hot\n"), "$-1\r\n");
  EXPECT_EQ(clients[1].Send("SET cold 1\n"), "+OK\r\n");
  ++loader.finished;
  EXPECT_EQ(clients[0].Read(), "$1\r\n1\r\n");
  EXPECT_LT((node.context().now.mono - start).ns, Options().election_timeout_max.ns);
}

TEST(RequestPath, AReadStopsWaitingForALoadThatHangs) {
  ManualLoader loader;
  TestClient client;
  NodeContext& context = client.node().context();
  client.node().service().SetLoader(loader);
  const MonoTime start = context.now.mono;
  EXPECT_EQ(client.Send("GET cold\nSET cold 1\n"), "$-1\r\n+OK\r\n");
  EXPECT_GE((context.now.mono - start).ns, Options().election_timeout_max.ns);
}

TEST(RequestPath, ContendingTransactionsShareOneLogEntryAndAllSucceed) {
  TestNode node;
  std::deque<TestClient> clients = ClientsOf(node, 200);
  clients[0].Send("SET k 0\n");
  const std::uint64_t before = LastIndex(node);
  for (TestClient& client : clients) client.Write("MULTI\nINCR k\nEXPIRE k 100\nEXEC\n");
  int sum = 0;
  for (TestClient& client : clients)
    EXPECT_EQ(client.Read(),
              "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:" + std::to_string(++sum) + "\r\n:1\r\n");
  EXPECT_EQ(LastIndex(node), before + 1);
}

TEST(RequestPath, ALargeCommandIsOneLogEntry) {
  TestClient client;
  client.Send("SET other 1\n");
  const std::uint64_t before = LastIndex(client.node());
  EXPECT_EQ(client.Say(WithKeys("MSET", 10'000, std::string(1678, 'v'))), "+OK\r\n");
  EXPECT_GT(client.Say(WithKeys("MGET", 10'000)).size(), std::size_t{16} << 20);
  EXPECT_EQ(client.Say(WithKeys("DEL", 10'001)), ":10000\r\n");
  EXPECT_EQ(LastIndex(client.node()), before + 2);
}

TEST(RequestPath, BeyondTheLimitsNothingIsAppliedAndTheConnectionStays) {
  Settings settings;
  settings.engine.kv.max_txn_operations = 10;
  settings.engine.kv.max_txn_bytes = 1000;
  TestClient client(settings);
  for (const Line& line : {WithKeys("MSET", 11, "v"), WithKeys("DEL", 11), WithKeys("MGET", 5000),
                           WithKeys("MSET", 2, std::string(600, 'v')),
                           WithKeys("MSET", 2, std::string(100'000, 'v'))}) {
    EXPECT_TRUE(client.Say(line).starts_with("-TOOBIG")) << line[0] << line.size();
    EXPECT_EQ(client.Send("DBSIZE\n"), ":0\r\n");
  }
  EXPECT_TRUE(client.Send("MULTI\n" + Repeated("INCR k\n", 11) + "EXEC\n")
                  .ends_with("-EXECABORT Transaction discarded because of previous errors.\r\n"));
  for (const int keys : {11, 5000}) {
    EXPECT_TRUE(client.Say(WithKeys("WATCH", keys)).starts_with("-TOOBIG"));
    EXPECT_TRUE(client.Send("MULTI\nINCR k\nEXEC\n").starts_with("+OK\r\n+QUEUED\r\n-EXECABORT"));
  }
  EXPECT_EQ(client.Send("MULTI\nINCR k\nEXEC\n"), "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n");
}

TEST(RequestPath, ARefusedTransactionDoesNotAffectTheOthersOfItsBatch) {
  for (const char* const mode : {"strong", "eventual"}) {
    TestClient client;
    client.Say({"NS.MODE", "default", mode});
    client.Send("NS.QUOTA default 1 0\n");
    const std::string replies = client.Send("SET a 1\nSET b 1\nSET a 2\nGET a\n");
    EXPECT_TRUE(replies.starts_with("+OK\r\n-OVERQUOTA")) << mode << replies;
    EXPECT_TRUE(replies.ends_with("\r\n+OK\r\n$1\r\n2\r\n")) << mode << replies;
  }
}

TEST(RequestPath, ConcurrentEventualDeletesCountEachKeyOnce) {
  TestNode node;
  std::deque<TestClient> clients = ClientsOf(node, 2);
  clients[0].Send("NS.MODE default eventual\nMSET a 1 b 1\n");
  for (TestClient& client : clients) client.Write("DEL a b\n");
  EXPECT_EQ(clients[0].Read(), ":2\r\n");
  EXPECT_EQ(clients[1].Read(), ":0\r\n");
}

TEST(RequestPath, AnEventualNamespaceTakesTransactionsOfUnconditionalWrites) {
  TestClient client;
  client.Send("NS.MODE default eventual\n");
  EXPECT_TRUE(client.Send("MULTI\nSET a 1 EX 100\nSET a 2 KEEPTTL\nDEL b\nEXEC\nTTL a\n")
                  .ends_with("*3\r\n+OK\r\n+OK\r\n:0\r\n:100\r\n"));
  EXPECT_NE(client.Send("MULTI\nGET a\nSET a 3\nEXEC\n").find("-WRONGMODE"), std::string::npos);
  EXPECT_NE(client.Send("WATCH a\nMULTI\nSET a 3\nEXEC\n").find("-WRONGMODE"), std::string::npos);
  EXPECT_EQ(client.Send("GET a\n"), "$1\r\n2\r\n");
}

TEST(RequestPath, AQueuedTtlCountsFromExec) {
  TestClient client;
  client.Send("MULTI\nSET k v PX 5000\nPTTL k\n");
  client.node().Run(Seconds(10));
  EXPECT_EQ(client.Send("EXEC\nEXISTS k\n"), "*2\r\n+OK\r\n:5000\r\n:1\r\n");
  client.node().Run(Seconds(6));
  EXPECT_EQ(client.Send("EXISTS k\n"), ":0\r\n");
}

TEST(RequestPath, AClientThatDoesNotReadHoldsBoundedMemoryAndKeepsItsOrder) {
  const std::string value(std::size_t{1} << 20, 'v');
  const std::string bulk = "$1048576\r\n" + value + "\r\n";
  for (const char* const read : {"GET k\n", "GETEX k PERSIST\n"}) {
    TestClient client;
    client.Say({"SET", "k", value});
    client.Write(Repeated(read, 100) + "SET k small\n");
    for (int i = 0; i < 200; ++i) client.node().Turn();
    EXPECT_LT(client.session().held_bytes(), std::size_t{40} << 20) << read;
    EXPECT_TRUE(client.Read() == Repeated(bulk, 100) + "+OK\r\n") << read;
  }
}

TEST(RequestPath, LargeWritesQueueForTheNodesBudgetAndSmallOnesDoNot) {
  TestNode node;
  std::deque<TestClient> clients = ClientsOf(node, 5);
  clients[4].Send("SET small 0\n");
  const Line large = WithKeys("MSET", 10, std::string(1'000'000, 'v'));
  std::string bytes;
  WriteRequest({large.begin(), large.end()}, bytes);
  for (std::size_t i = 0; i < 4; ++i) clients[i].Write(bytes);
  const std::uint64_t before = LastIndex(node);
  node.Turn();
  EXPECT_EQ(LastIndex(node), before) << "a large write starts after a break";
  node.Run(Milliseconds(1));
  node.Turn();
  EXPECT_EQ(clients[4].Send("INCR small\n"), ":1\r\n");
  EXPECT_EQ(LastIndex(node), before + 2);
  for (std::size_t i = 0; i < 4; ++i) EXPECT_EQ(clients[i].Read(), "+OK\r\n");
}

TEST(RequestPath, AClosedConnectionLeavesNothingBehind) {
  TestNode node;
  {
    TestClient leaving(node);
    leaving.Write("SET a 1\nGET b\nWAIT 5 0\nSET b 1\n");
    node.Turn();
  }
  EXPECT_EQ(TestClient(node).Send("MGET a b\n"), "*2\r\n$1\r\n1\r\n$-1\r\n");
  EXPECT_EQ(node.service().requests_in_flight(), 0U);
  EXPECT_EQ(node.service().NextWakeup(), kNever);
}

}  // namespace
}  // namespace quorate::request_path_test
