// Hashes and sets where they differ from Redis's: the layout, modes and limits. redis_diff_test.cc compares the replies.
#include <gtest/gtest.h>

#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "net/resp/collection_commands.h"
#include "net/resp/table.h"
#include "tests/node/test_client.h"

namespace quorate::collections_test {
namespace {

using Line = std::vector<std::string>;

const std::string kMarker = "\xffquorate.typed\xc0\xfe";

std::string Bulk(const std::string& bytes) {
  return "$" + std::to_string(bytes.size()) + "\r\n" + bytes + "\r\n";
}

// The replies to the command by itself, as the last of a transaction, and from a script.
std::vector<std::string> RepliesInEachForm(TestClient& client, const Line& line) {
  std::vector<std::string> replies = {client.Say(line)};
  client.Say({"MULTI"});
  client.Say(line);
  replies.push_back(client.Say({"EXEC"}));
  Line script = {"EVAL", "return redis.pcall(unpack(ARGV))", "0"};
  script.insert(script.end(), line.begin(), line.end());
  replies.push_back(client.Say(script));
  return replies;
}

// For each write command of the table: on a present field, on an absent one, and on an absent key.
std::vector<Line> AllWrites() {
  std::vector<Line> lines;
  for (const CommandInfo& info : Commands()) {
    if (CollectionGroupOf(info) == nullptr || info.access != Access::kWrite) continue;
    const std::string key = CollectionGroupOf(info);
    for (Line line : {Line{info.name, key, "a"}, {info.name, key, "b"}, {info.name, "none", "a"}}) {
      if (line[0] == "spop") line.pop_back();
      if (!HasArity(info, line.size())) line.emplace_back("1");
      lines.push_back(std::move(line));
    }
  }
  return lines;
}

bool IsPlainWrite(const Line& line) {
  return std::ranges::contains(Line{"hset", "hmset", "hdel", "sadd", "srem"}, line[0]);
}

std::string StoredValues(TestClient& client) {
  return client.Send("KV.GET hash\nKV.GET set\nKV.GET none\n");
}

void SwitchTo(TestClient& client, const std::string& mode) {
  client.Say({"NS.MODE", "default", mode});
  client.node().Run(Seconds(2));
}

// Each `#` in the commands is replaced by the number of the repetition.
std::string Repeated(int times, const std::string& commands) {
  std::string all;
  for (int i = 0; i < times; ++i) all += absl::StrReplaceAll(commands, {{"#", std::to_string(i)}});
  return all;
}

// These bytes are in users' data directories and backups.
TEST(Collections, KeepTheirStoredLayout) {
  TestClient client;
  const std::string long_value(200, 'v');
  const std::string hash = kMarker + "h\1\1b\xc8\1" + long_value + std::string("\2aa\0", 4);
  const std::string set = kMarker + "s\1\1y\1x";
  client.Say({"HSET", "hash", "b", long_value, "aa", ""});
  client.Say({"SADD", "set", "y", "x"});
  EXPECT_EQ(client.Send("KV.GET hash\nKV.GET set\n"), Bulk(hash) + Bulk(set));
  client.Say({"MSET", "hash2", hash, "set2", set});
  EXPECT_EQ(client.Send("TYPE hash2\nHGET hash2 b\nTYPE set2\nSCARD set2\n"),
            "+hash\r\n" + Bulk(long_value) + "+set\r\n:2\r\n");
}

TEST(Collections, AValueThatDoesNotParseCompletelyIsAString) {
  TestClient client;
  for (const char* const rest : {"", "h", "h\1", "s\1", "h\1\1a", "h\1\1a\2b", "h\1\1a\1b\1",
                                 "h\2\1a\1b", "x\1\1a\1b", "s\1\xff\xff\xff\xff\x7f"}) {
    client.Say({"SET", "key", kMarker + rest});
    EXPECT_EQ(client.Send("TYPE key\n"), "+string\r\n") << rest;
    for (const char* const command : {"HGETALL key\n", "HSET key a b\n", "SREM key a\n"})
      EXPECT_TRUE(client.Send(command).starts_with("-WRONGTYPE")) << rest;
    EXPECT_EQ(client.Send("GET key\n"), Bulk(kMarker + rest));
  }
}

TEST(Collections, AnEventualNamespaceRefusesEveryFieldWriteAndServesTheRest) {
  TestClient client;
  client.Send("HSET hash a 1\nSADD set a\n");
  const std::string stored = StoredValues(client);
  SwitchTo(client, "eventual");
  ASSERT_EQ(AllWrites().size(), 13u * 3);
  for (const Line& line : AllWrites()) {
    const Line replies = RepliesInEachForm(client, line);
    for (std::size_t form = 0; form < replies.size(); ++form) {
      EXPECT_TRUE(replies[form].starts_with("-WRONGMODE")) << line[0] << ": " << replies[form];
      EXPECT_EQ(replies[form].contains("NS.HASHES default LWW allows it"),
                IsPlainWrite(line) && form < 2)
          << line[0] << ": " << replies[form];
    }
  }
  EXPECT_EQ(StoredValues(client), stored);
  EXPECT_EQ(RepliesInEachForm(client, {"HGET", "hash", "a"}),
            Line({Bulk("1"), "*1\r\n" + Bulk("1"), Bulk("1")}));
  EXPECT_EQ(client.Send("EXPIRE hash 100\nSISMEMBER set a\nDEL set\n"), ":1\r\n:1\r\n:1\r\n");
  SwitchTo(client, "strong");
  EXPECT_EQ(client.Send("HINCRBY hash a 1\nPERSIST hash\nHDEL hash b\n"), ":2\r\n:1\r\n:0\r\n");
}

TEST(Collections, WithLwwHashesAnEventualNamespaceTakesOnlyThePlainWrites) {
  TestClient client;
  ASSERT_EQ(client.Send("NS.HASHES default LWW\n"), "+OK\r\n");
  SwitchTo(client, "eventual");
  for (const Line& line : AllWrites()) {
    client.Send("DEL hash set none\nHSET hash a 1\nSADD set a\n");
    const Line replies = RepliesInEachForm(client, line);
    for (std::size_t form = 0; form < replies.size(); ++form) {
      EXPECT_EQ(replies[form].starts_with('-'), !IsPlainWrite(line) || form == 2)
          << line[0] << ": " << replies[form];
    }
  }
  client.Send("NS.HASHES default STRONG\n");
  EXPECT_TRUE(client.Send("HSET hash a 1\n").starts_with("-WRONGMODE"));
}

TEST(Collections, WithLwwHashesPlainWritesReplyAsInAStrongNamespace) {
  const std::string commands =
      "HSET h a 1 b 2\nEXPIREAT h 9000000000\nHSET h b 3 c 4\nHDEL h a x\nEXPIRETIME h\nHGETALL h\n"
      "RENAME h g\nEXISTS h\nEXPIRETIME g\nRENAME h g\nSADD g a\nSET text 1\nHSET text a 1\n"
      "MULTI\nDEL g\nHMSET g d 5\nSADD s 1 2\nSREM s 1\nEXPIREAT s 9100000000\nEXEC\n"
      "HGETALL g\nEXPIRETIME g\nEXPIRETIME s\nSREM s 2\nEXISTS s\nSADD s 3\nEXPIRETIME s\n"
      "GETEX s EXAT 9000000000\nEXPIRETIME s\nGET text\n";
  TestClient strong;
  TestClient eventual;
  eventual.Send("NS.HASHES default LWW\n");
  SwitchTo(eventual, "eventual");
  EXPECT_EQ(eventual.Send(commands), strong.Send(commands));
}

TEST(Collections, ConnectionsOfOneNodeKeepEachOthersFields) {
  TestNode node;
  TestClient one(node);
  TestClient other(node);
  one.Send("NS.HASHES default LWW\n");
  SwitchTo(one, "eventual");
  for (int turn = 0; turn < 10; ++turn) {
    one.Write(Repeated(30, absl::StrCat("HSET cart one:", turn, ":# 1\n")));
    other.Write(Repeated(30, absl::StrCat("HSET cart other:", turn, ":# 1\nEXPIRE cart 600\n")));
    node.Turn();
  }
  EXPECT_EQ(one.Read() + other.Read(), Repeated(900, ":1\r\n"));
  EXPECT_EQ(one.Send("HLEN cart\n"), ":600\r\n");
}

TEST(Collections, ADryRunNamesTheCommandsOfTheLastHourThatTheNewModeRefuses) {
  TestClient client;
  const auto dry_run = [&client] { return client.Send("NS.MODE default eventual CHECK\n"); };
  client.Send(
      "SET k 1\nEXPIRE k 9\nHGET h a\nSUNION s\nEVAL \"return redis.call('GET', 'k')\" 0\n");
  EXPECT_FALSE(dry_run().contains("refused_commands")) << dry_run();
  client.Send("HSET h a 1\nHINCRBY h a 1\nINCR k\nSET k 1 NX\nEVAL \"redis.call('DEL', 'k')\" 0\n");
  EXPECT_TRUE(dry_run().contains(": EVAL, HINCRBY, HSET, INCR, SET with options; `quorate ns "))
      << dry_run();
  client.Send("NS.HASHES default LWW\n");
  EXPECT_TRUE(dry_run().contains(": EVAL, HINCRBY, INCR, SET with options\r\n")) << dry_run();
  const MonoTime later = client.node().context().now.mono + Seconds(3601);
  const NodeContext& node = client.node().context();
  EXPECT_EQ(node.recent.RefusedIn(Mode::kEventual, kDefaultNamespace, node.view, later).commands,
            Line());
}

TEST(Collections, PipelinedWritesShareLogEntries) {
  TestClient client;
  const std::string script = "EVAL \"return redis.call('HSET', KEYS[1], 'f', 1)\" 1 ";
  const Line pairs = {"HSET a# f 1\nEXPIRE a# 600\n",    "SADD b# m\nINCR c#\n",
                      "HINCRBY d# f 1\nEXPIRE d# 600\n", script + "e#\nEXPIRE e# 600\n",
                      script + "f#\nINCR g#\n",          script + "h#\n" + script + "i#\n"};
  const auto last_index = [&client] {
    return client.node().context().view.StatusOf(kDefaultNamespace).value().commit.value();
  };
  for (const std::string& pair : pairs) {
    const auto before = last_index();
    EXPECT_EQ(client.Send(Repeated(300, pair)), Repeated(600, ":1\r\n")) << pair;
    EXPECT_LE(last_index() - before, 20u) << pair;
  }
}

// A script may start before earlier commands of its connection, but only if it uses none of their keys.
TEST(Collections, PipelinedScriptsKeepTheirOrderWithKeysThatTheyDoNotDeclare) {
  TestClient client;
  std::string expected;
  for (int i = 0; i < 20; ++i)
    absl::StrAppend(&expected, ":", 3 * i + 1, "\r\n:", 3 * i + 2, "\r\n:1\r\n:", 3 * i + 3,
                    "\r\n");
  EXPECT_EQ(client.Send(Repeated(20,
                                 "EVAL \"return redis.call('INCR', 'n')\" 1 a#\nINCR n\n"
                                 "EVAL \"return redis.call('INCR', KEYS[1])\" 1 b#\nINCR n\n")),
            expected);
}

// Rewriting the value for each command would exceed the limits of a transaction and of a script.
TEST(Collections, ATransactionOrScriptTakesManyWritesOfOneKey) {
  TestClient client;
  const std::string fields = Repeated(10'000, "HSET hash field:# twenty-bytes-of-value\n");
  EXPECT_TRUE(client.Send("MULTI\n" + fields + "EXEC\n").ends_with(Repeated(10'000, ":1\r\n")));
  EXPECT_EQ(client.Send("HLEN hash\nHSTRLEN hash field:9999\n"), ":10000\r\n:21\r\n");
  EXPECT_EQ(client.Say({"EVAL",
                        "for i = 0, 1999 do redis.call('HDEL', 'hash', 'field:' .. i) end "
                        "return redis.call('HLEN', 'hash')",
                        "0"}),
            ":8000\r\n");
}

TEST(Collections, RandomPicksReachEveryMemberAndRepeatOnlyIfAsked) {
  TestClient client;
  client.Send("SADD set 1 2 3\nHSET hash a 1\n");
  std::set<std::string> picks;
  for (int i = 0; i < 100; ++i) picks.insert(client.Send("SRANDMEMBER set\n"));
  EXPECT_EQ(picks, std::set({Bulk("1"), Bulk("2"), Bulk("3")}));
  EXPECT_TRUE(client.Send("SRANDMEMBER set 9\n").starts_with("*3\r\n"));
  EXPECT_EQ(client.Send("HRANDFIELD hash -2 WITHVALUES\n"),
            "*4\r\n" + Repeated(2, Bulk("a") + Bulk("1")));
  EXPECT_TRUE(client.Send("SRANDMEMBER set -9000000000\n").starts_with("-TOOBIG"));
  for (int i = 0; i < 3; ++i) EXPECT_EQ(picks.erase(client.Send("SPOP set\n")), 1u);
  EXPECT_EQ(client.Send("EXISTS set\n"), ":0\r\n");
}

TEST(Collections, GetKeysFindsKeysThatAreCounted) {
  TestClient client;
  const std::string both = "*2\r\n" + Bulk("a") + Bulk("b");
  EXPECT_EQ(client.Send("COMMAND GETKEYS EVAL script 2 a b c\n"), both);
  EXPECT_EQ(client.Send("COMMAND GETKEYS SINTERCARD 2 a b LIMIT 1\n"), both);
  EXPECT_EQ(client.Send("COMMAND GETKEYS EVALSHA sha 0 a\n"), "*0\r\n");
}

TEST(Collections, AWriteBeyondTheValueLimitNamesItAndChangesNothing) {
  Settings settings;
  settings.engine.kv.max_value_bytes = 100;
  TestClient client(settings);
  ASSERT_EQ(client.Say({"HSET", "hash", "a", std::string(79, 'v')}), ":1\r\n");
  ASSERT_EQ(client.Say({"SADD", "set", "a", std::string(79, 'v')}), ":2\r\n");
  ASSERT_TRUE(client.Send("KV.GET hash\n").starts_with("$100\r\n"));
  ASSERT_TRUE(client.Send("KV.GET set\n").starts_with("$100\r\n"));
  const std::string stored = StoredValues(client);
  for (const Line& line : std::vector<Line>{{"HSET", "hash", "a", std::string(80, 'v')},
                                            {"HMSET", "none", "a", std::string(1000, 'v')},
                                            {"HSETNX", "hash", "", ""},
                                            {"HINCRBY", "hash", "b", "1"},
                                            {"HINCRBYFLOAT", "hash", "b", "1"},
                                            {"SADD", "set", ""}}) {
    const Line replies = RepliesInEachForm(client, line);
    const std::string named =
        "-TOOBIG not applied: a value exceeds the limit of 100 bytes per value (max_value_bytes)";
    EXPECT_TRUE(replies[0].starts_with(named)) << line[0] << ": " << replies[0];
    EXPECT_TRUE(replies[2].starts_with(named)) << line[0] << ": " << replies[2];
    // The log does not tell which limit a transaction has exceeded.
    EXPECT_TRUE(replies[1].starts_with("-TOOBIG") && replies[1].contains("100 bytes per value"))
        << line[0] << ": " << replies[1];
  }
  EXPECT_TRUE(client.Send("MULTI\nSET none 1\nSADD set b\nEXEC\n").contains("-TOOBIG"));
  EXPECT_EQ(StoredValues(client), stored);
  // The refusal of one command leaves the value as the commands before it in the entry made it.
  const std::string replies =
      client.Send("SREM set a\nSADD set b c\nSADD set d\nSISMEMBER set b\n");
  EXPECT_TRUE(replies.starts_with(":1\r\n-TOOBIG") && replies.ends_with(":1\r\n:0\r\n")) << replies;
}

TEST(Collections, RepeatedFieldsCannotExceedTheLimitOfAReply) {
  TestClient client;
  client.Say({"HSET", "hash", "a", std::string(1'000'000, 'v')});
  Line line = {"HMGET", "hash"};
  line.resize(2 + 50, "a");
  for (const std::string& reply : RepliesInEachForm(client, line))
    EXPECT_TRUE(reply.starts_with("-TOOBIG")) << reply.substr(0, 100);
}

TEST(Collections, AScanRefusesOnlyAPatternThatIsSlowToMatch) {
  TestClient client;
  client.Say({"SADD", "set", std::string(500'000, 'a')});
  EXPECT_TRUE(client.Say({"SSCAN", "set", "0", "MATCH", "*" + std::string(100'000, 'a') + "b"})
                  .starts_with("-TOOBIG matching the pattern"));
  EXPECT_EQ(client.Say({"SSCAN", "set", "0", "MATCH", "*" + std::string(100'000, 'b')}),
            "*2\r\n$1\r\n0\r\n*0\r\n");
}

// A search for each name would take minutes.
TEST(Collections, OneCommandTakesManyFields) {
  TestClient client;
  Line line = {"SADD", "set"};
  for (int i = 0; i < 100'000; ++i) line.push_back(std::to_string(i));
  EXPECT_EQ(client.Say(line), ":100000\r\n");
  line[0] = "SMISMEMBER";
  const std::string reply = client.Say(line);
  EXPECT_TRUE(reply.starts_with("*100000\r\n:1\r\n") && reply.find(":0") == std::string::npos);
  line[0] = "SREM";
  EXPECT_EQ(client.Say(line), ":100000\r\n");
  EXPECT_EQ(client.Send("EXISTS set\n"), ":0\r\n");
}

// Redis 7.0 lacks NOVALUES, and accepts other cursors. These are Valkey's replies.
TEST(Collections, ScansTakeTheArgumentsOfValkey) {
  TestClient client;
  client.Send("HSET hash a 1 b 2\nSADD set a\n");
  EXPECT_EQ(client.Send("HSCAN hash 0 NOVALUES MATCH b\n"), "*2\r\n$1\r\n0\r\n*1\r\n$1\r\nb\r\n");
  EXPECT_EQ(client.Send("SSCAN set 0 NOVALUES\n"),
            "-ERR NOVALUES option can only be used in HSCAN\r\n");
  for (const char* const cursor : {"-1", "", "18446744073709551616"})
    EXPECT_EQ(client.Say({"HSCAN", "hash", cursor}), "-ERR invalid cursor\r\n") << cursor;
}

TEST(Collections, ScanSelectsKeysByTheirType) {
  TestClient client;
  client.Send("HSET hash a 1\nSADD set a\nSET string a\n");
  for (const std::string type : {"hash", "set", "string", "list"}) {
    const std::string page =
        "*2\r\n$1\r\n0\r\n" + (type == "list" ? "*0\r\n" : "*1\r\n" + Bulk(type));
    EXPECT_EQ(RepliesInEachForm(client, {"SCAN", "0", "TYPE", type}),
              Line({page, "*1\r\n" + page, page}));
  }
  EXPECT_EQ(client.Send("SCAN 0 TYPE hashes\n"), "*2\r\n$1\r\n0\r\n*0\r\n");
}

}  // namespace
}  // namespace quorate::collections_test
