// Scripts and other procedures, from RESP bytes to the state machine. redis_diff_test.cc compares their replies with Redis.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "tests/node/test_client.h"

namespace quorate::scripts_test {
namespace {

Settings WithTightLimits() {
  Settings settings;
  settings.script_timeout = Milliseconds(100);
  settings.script_memory_mb = 8;
  return settings;
}

std::string Eval(TestClient& client, const std::string& script) {
  return client.Say({"EVAL", script, "0"});
}

// Each script writes a key first, which must not be applied.
void ExpectExceeded(TestClient& client, const std::string& limit,
                    const std::vector<std::string>& scripts) {
  for (const std::string& script : scripts) {
    const std::string reply = Eval(client, "redis.call('SET', 'k', 'v') " + script);
    EXPECT_TRUE(reply.starts_with("-TOOBIG not applied") && reply.find(limit) != std::string::npos)
        << script << ": " << reply;
    EXPECT_EQ(Eval(client, "return redis.call('EXISTS', 'k')"), ":0\r\n") << script;
  }
}

TEST(Scripts, EndAtTheTimeLimit) {
  TestClient client(WithTightLimits());
  ExpectExceeded(
      client, "time limit",
      {"while true do end",
       "local s = string.rep('x', 300000) for i = 1, 1e15 do local t = s .. i end",
       "while true do pcall(function() while true do end end) end",
       "local function spin() while true do end end xpcall(spin, spin)",
       "while true do redis.pcall('GET', 'k') end",
       "string.find(string.rep('a', 9000), '.-.-.-.-b')",
       "string.rep('a', 40):gsub(string.rep('a?', 40) .. string.rep('a', 40) .. 'b', '')",
       "for _ in string.rep('(', 500000):gmatch('%b()') do end",
       "local a, t = ('\\0'):rep(5e5), {} for i = 1, 9000 do t[i] = a end table.sort(t)"});
}

TEST(Scripts, EndAtTheMemoryLimit) {
  Settings settings = WithTightLimits();
  settings.script_timeout = Seconds(60);
  TestClient client(settings);
  ExpectExceeded(client, "memory limit",
                 {"string.rep('x', 2^30)", "pcall(string.rep, 'x', 2^30)",
                  "local s = 'x' while true do s = s .. s end",
                  "local t = {} for i = 1, 1e9 do t[i] = i end", "table.insert({}, -2^31 + 1, 1)",
                  "local t = {} for i = 1, 60 do t = {t, t} end cjson.encode(t)",
                  "cjson.decode('[' .. string.rep('{},', 300000) .. '1]')",
                  "local t = {string.rep('x', 9000)} for i = 1, 60 do t = {t, t} end return t"});
  EXPECT_EQ(Eval(client, "return string.rep('', 2^31 - 1)"), "$0\r\n\r\n");
}

TEST(Scripts, EndAtTheNestingLimit) {
  Settings settings;
  settings.script_timeout = Seconds(60);
  TestClient client(settings);
  ExpectExceeded(client, "nesting limit",
                 {"local function f() return 1 + f() end f()", "local t = {} t[1] = t return t",
                  "local function f() string.gsub('a', 'a', f) end f()",
                  "string.find(string.rep('a', 300000), string.rep('a?', 300000))",
                  "local t = {} t[1] = t cjson.encode(t)", "cjson.decode(string.rep('[', 9000))"});
}

// Runs a transaction of one write and `count` times `command`.
std::string ExecRepeated(TestClient& client, const std::string& command, int count) {
  std::string commands = "MULTI\nSET k v\n";
  for (int i = 0; i < count; ++i) commands += command;
  client.Send(commands);
  return client.Send("EXEC\n");
}

TEST(Scripts, ATransactionHasTheTimeLimitOfOneScript) {
  TestClient client(WithTightLimits());
  const std::string reply = ExecRepeated(client, "EVAL \"for i = 1, 1e6 do end\" 0\n", 9000);
  EXPECT_NE(reply.find("time limit"), std::string::npos) << reply.substr(0, 200);
  EXPECT_EQ(client.Send("EXISTS k\n"), ":0\r\n");
}

TEST(Scripts, ATransactionHasTheSizeLimitOfOneScript) {
  Settings settings = WithTightLimits();
  settings.script_timeout = Seconds(60);  // under a sanitizer, the time limit would come first
  settings.engine.kv.max_txn_bytes = std::size_t{1} << 20;
  TestClient client(settings);
  client.Say({"SET", std::string(4000, 'k'), "v"});
  const std::string reply = ExecRepeated(client, "KEYS *\n", 600);
  EXPECT_TRUE(reply.starts_with("-TOOBIG")) << reply.substr(0, 200);
  EXPECT_EQ(client.Send("EXISTS k\n"), ":0\r\n");
}

TEST(Scripts, TombstonesCountTowardsTheLimitOfARange) {
  Settings settings;
  settings.engine.kv.max_txn_operations = 2000;
  TestClient client(settings);
  client.Send("NS.MODE default eventual\nSET z 1\n");
  for (int i = 0; i < 5000; ++i) client.Write("DEL a" + std::to_string(i) + "\n");
  client.Read();
  EXPECT_TRUE(Eval(client, "return redis.call('KEYS', '*')").starts_with("-TOOBIG"));
  EXPECT_EQ(Eval(client, "return redis.call('KEYS', 'z*')"), "*1\r\n$1\r\nz\r\n");
}

TEST(Scripts, AValueBeyondTheLimitAppliesNothing) {
  Settings settings;
  settings.script_timeout = Seconds(60);  // under a sanitizer, the time limit would come first
  TestClient client(settings);
  EXPECT_TRUE(Eval(client, "redis.call('SET', 'k', 1) redis.pcall('SETRANGE', 'big', 2^21, 'x')")
                  .starts_with("-TOOBIG"));
  EXPECT_TRUE(
      Eval(client, "for i = 1, 70000 do redis.call('SET', i, 1) end").starts_with("-TOOBIG"));
  EXPECT_EQ(client.Say({"DBSIZE"}), ":0\r\n");
}

TEST(Scripts, HaveNoFilesSystemOrBytecode) {
  TestClient client;
  for (const std::string name : {"io", "os", "debug", "package", "require", "dofile", "loadfile",
                                 "load", "getfenv", "setfenv", "newproxy", "coroutine", "print"})
    EXPECT_NE(Eval(client, "return " + name).find("nonexistent global variable '" + name),
              std::string::npos)
        << name;
  EXPECT_EQ(Eval(client, "return type(string.dump)"), "$3\r\nnil\r\n");
  EXPECT_NE(Eval(client, "\x1bLuaQ").find("bytecode"), std::string::npos);
  EXPECT_NE(Eval(client, "return select(2, loadstring('\\27LuaQ'))").find("bytecode"),
            std::string::npos);
  EXPECT_NE(
      Eval(client, "return redis.call('NS.CREATE', 'x', 'strong')").find("not allowed from script"),
      std::string::npos);
  EXPECT_NE(Eval(client, "return unpack({}, -2^31, 2^31 - 1)").find("too many results"),
            std::string::npos);
  EXPECT_EQ(Eval(client, "return bit.tohex(255, -2^31)"), "$8\r\n000000FF\r\n");
}

TEST(Scripts, LeaveNothingForTheNextScript) {
  TestClient client;
  const std::string probe =
      "return cjson.encode({rawget(_G, 'x') or 0, string.x or 0, math[1] or 0, ('').x or 0, "
      "redis.x or 0, 1 / 3, #ARGV})";
  const std::string clean = Eval(client, probe);
  ASSERT_EQ(clean[0], '$');
  for (const char* const script :
       {"x = 1", "rawset(_G, 'x', 1)", "string.x = 1", "rawset(string, 'x', 1)",
        "table.insert(math, 1)", "getmetatable('').__index.x = 1",
        "getmetatable(redis).__index.x = 1", "setmetatable(_G, {})",
        "loadstring('rawset(_G, \"x\", 1) rawset(string, \"x\", 1)')()",
        "cjson.encode_number_precision(2)", "ARGV[1] = 1"}) {
    Eval(client, script);
    EXPECT_EQ(Eval(client, probe), clean) << script;
  }
}

TEST(Scripts, ShareALogEntryAndSeeEachOther) {
  TestNode node;
  TestClient first(node);
  TestClient second(node);
  first.Send("SET n 0\n");
  const auto last_index = [&] {
    return node.replica().group(kDefaultNamespace)->log().last().index.value();
  };
  const std::uint64_t before = last_index();
  first.Write(
      "EVAL \"return redis.call('INCR', 'n')\" 0\nEVAL \"redis.call('INCR', 'n') return "
      "string.rep('x', 2^30)\" 0\n");
  second.Write("EVAL \"return redis.call('INCR', 'n')\" 0\n");
  EXPECT_TRUE(first.Read().starts_with(":1\r\n-TOOBIG not applied"));
  EXPECT_EQ(second.Read(), ":2\r\n");
  EXPECT_EQ(last_index(), before + 1);
}

TEST(Scripts, RunAgainAfterAConflict) {
  TestNode node;
  TestClient script(node);
  TestClient plain(node);
  script.Write("EVAL \"return redis.call('INCR', 'n')\" 0\n");
  plain.Write("SET n 40\n");
  EXPECT_EQ(script.Read(), ":41\r\n");
  script.Write(
      "EVAL \"local k = redis.call('KEYS', 'p*') redis.call('SET', 'count', #k) return #k\" 0\n");
  plain.Write("SET p1 x\n");
  EXPECT_EQ(script.Read(), ":1\r\n");
}

TEST(Scripts, OnlyReadInAnEventualNamespace) {
  TestClient client;
  client.Send("NS.MODE default eventual\nSET k v\n");
  EXPECT_EQ(Eval(client, "return redis.call('GET', 'k')"), "$1\r\nv\r\n");
  const std::string refused = Eval(client, "return redis.call('DEL', 'k')");
  EXPECT_TRUE(refused.starts_with("-WRONGMODE"));
  EXPECT_NE(refused.find("NS.MODE default strong"), std::string::npos);
  EXPECT_EQ(client.Send("EXISTS k\n"), ":1\r\n");
}

TEST(Keyspace, RandomKeysComeFromAllOverTheNamespaceAndExist) {
  TestClient client;
  const auto write = [&client](const std::string& command, const std::string& prefix) {
    std::vector<std::string> words = {command};
    for (int i = 0; i < 1000; ++i) {
      words.push_back(prefix + std::to_string(i));
      if (command == "MSET") words.emplace_back("v");
    }
    client.Say(words);
  };
  const auto sample = [&client] {
    std::map<std::string, std::set<std::string>> keys_by_prefix;
    for (int i = 0; i < 2000; ++i) {
      const std::string reply = client.Send("RANDOMKEY\n");
      const std::string key = reply.substr(reply.find('\n') + 1);
      keys_by_prefix[key.substr(0, key.find(':'))].insert(key);
    }
    return keys_by_prefix;
  };
  for (const char* const prefix : {"cart:", "order:", "user:"}) write("MSET", prefix);
  auto sampled = sample();
  EXPECT_EQ(sampled.size(), 3U);
  for (const auto& [prefix, keys] : sampled) EXPECT_GT(keys.size(), 50U) << prefix;

  for (const char* const prefix : {"order:", "user:"}) write("DEL", prefix);
  sampled = sample();
  EXPECT_EQ(sampled.size(), 1U);
  EXPECT_GT(sampled["cart"].size(), 400U);
}

TEST(Keyspace, LargeNamespacesAreListedAndFlushedInPages) {
  for (const std::string mode : {"strong", "eventual"}) {
    TestClient client;
    client.Send("NS.CREATE other " + mode + "\nSET kept 1\nSELECT 1\n");
    std::vector<std::string> mset = {"MSET"};
    for (int i = 0; i < 12'000; ++i) mset.insert(mset.end(), {"key" + std::to_string(i), "v"});
    ASSERT_EQ(client.Say(mset), "+OK\r\n");
    EXPECT_TRUE(client.Send("KEYS *7\n").starts_with("*1200\r\n"));
    std::set<std::string> sampled;
    for (int i = 0; i < 50; ++i) sampled.insert(client.Send("RANDOMKEY\n"));
    EXPECT_GT(sampled.size(), 25U);
    EXPECT_EQ(client.Send("FLUSHDB\nSET new 1\nDBSIZE\nSELECT 0\nDBSIZE\n"),
              "+OK\r\n+OK\r\n:1\r\n+OK\r\n:1\r\n");
    EXPECT_EQ(client.Send("FLUSHALL\nDBSIZE\nSELECT 1\nKEYS *\nRANDOMKEY\n"),
              "+OK\r\n:0\r\n+OK\r\n*0\r\n$-1\r\n");
  }
}

TEST(Keyspace, AnEventualNamespaceRefreshesExpiryTimes) {
  TestClient client;
  client.Send("NS.MODE default eventual\n");
  EXPECT_EQ(client.Send("SET k v\nEXPIRE k 100\nTTL k\nEXPIRE none 100\n"),
            "+OK\r\n:1\r\n:100\r\n:0\r\n");
  EXPECT_EQ(client.Send("GETEX k EX 50\nTTL k\nPERSIST k\nPERSIST k\nTTL k\n"),
            "$1\r\nv\r\n:50\r\n:1\r\n:0\r\n:-1\r\n");
  EXPECT_EQ(client.Send("DEL k\nEXPIRE k 100\nGETEX k EX 5\n"), ":1\r\n:0\r\n$-1\r\n");
  EXPECT_TRUE(
      client.Send("MULTI\nSET k w\nPEXPIRE k 100\nEXEC\n").ends_with("*2\r\n+OK\r\n:1\r\n"));
  client.node().Run(Seconds(1));
  EXPECT_EQ(client.Send("PERSIST k\nGET k\n"), ":0\r\n$-1\r\n");
}

TEST(Keyspace, ACursorSurvivesAsALuaNumber) {
  TestClient client;
  client.Say({"MSET", "a", "1", "b", "2", "c", "3"});
  for (const std::string print : {"tostring", "cjson.encode"}) {
    EXPECT_EQ(
        Eval(client, "local cursor, keys = 0, 0 repeat local page = redis.call('SCAN', " + print +
                         "(cursor), 'COUNT', 1) cursor = tonumber(page[1]) keys = keys + #page[2] "
                         "until cursor == 0 return keys"),
        ":3\r\n");
  }
  for (std::int64_t boot = 0; boot < 1000; ++boot)
    ASSERT_LE(std::to_string(ScanCursors(NodeId(1), WallTime{boot}).NextNumber()).size(), 14U);
}

TEST(Keyspace, AScriptScansInPagesAndItsCursorsOutliveIt) {
  TestClient client;
  for (int i = 10; i < 35; ++i) client.Say({"SET", "job:" + std::to_string(i), "v"});
  client.Send("SET other v\n");
  EXPECT_EQ(Eval(client,
                 "local cursor, sizes = '0', {} repeat local page = redis.call('SCAN', cursor, "
                 "'MATCH', 'job:*') cursor = page[1] sizes[#sizes + 1] = #page[2] until cursor == "
                 "'0' return sizes"),
            "*3\r\n:10\r\n:10\r\n:5\r\n");
  // The calls of a pipeline share a round, and pass the cursor on in a key.
  std::string pipeline;
  const std::string script =
      "local page = redis.call('SCAN', redis.call('GET', 'cursor') or 0, 'MATCH', 'job:*', "
      "'COUNT', 7) redis.call('SET', 'cursor', page[1]) return redis.call('DEL', unpack(page[2]))";
  for (int i = 0; i < 3; ++i) WriteRequest({"EVAL", script, "0"}, pipeline);
  EXPECT_EQ(client.Send(pipeline), ":7\r\n:7\r\n:7\r\n");
  std::string cursor = client.Say({"GET", "cursor"});
  cursor = cursor.substr(cursor.find('\n') + 1);
  cursor.resize(cursor.size() - 2);
  EXPECT_TRUE(client.Say({"SCAN", cursor, "MATCH", "job:*"})
                  .starts_with("*2\r\n$1\r\n0\r\n*4\r\n$6\r\njob:31\r\n"));
  EXPECT_TRUE(Eval(client, "return redis.call('SCAN', 7)").starts_with("-ERR invalid cursor"));
}

TEST(Keyspace, ATransactionCountsMoreKeysThanItMayVisit) {
  Settings settings;
  settings.engine.kv.max_txn_operations = 20;
  TestClient client(settings);
  EXPECT_TRUE(client.Send("MULTI\nSET a 1\nSET b 1\nDBSIZE\nDEL a\nDBSIZE\nEXEC\n")
                  .ends_with(":2\r\n:1\r\n:1\r\n"));
  for (int i = 0; i < 30; ++i) client.Say({"SET", std::to_string(i), "v"});
  EXPECT_TRUE(client.Send("MULTI\nDBSIZE\nEXEC\n").ends_with("*1\r\n:31\r\n"));
  EXPECT_TRUE(Eval(client, "redis.call('SET', 'n', redis.call('DBSIZE'))").starts_with("-TOOBIG"));
}

TEST(Keyspace, OtherDataTypesAreRefusedWithTheReason) {
  EXPECT_EQ(TestClient().Send("LPUSH list v\n"),
            "-UNSUPPORTED unknown command 'LPUSH': Quorate stores strings, hashes and sets; lists "
            "are not "
            "supported\r\n");
}

// The first words of the replies to a command alone, in MULTI and in a script.
std::string CodesOf(TestClient& client, const std::vector<std::string>& command) {
  const auto code = [](const std::string& reply) {
    return reply.substr(0, reply.find_first_of(" \r"));
  };
  std::string codes = code(client.Say(command));
  client.Say({"MULTI"});
  codes += " " + code(client.Say(command));
  client.Say({"DISCARD"});
  std::vector<std::string> script = {"EVAL", "return redis.call(unpack(ARGV))", "0"};
  script.insert(script.end(), command.begin(), command.end());
  return codes + " " + code(client.Say(script));
}

TEST(Refusals, OnlyProbesAndWhatRedisRefusesTooStartWithErr) {
  TestClient client;
  for (const char* name : {"RPUSH", "zadd", "ZCARD", "PUBLISH", "XADD", "BITFIELD", "RESTORE",
                           "MOVE", "SWAPDB", "FCALL", "HGETDEL", "MSETEX", "JSON.SET", "ts.add"})
    EXPECT_EQ(CodesOf(client, {name, "k"}), "-UNSUPPORTED -UNSUPPORTED -UNSUPPORTED") << name;
  for (const char* name :
       {"CLUSTER", "SENTINEL", "role", "MODULE", "WAITAOF", "SUBSCRIBE", "FT._LIST"}) {
    EXPECT_EQ(CodesOf(client, {name, "k"}), "-ERR -UNSUPPORTED -UNSUPPORTED") << name;
    EXPECT_TRUE(client.Say({name}).starts_with("-ERR unknown command '")) << name;
  }
  for (const char* name : {"NIX", "NS.NIX", "", ".", "JSON", "rpush rpushx"})
    EXPECT_EQ(CodesOf(client, {name, "k"}), "-ERR -ERR -ERR") << name;
  EXPECT_EQ(CodesOf(client, {"SET", "k"}), "-ERR -ERR -ERR");
  EXPECT_EQ(CodesOf(client, {"FLUSHALL"}), "+OK -UNSUPPORTED -UNSUPPORTED");
  EXPECT_EQ(CodesOf(client, {"KV.DEL", "k"}), ":0 -UNSUPPORTED -UNSUPPORTED");
  EXPECT_EQ(CodesOf(client, {"SELECT", "5"}), "-NONAMESPACE -UNSUPPORTED -UNSUPPORTED");
  EXPECT_EQ(CodesOf(client, {"COPY", "a", "b", "DB", "5"}), "-UNSUPPORTED +QUEUED -UNSUPPORTED");
  EXPECT_TRUE(client.Say({"CLIENT", "TRACKING", "ON"}).starts_with("-ERR unknown subcommand"));
}

TEST(Refusals, AScriptThatNeedsAMissingPartOfLuaIsUnsupported) {
  TestClient client;
  for (const char* call : {"coroutine.wrap", "getfenv", "load", "newproxy", "setfenv",
                           "redis.acl_check_cmd", "string.dump", "cjson.new", "table.setn"})
    EXPECT_TRUE(Eval(client, std::string(call) + "()").starts_with("-UNSUPPORTED ")) << call;
  EXPECT_TRUE(Eval(client, "io.open()").starts_with("-ERR "));
}

}  // namespace
}  // namespace quorate::scripts_test
