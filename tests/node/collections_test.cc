// Hashes and sets where they differ from Redis's: the layout, modes and limits. redis_diff_test.cc compares the replies.
#include <gtest/gtest.h>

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
      if (!HasArity(info, line.size())) line.emplace_back("1");
      lines.push_back(std::move(line));
    }
  }
  return lines;
}

// These bytes are in users' data directories and backups.
TEST(Collections, KeepTheirStoredLayout) {
  TestClient client;
  const std::string long_value(200, 'v');
  const std::string hash = kMarker + "h\1\1b\xc8\1" + long_value + std::string("\2aa\0", 4);
  const std::string set = kMarker + "s\1\1y\1x";
  client.Say({"HSET", "hash", "b", long_value, "aa", ""});
  client.Say({"SADD", "set", "y", "x"});
  EXPECT_EQ(client.Send("GET hash\nGET set\n"), Bulk(hash) + Bulk(set));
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
  client.Send("NS.CREATE carts strong\nNS.USE carts\nHSET hash a 1\nSADD set a\n");
  const std::string stored = client.Send("MGET hash set none\n");
  client.Send("NS.MODE carts eventual\n");
  client.node().Run(Seconds(2));
  ASSERT_EQ(AllWrites().size(), 8u * 3);
  for (const Line& line : AllWrites()) {
    for (const std::string& reply : RepliesInEachForm(client, line)) {
      EXPECT_EQ(reply,
                "-WRONGMODE ns=carts: not applied: a write to a hash or set needs a strong "
                "namespace, and this one is eventual; switch it with NS.MODE carts strong, or SET "
                "each field as a key of its own, such as cart:ann:apples, and read them with "
                "KV.RANGE\r\n")
          << line[0] << " " << line[1] << " " << line[2];
    }
  }
  EXPECT_EQ(client.Send("MGET hash set none\n"), stored);
  EXPECT_EQ(RepliesInEachForm(client, {"HGET", "hash", "a"}),
            Line({Bulk("1"), "*1\r\n" + Bulk("1"), Bulk("1")}));
  EXPECT_EQ(client.Send("EXPIRE hash 100\nSISMEMBER set a\nDEL set\n"), ":1\r\n:1\r\n:1\r\n");
  client.Send("NS.MODE carts strong\n");
  client.node().Run(Seconds(2));
  EXPECT_EQ(client.Send("HINCRBY hash a 1\nPERSIST hash\nHDEL hash b\n"), ":2\r\n:1\r\n:0\r\n");
}

TEST(Collections, AWriteBeyondTheValueLimitNamesItAndChangesNothing) {
  Settings settings;
  settings.engine.kv.max_value_bytes = 100;
  TestClient client(settings);
  ASSERT_EQ(client.Say({"HSET", "hash", "a", std::string(79, 'v')}), ":1\r\n");
  ASSERT_EQ(client.Say({"SADD", "set", "a", std::string(79, 'v')}), ":2\r\n");
  ASSERT_EQ(client.Send("STRLEN hash\nSTRLEN set\n"), ":100\r\n:100\r\n");
  const std::string stored = client.Send("MGET hash set none\n");
  for (const Line& line : std::vector<Line>{{"HSET", "hash", "a", std::string(80, 'v')},
                                            {"HMSET", "none", "a", std::string(1000, 'v')},
                                            {"HSETNX", "hash", "", ""},
                                            {"HINCRBY", "hash", "b", "1"},
                                            {"HINCRBYFLOAT", "hash", "b", "1"},
                                            {"SADD", "set", ""}}) {
    for (const std::string& reply : RepliesInEachForm(client, line)) {
      EXPECT_TRUE(
          reply.starts_with("-TOOBIG not applied: a value exceeds the limit of 100 bytes "
                            "per value (max_value_bytes): the "))
          << line[0] << ": " << reply;
    }
  }
  EXPECT_TRUE(client.Send("MULTI\nSET none 1\nSADD set b\nEXEC\n")
                  .ends_with("the set is one value, and would have 102 bytes; split it over "
                             "several keys\r\n"));
  EXPECT_EQ(client.Send("MGET hash set none\n"), stored);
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
