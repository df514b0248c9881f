// What each command replies.
#include <gtest/gtest.h>

#include <algorithm>
#include <tuple>

#include "engine/base/glob.h"
#include "net/resp/sentinel.h"
#include "net/resp/table.h"
#include "tests/node/test_client.h"

namespace quorate::commands_test {
namespace {

using Line = std::vector<std::string>;

TEST(Commands, AreAskedInOneGoAndAnsweredInOrder) {
  TestClient talk;
  EXPECT_EQ(talk.Send("SET a 1\r\nPING\r\nINCR a\r\nGET a\r\nNIX\r\nGET\r\n"),
            "+OK\r\n+PONG\r\n:2\r\n$1\r\n2\r\n"
            "-ERR unknown command 'NIX', with args beginning with: \r\n"
            "-ERR wrong number of arguments for 'get' command\r\n");
}

TEST(Commands, WaitForTheRestOfARequest) {
  TestClient talk;
  std::string bytes;
  WriteRequest({"SET", "key", std::string(1000, 'v')}, bytes);
  WriteRequest({"STRLEN", "key"}, bytes);
  std::string replies;
  for (const char c : bytes) replies += talk.Send(std::string_view(&c, 1));
  EXPECT_EQ(replies, "+OK\r\n:1000\r\n");
}

TEST(Commands, ThatAreNoRequestsEndTheConnection) {
  TestClient talk;
  EXPECT_EQ(talk.Send("PING\r\n*1\r\n+x\r\nPING\r\n"),
            "+PONG\r\n-ERR Protocol error: expected '$', got '+'\r\n");
  EXPECT_TRUE(talk.session().has_ended());
}

TEST(Commands, HelloChoosesTheVersion) {
  TestClient talk;
  EXPECT_EQ(talk.Send("GET nix\r\nHELLO 3\r\nGET nix\r\n").substr(0, 9), "$-1\r\n%7\r\n");
  EXPECT_EQ(talk.Say({"GET", "nix"}), "_\r\n");
  EXPECT_EQ(talk.Say({"HELLO", "4"}), "-NOPROTO unsupported protocol version\r\n");
}

TEST(Commands, ScanGoesOnWhereItWas) {
  TestClient talk;
  for (int i = 0; i < 25; ++i) talk.Say({"SET", "key" + std::to_string(i), "v"});
  talk.Say({"SET", "other", "v"});
  std::vector<std::string> found;
  std::string cursor = "0";
  do {
    RespReply reply;
    ASSERT_GT(ParseReply(talk.Say({"SCAN", cursor, "MATCH", "key*", "COUNT", "7"}), reply).value(),
              0u);
    cursor = reply.parts.at(0).text;
    for (const RespReply& key : reply.parts.at(1).parts) found.push_back(key.text);
  } while (cursor != "0");
  EXPECT_EQ(found.size(), 25u);
  std::sort(found.begin(), found.end());
  EXPECT_EQ(std::unique(found.begin(), found.end()), found.end());
  EXPECT_EQ(talk.Say({"SCAN", "12345"}).substr(0, 19), "-ERR invalid cursor");
}

TEST(Commands, TransactionsTakeEffectTogether) {
  TestClient talk;
  talk.Say({"SET", "a", "1"});
  EXPECT_EQ(talk.Send("MULTI\r\nINCR a\r\nGET a\r\nSET b x\r\nDEL a b\r\nMGET a b\r\nEXEC\r\n"),
            "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n"
            "*5\r\n:2\r\n$1\r\n2\r\n+OK\r\n:2\r\n*2\r\n$-1\r\n$-1\r\n");
  EXPECT_EQ(talk.Send("MULTI\r\nNIX\r\nEXEC\r\n").substr(0, 9), "+OK\r\n-ERR");
  EXPECT_EQ(talk.Say({"EXEC"}), "-ERR EXEC without MULTI\r\n");
}

TEST(Commands, WatchSpoilsATransactionWhoseKeysChange) {
  TestClient talk;
  EXPECT_EQ(talk.Send("WATCH a\r\nSET a 1\r\nMULTI\r\nSET b 1\r\nEXEC\r\n"),
            "+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n*-1\r\n");
  EXPECT_EQ(talk.Send("WATCH a\r\nMULTI\r\nSET b 1\r\nEXEC\r\n"),
            "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n+OK\r\n");
}

TEST(Commands, OfOrderHaveNoMeaningInAnEventualNamespace) {
  TestClient talk;
  EXPECT_EQ(talk.Say({"NS.CREATE", "carts", "eventual"}), ":1\r\n");
  EXPECT_EQ(talk.Say({"NS.USE", "carts"}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"SET", "a", "1"}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"GET", "a"}), "$1\r\n1\r\n");
  for (const Line& line : std::vector<Line>{{"INCR", "a"},
                                            {"SETNX", "b", "1"},
                                            {"SET", "a", "2", "GET"},
                                            {"SET", "a", "2", "XX"},
                                            {"GETDEL", "a"},
                                            {"APPEND", "a", "x"},
                                            {"MSETNX", "b", "1"},
                                            {"EXPIRE", "a", "100", "NX"}}) {
    EXPECT_EQ(talk.Say(line).substr(0, 19), "-WRONGMODE ns=carts") << line[0];
  }
  EXPECT_EQ(talk.Say({"MSET", "b", "1", "c", "1"}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"DEL", "a", "b", "x"}), ":2\r\n");
  EXPECT_EQ(talk.Say({"EXISTS", "a", "b", "c"}), ":1\r\n");
}

TEST(Commands, WaitForWhatChangesTheConnection) {
  TestClient talk;
  EXPECT_EQ(talk.Say({"NS.CREATE", "other", "strong"}), ":1\r\n");
  EXPECT_EQ(talk.Send("GETSET k x\r\nSELECT 1\r\nGET k\r\nSET k y\r\nSELECT 0\r\nGET k\r\n"),
            "$-1\r\n+OK\r\n$-1\r\n+OK\r\n+OK\r\n$1\r\nx\r\n");
  EXPECT_EQ(talk.Send("WATCH k\r\nUNWATCH\r\nSET k z\r\nMULTI\r\nGET k\r\nEXEC\r\n"),
            "+OK\r\n+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n$1\r\nz\r\n");
}

TEST(Commands, TakeManyKeys) {
  TestClient talk;
  std::vector<std::string> del = {"DEL"};
  std::string sets = "MULTI\r\n";
  for (int i = 0; i < 100; ++i) {
    sets += "SET k" + std::to_string(i) + " v\r\n";
    del.push_back("k" + std::to_string(i));
  }
  talk.Send(sets);
  EXPECT_EQ(talk.Say({"EXEC"}).substr(0, 11), "*100\r\n+OK\r\n");
  del.push_back("nix");
  EXPECT_EQ(talk.Say(del), ":100\r\n");
}

// Small numbers are those of the sessions that the node lends to plain writes.
TEST(Commands, ClientsChooseTheirNamesAndMeetNobodyElse) {
  TestClient talk;
  talk.Say({"SET", "k", "0"});
  for (const std::string name : {"1", "2", "3", "4", "till-7", "10.0.0.1:4711"}) {
    for (const char* number : {":0", ":1", ":3", ":2", ":1700000000000"}) {
      const std::string once = talk.Say({"KV.PUT", "k", "1", "REQID", name + number});
      EXPECT_EQ(talk.Say({"INCR", "k"}), ":2\r\n") << name << number;
      EXPECT_EQ(talk.Say({"KV.PUT", "k", "1", "REQID", name + number}), once);
      EXPECT_EQ(talk.Say({"GET", "k"}), "$1\r\n2\r\n") << name << number;
    }
    EXPECT_TRUE(talk.Say({"KV.PUT", "k", "1", "REQID", name + ":1"}).starts_with("-SESSIONLOST"));
  }
  for (const char* wrong : {"", "7", "a", "a:", ":1", "a:-1", "a:b"})
    EXPECT_TRUE(talk.Say({"KV.PUT", "k", "1", "REQID", wrong}).starts_with("-ERR")) << wrong;
}

TEST(Commands, EachPortFindsItsOwnCommands) {
  const RespPort sentinel{RespPort::Kind::kSentinel};
  for (const CommandInfo& info : SentinelCommands())
    EXPECT_EQ(FindCommandOfPort(sentinel, info.name), &info);
  EXPECT_EQ(FindCommandOfPort(sentinel, "get"), nullptr);
  EXPECT_EQ(FindCommandOfPort({RespPort::Kind::kNamespace}, "unknown"), nullptr);
}

TEST(Commands, ARetryWithoutItsFailedConditionGetsTheFirstReply) {
  TestClient talk;
  talk.Send("SET k 1\r\n");
  EXPECT_EQ(talk.Send("KV.PUT k 2 IFREV 0 REQID a:1\r\n"), "$-1\r\n");
  EXPECT_EQ(talk.Send("KV.PUT k 2 REQID a:1\r\n"), "$-1\r\n");
  EXPECT_EQ(talk.Send("GET k\r\n"), "$1\r\n1\r\n");
}

TEST(Commands, AnEventualNamespaceKnowsFormerRequestsAndTakesNoNewOnes) {
  TestClient talk;
  talk.Send("NS.CREATE n strong\r\nNS.USE n\r\n");
  const std::string once = talk.Send("KV.PUT k 1 REQID a:1\r\n");
  talk.Send("NS.MODE n eventual\r\n");
  EXPECT_EQ(talk.Send("KV.PUT k 1 REQID a:1\r\n"), once);
  EXPECT_EQ(talk.Send("KV.PUT k 2 REQID a:2\r\n").substr(0, 10), "-WRONGMODE");
  EXPECT_EQ(talk.Send("GET k\r\n"), "$1\r\n1\r\n");
}

TEST(Commands, SayExactlyWhatTheyWant) {
  TestClient talk;
  const std::string session = "me";
  const std::string once = talk.Say({"KV.PUT", "k", "1", "REQID", session + ":1"});
  EXPECT_EQ(once.substr(0, 1), "$");
  talk.Say({"SET", "k", "2"});
  EXPECT_EQ(talk.Say({"KV.PUT", "k", "1", "REQID", session + ":1"}), once);
  EXPECT_EQ(talk.Say({"GET", "k"}), "$1\r\n2\r\n");
  EXPECT_EQ(talk.Say({"KV.PUT", "k", "3", "IFREV", "0"}), "$-1\r\n");
  RespReply meta;
  ASSERT_TRUE(talk.Send("HELLO 3\r\n").size() > 10);
  ParseReply(talk.Say({"KV.GET", "k", "META", "CONSISTENCY", "linearizable"}), meta).value();
  EXPECT_EQ(meta.Find("value")->text, "2");
  const std::string version = meta.Find("version")->text;
  EXPECT_EQ(talk.Say({"KV.PUT", "k", "3", "IFREV", version}).substr(0, 1), "$");
  EXPECT_EQ(talk.Say({"KV.PUT", "k", "4", "IFREV", version}), "_\r\n");
  EXPECT_EQ(talk.Say({"KV.PUT", "k", "4", "W", "x"}).substr(0, 4), "-ERR");
  EXPECT_EQ(talk.Say({"KV.PUT", "k", "4", "W", "all"}).substr(0, 10), "-WRONGMODE");
  EXPECT_EQ(talk.Say({"KV.PUT", "k", "4", "W", "quorum", "IFREV", "0"}), "_\r\n");
  EXPECT_EQ(talk.Say({"NS.QUOTA", "default", "1", "0"}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"SET", "other", "1"}).substr(0, 10), "-OVERQUOTA");
  EXPECT_EQ(talk.Send("SET k 5\r\nSET other 1\r\n").substr(0, 15), "+OK\r\n-OVERQUOTA");
  EXPECT_EQ(talk.Say({"NS.CONFLICTS", "default"}).substr(0, 2), "%8");
}

TEST(Commands, CountARange) {
  TestClient talk;
  talk.Say({"MSET", "a", "1", "b", "2", "c", "3"});
  EXPECT_EQ(talk.Say({"KV.RANGE", "a", "c", "COUNTONLY"}), "*2\r\n:2\r\n$-1\r\n");
  EXPECT_EQ(talk.Say({"KV.RANGE", "a", "", "COUNTONLY", "LIMIT", "2"}), "*2\r\n:2\r\n$1\r\nc\r\n");
}

TEST(Commands, ReadWhatIsRecentEnough) {
  TestClient talk;
  talk.Say({"SET", "k", "v"});
  EXPECT_EQ(talk.Say({"KV.GET", "k", "MAXLAG", "100"}), "$1\r\nv\r\n");
  EXPECT_EQ(talk.Say({"KV.GET", "k", "MAXLAG", "9", "CONSISTENCY", "linearizable"}).substr(0, 11),
            "-ERR MAXLAG");
  EXPECT_EQ(talk.Say({"KV.GET", "k", "CONSISTENCY", "linearizable", "MAXLAG", "9"}).substr(0, 11),
            "-ERR MAXLAG");
  for (const char* const ms : {"0", "-1", "x", "9999999999"})
    EXPECT_EQ(talk.Say({"KV.GET", "k", "MAXLAG", ms}).substr(0, 16), "-ERR syntax erro") << ms;
  talk.Say({"NS.CREATE", "carts", "eventual"});
  talk.Say({"NS.USE", "carts"});
  EXPECT_EQ(talk.Say({"KV.GET", "k", "MAXLAG", "100"}).substr(0, 10), "-WRONGMODE");
}

TEST(Commands, WaitForCopies) {
  TestClient talk;  // the only member
  talk.Say({"SET", "k", "v"});
  EXPECT_EQ(talk.Say({"WAIT", "0", "0"}), ":0\r\n");
  EXPECT_EQ(talk.Say({"WAIT", "1", "1"}), ":0\r\n");
  EXPECT_EQ(talk.Say({"WAIT", "-1", "0"}), ":0\r\n");
  EXPECT_EQ(talk.Say({"WAIT", "x", "1"}), "-ERR value is not an integer or out of range\r\n");
  EXPECT_EQ(talk.Say({"WAIT", "1", "-1"}), "-ERR timeout is negative\r\n");
}

std::string Long(std::size_t bytes) { return std::string(bytes, 'x'); }

TEST(Commands, NameTheLimitThatTheyExceed) {
  Settings settings;
  settings.engine.kv.max_value_bytes = 5000;
  settings.engine.kv.max_txn_operations = 10;
  settings.engine.kv.max_txn_bytes = 12'000;
  TestClient client(settings);
  const auto expect = [&client](const std::string& limit, const std::vector<Line>& lines) {
    for (const Line& line : lines) {
      const std::string reply = client.Say(line);
      EXPECT_EQ(reply.substr(0, 7), "-TOOBIG") << line[0];
      EXPECT_NE(reply.find("exceeds the limit of " + limit), std::string::npos) << line[0] << reply;
    }
  };
  const std::string key = Long(4097);
  const std::string full = Long(5000);
  ASSERT_EQ(client.Say({"SET", "a", full}), "+OK\r\n");
  expect("4096 bytes per key", {{"DEL", key},
                                {"DEL", key, "a"},
                                {"GET", key},
                                {"MGET", key},
                                {"KV.GET", key},
                                {"WATCH", key},
                                {"INCR", key},
                                {"APPEND", key, "x"},
                                {"RENAME", "a", key}});
  expect("5000 bytes per value", {{"SET", "a", full + "x"},
                                  {"KV.PUT", "a", full + "x"},
                                  {"APPEND", "a", "x"},
                                  {"SETRANGE", "a", "5000", "x"}});
  expect("10 keys", {Line(12, "DEL"), Line(100, "MGET")});
  expect("12000 bytes sent",
         {{"MSET", "a", full, "b", full, "c", full}, {"SET", "a", Long(1 << 20)}});
  expect("24000 bytes returned", {{"MGET", "a", "a", "a", "a", "a"}});
  client.Send("UNWATCH\nMULTI\nGET " + key + "\n");
  expect("4096 bytes per key", {Line(1, "EXEC")});
  client.Say({"MULTI"});
  expect("10 keys", {Line(12, "DEL")});
  client.Send("DISCARD\nNS.MODE default eventual\n");
  expect("4096 bytes per key", {{"SET", key, "v"}, {"KV.PUT", key, "v"}});
}

TEST(Commands, AreDatedToTheirFirstRelease) {
  TestClient client;
  for (const auto& [name, release] : {std::pair{"get", "0.1.0"},
                                      {"getbit", "0.2.0"},
                                      {"ns.restore", "0.3.0"},
                                      {"kv.del", "0.5.0"}})
    EXPECT_NE(client.Say({"COMMAND", "DOCS", name}).find(release), std::string::npos) << name;
  EXPECT_EQ(client.Send("COMMAND DOCS\n").find("unreleased"), std::string::npos)
      << "add the new command to kCommandsByRelease";
}

TEST(Commands, OfAValueAsLargeAsItMayBeAreTaken) {
  Settings settings;
  settings.engine.kv.max_value_bytes = 8 << 20;
  settings.engine.kv.max_batch_bytes = (16 << 20) + 4096;  // as ReadSettings has it
  TestClient talk(settings);
  const std::string value = Long(8 << 20);
  EXPECT_EQ(talk.Say({"SET", "a", value}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"SET", "a", value, "IFEQ", value}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"EXPIRE", "a", "100"}), ":1\r\n");
  EXPECT_EQ(talk.Say({"STRLEN", "a"}), ":8388608\r\n");
  EXPECT_EQ(talk.Say({"SET", "a", value + "x"}).substr(0, 7), "-TOOBIG");
}

TEST(Commands, OfWhoHasNotSaidWhoHeIsAreFew) {
  TestClient talk;
  talk.node().SetUsers(
      Users::Parse(R"({"ann": {"password": "sha256:a:b", "may": {}}})", "users").value());
  std::string pings;
  for (int i = 0; i < 2'000; ++i) pings += "PING\r\n";
  const std::string replies = talk.Send(pings);
  EXPECT_NE(replies.find("-NOAUTH"), std::string::npos);
  EXPECT_LT(replies.size(), 20'000u);
  EXPECT_TRUE(talk.session().has_ended());
}

TEST(Commands, LogInWhereThereAreNoUsers) {
  TestClient talk;
  talk.Say({"NS.CREATE", "carts", "eventual"});
  EXPECT_EQ(talk.Say({"AUTH", "default", "any"}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"AUTH", "any"}).substr(0, 27), "-ERR AUTH <password> called");
  EXPECT_EQ(talk.Say({"AUTH", "ann", "any"}).substr(0, 10), "-WRONGPASS");
  EXPECT_EQ(talk.Say({"AUTH", "ann@nix", "any"}).substr(0, 12), "-NONAMESPACE");
  EXPECT_EQ(talk.Say({"AUTH", "ann@carts", "any"}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"INCR", "a"}).substr(0, 10), "-WRONGMODE");
}

TEST(Commands, ThatDependOnOrderAreRefusedWhateverTheRowsAre) {
  TestClient talk;
  ASSERT_EQ(talk.Send("NS.USE default strong\nNS.MODE default eventual\n"), "+OK\r\n+OK\r\n");
  EXPECT_EQ(talk.Say({"KV.PUT", "k", "1", "W", "all"}).substr(0, 10), "-WRONGMODE");
  ASSERT_EQ(talk.Send("AUTH ann@default x\nGET k\n"), "+OK\r\n$-1\r\n");
  for (const char* const line : {"SET k 1 XX\n", "EXPIRE k 5 GT\n", "GETDEL k\n", "SETBIT k 1 1\n"})
    EXPECT_EQ(talk.Send(line).substr(0, 10), "-WRONGMODE") << line;
}

TEST(Commands, TakeNoPartOfAWordForTheWhole) {
  TestClient talk;
  for (const char* const line :
       {"KV.PUT k v IFREV 4294967296.0\n", "KV.PUT k v IFREV 0.0.65536\n",
        "KV.PUT k v IFREV 0.0.0.x\n", "NS.MODE default eventual EPOCH 4294967296\n",
        "CLUSTER.TRANSFER default 9 junk\n"})
    EXPECT_EQ(talk.Send(line).substr(0, 4), "-ERR") << line;
}

TEST(Commands, HaveLimitsWhereFewBytesWouldCostMuch) {
  TestClient talk;
  EXPECT_EQ(talk.Say({"COMMAND", "LIST", "FILTERBY", "PATTERN", std::string(65, '*')}).substr(0, 4),
            "-ERR");
  EXPECT_EQ(talk.Say(Line(4097, "COMMAND")).substr(0, 7), "-TOOBIG");
  const Line many(30'000, "EXISTS");
  talk.Say({"MULTI"});
  for (const char* const reply : {"+QUEUED", "+QUEUED", "-TOOBIG"})
    EXPECT_EQ(talk.Say(many).substr(0, 7), reply);
}

TEST(Commands, ScanWithACostlyPatternHasShortPagesAndMissesNothing) {
  TestClient talk;
  const std::string stem(4000, 'a');
  talk.Say({"MSET", stem + "1", "", stem + "2", ""});
  std::string cursor = "0";
  for (const char* const end : {"1", "2"}) {
    RespReply page;
    ASSERT_TRUE(
        ParseReply(talk.Say({"SCAN", cursor, "MATCH", std::string(1000, '?') + "*"}), page).ok());
    ASSERT_EQ(page.parts.at(1).parts.size(), 1u);
    EXPECT_EQ(page.parts[1].parts[0].text, stem + end);
    cursor = page.parts[0].text;
  }
  EXPECT_EQ(cursor, "0");
}

TEST(Commands, ShowWhatTheirTokenHasSeen) {
  TestClient talk;
  talk.Say({"SET", "k", "1"});
  RespReply meta;
  ParseReply(talk.Say({"KV.GET", "k", "META"}), meta).value();
  const std::string token = meta.parts.back().text;
  EXPECT_FALSE(token.empty());
  EXPECT_EQ(token.find_first_not_of("0123456789abcdef"), std::string::npos);
  EXPECT_EQ(talk.Say({"KV.GET", "k", "CONSISTENCY", "stale", "ATLEAST", token}), "$1\r\n1\r\n");
  EXPECT_EQ(talk.Say({"KV.GET", "k", "CONSISTENCY", "local"}), "$1\r\n1\r\n");
  EXPECT_EQ(talk.Say({"KV.GET", "k", "ATLEAST", "garbage"}).substr(0, 12), "-ERR ATLEAST");
}

TEST(Commands, DescribeAndEndConnections) {
  TestClient talk;
  EXPECT_EQ(talk.Say({"CLIENT", "GETNAME"}), "$-1\r\n");
  talk.Say({"CLIENT", "SETNAME", "me"});
  const std::string info = talk.Say({"CLIENT", "INFO"});
  for (const char* const field :
       {"id=1 ", " name=me ", " age=", " idle=", " flags=N ", " db=0 ", " sub=0 ", " psub=0 ",
        " multi=-1 ", " qbuf=0 ", " argv-mem=0 ", " obl=0 ", " oll=0 ", " omem=0 ", " cmd=client ",
        " user=default "})
    EXPECT_NE(info.find(field), std::string::npos) << field << info;
  EXPECT_EQ(talk.Say({"CLIENT", "KILL", "ID", "9"}), ":0\r\n");
  EXPECT_EQ(talk.Say({"CLIENT", "KILL", "ID", "1", "SKIPME", "yes"}), ":0\r\n");
  EXPECT_EQ(talk.Say({"CLIENT", "KILL", "ID", "x"}).substr(0, 14), "-ERR client-id");
  EXPECT_EQ(talk.Say({"CLIENT", "KILL", "TYPE", "x"}).substr(0, 24), "-ERR Unknown client type");
  EXPECT_EQ(talk.Say({"CLIENT", "KILL", "1.2.3.4:5"}), "-ERR No such client\r\n");
  EXPECT_EQ(talk.Say({"CLIENT", "LIST", "ID", "1", "2"}).substr(0, 1), "$");
  EXPECT_EQ(talk.Say({"CLIENT", "ID", "x"}).substr(0, 4), "-ERR");
  EXPECT_EQ(talk.Say({"CLIENT", "KILL", "USER", "default", "SKIPME", "no"}), ":1\r\n");
  EXPECT_TRUE(talk.session().has_ended());
}

TEST(Glob, MatchesAsRedisDoes) {
  const std::string zero("a\0b", 3);
  const std::vector<std::tuple<std::string, std::string, bool>> cases = {
      {"*", "", true},
      {"", "", true},
      {"", "a", false},
      {"a*b*c", "aXXbYYc", true},
      {"a*b*c", "aXXbYY", false},
      {"*a*a*a*", "aa", false},
      {"h?llo", "hello", true},
      {"h?llo", "hllo", false},
      {"h[ae]llo", "hallo", true},
      {"h[^e]llo", "hello", false},
      {"h[^e]llo", "hallo", true},
      {"h[!e]llo", "h!llo", true},
      {"h[a-c]", "hb", true},
      {"h[c-a]", "hb", true},
      {"h[a-c]", "hd", false},
      {"\\*", "*", true},
      {"\\*", "a", false},
      {"[\\]]", "]", true},
      {"[ab", "a", true},
      {"*b", zero, true},
      {"a?b", zero, true},
      {"A*", "abc", false},
  };
  for (const auto& [pattern, text, matches] : cases)
    EXPECT_EQ(MatchesGlob(pattern, text), matches) << pattern << " " << text;
  EXPECT_TRUE(MatchesGlob("A[B]*", "abc", Letters::kOfAnySize));
}

TEST(Commands, SetNothingThatIsNotSo) {
  TestClient talk;
  EXPECT_EQ(talk.Say({"CONFIG", "SET", "appendonly", "yes", "save", ""}), "+OK\r\n");
  EXPECT_EQ(talk.Say({"CONFIG", "SET", "appendonly", "no"}).substr(0, 40),
            "-ERR CONFIG SET failed: 'appendonly' can");
  EXPECT_EQ(talk.Say({"CONFIG", "SET", "appendonly"}).substr(0, 20), "-ERR wrong number of");
}

TEST(Commands, OfAWebPageEndTheConnection) {
  TestClient talk;
  EXPECT_EQ(talk.Send("POST / HTTP/1.1\r\nHost: x\r\n\r\nSET a 1\r\n").substr(0, 26),
            "-ERR unknown command 'POST");
  EXPECT_TRUE(talk.session().has_ended());
}

TEST(Commands, ReplyTheSameInATransaction) {
  const std::vector<Line> lines = {
      {"SET", "a", "5"},
      {"GET", "a"},
      {"INCR", "a"},
      {"DECRBY", "a", "7"},
      {"INCRBY", "a", "x"},
      {"SET", "a", "t", "NX"},
      {"SET", "b", "t", "NX"},
      {"INCR", "b"},
      {"SET", "b", "u", "IFEQ", "t"},
      {"SET", "b", "u", "IFEQ", "t"},
      {"SETNX", "b", "1"},
      {"SETNX", "c", "1"},
      {"MSET", "d", "1", "e", "2"},
      {"MSETNX", "e", "1", "f", "1"},
      {"MSETNX", "f", "1", "g", "1"},
      {"DEL", "a"},
      {"DEL", "a"},
      {"UNLINK", "b"},
      {"SETEX", "h", "100", "v"},
      {"SETEX", "h", "0", "v"},
      {"PSETEX", "h", "x", "v"},
      {"SET", "a", "1", "EX", "-1"},
      {"SET", "a", "1", "NX", "XX"},
      {"GET", "h"},
  };
  TestClient short_way;
  TestClient long_way;
  for (const Line& line : lines) {
    ASSERT_NE(FindCommand(line[0])->translate, nullptr) << line[0];
    long_way.Say({"MULTI"});
    ASSERT_EQ(long_way.Say(line), "+QUEUED\r\n");
    EXPECT_EQ("*1\r\n" + short_way.Say(line), long_way.Say({"EXEC"})) << line[0] << " " << line[1];
  }
}

TEST(Commands, MembershipErrorsNameTheNode) {
  TestClient talk;
  EXPECT_EQ(talk.Say({"CLUSTER.REMOVE", "9"}),
            "-ERR node 9 is not a member; CLUSTER.MEMBERS lists the members\r\n");
  EXPECT_EQ(talk.Say({"CLUSTER.REMOVE", "1"}),
            "-ERR cannot remove node 1: it is the last member; add another member first\r\n");
  EXPECT_EQ(talk.Say({"CLUSTER.TRANSFER", "default", "9\r\n+OK"}),
            "-ERR node '9  +OK' is not a member; CLUSTER.MEMBERS lists the members\r\n");
}

// Released versions of `quorate dev up` and `quorate verify` match this prefix.
TEST(Commands, CreatingANamespaceInTheOtherModeKeepsItsErrorPrefix) {
  TestClient talk;
  EXPECT_TRUE(
      talk.Say({"NS.CREATE", "default", "eventual"}).starts_with("-ERR it is there already"));
}

TEST(Commands, AllHaveHelpAndTakeTheirOwnSyntax) {
  for (const CommandInfo& info : Commands()) {
    EXPECT_EQ(FindCommand(info.name), &info);
    EXPECT_TRUE(info.run != nullptr || info.may_be_queued()) << info.name;
    EXPECT_GT(std::string_view(info.about).size(), 3u) << info.name;
  }
}

}  // namespace
}  // namespace quorate::commands_test
