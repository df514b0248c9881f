// The same commands to a Redis server and to a node: the same replies, byte for byte. Whoever wrote a client for one of them
// has written it for the other.
// usage: redis_diff_test REDIS_SERVER
// The case Collections.* also takes valkey-server. The others compare with errors of scripts that Valkey has reworded.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "absl/strings/str_join.h"
#include "net/transport/tcp.h"
#include "tests/contract/stores.h"
#include "tests/node/test_client.h"

namespace quorate {
namespace {

using Line = std::vector<std::string>;

std::string redis_program;

// One server for all cases.
class Redis {
 public:
  Redis() {
    at_ = {"127.0.0.1", PortOf(Listen({"127.0.0.1", 0}).value())};  // free a moment ago
    const std::string port = std::to_string(at_.port);
    process_ = fork();
    if (process_ != 0) return;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    const int nowhere = open("/dev/null", O_RDWR);
    dup2(nowhere, STDOUT_FILENO);
    dup2(nowhere, STDERR_FILENO);
    execl(redis_program.c_str(), "redis-server", "--port", port.c_str(), "--bind", "127.0.0.1",
          "--save", "", "--appendonly", "no", "--dir", "/tmp", nullptr);
    _exit(127);
  }
  ~Redis() {
    kill(process_, SIGKILL);
    waitpid(process_, nullptr, 0);
  }

  void Connect() {
    for (int i = 0; i < 500; ++i) {
      absl::StatusOr<Fd> fd = StartConnect(at_);
      if (fd.ok() && WaitFor(*fd, Direction::kWrite, 1'000) && EndConnect(*fd).ok()) {
        stream_.emplace(*std::move(fd));
        return;
      }
      usleep(10'000);
    }
    FAIL() << "no Redis server on " << Render(at_);
  }
  std::string Say(const Line& words) {
    WriteRequest({words.begin(), words.end()}, stream_->out());
    REQUIRE(stream_->Flush());
    std::string reply;
    RespReply parsed;
    char room[65536];
    while (ParseReply(reply, parsed).value() == 0) {
      REQUIRE(WaitFor(stream_->fd(), Direction::kRead, 10'000));
      reply.append(stream_->Read(room).value());
    }
    return reply;
  }

 private:
  pid_t process_;
  Endpoint at_;
  std::optional<Stream> stream_;
};

rc::Gen<std::string> Key() { return rc::gen::element<std::string>("a", "b", "c", "Key 4"); }
rc::Gen<std::string> Value() {
  return rc::gen::element<std::string>("", "0", "7", "-12", "x", "9223372036854775807", "1.5", " 3",
                                       "two\r\nlines");
}
rc::Gen<std::string> Number() {
  return rc::gen::element<std::string>("0", "1", "-5", "x", "9223372036854775807",
                                       "-9223372036854775808", "+1", "");
}
// Dates that are long over or far away: the two have other clocks.
rc::Gen<std::string> Date() {
  return rc::gen::element<std::string>("9000000000", "9100000000", "1", "-1", "x");
}

template <class... Gens>
rc::Gen<Line> Words(std::string name, Gens... gens) {
  return rc::gen::map(rc::gen::tuple(std::move(gens)...), [name](const auto& words) {
    Line line = {name};
    std::apply([&line](const auto&... word) { (line.push_back(word), ...); }, words);
    std::erase(line, "(none)");
    return line;
  });
}
rc::Gen<std::string> Maybe(std::initializer_list<std::string> options) {
  std::vector<std::string> all(options);
  all.insert(all.end(), all.size(), "(none)");
  return rc::gen::elementOf(all);
}

rc::Gen<Line> AnyBasicLine() {
  return rc::gen::oneOf(
      Words("SET", Key(), Value()),
      Words("SET", Key(), Value(), Maybe({"NX", "XX", "GET", "KEEPTTL", "nix"}),
            Maybe({"NX", "get", "KEEPTTL"})),
      Words("SET", Key(), Value(), Maybe({"NX", "XX", "GET"}),
            rc::gen::element<std::string>("EXAT", "exat"), Date()),
      Words("GET", Key()), Words("GETDEL", Key()), Words("GETSET", Key(), Value()),
      Words("SETNX", Key(), Value()),
      Words("SETEX", Key(), rc::gen::element<std::string>("0", "-1", "x"), Value()),
      Words("APPEND", Key(), Value()), Words("STRLEN", Key()), Words("INCR", Key()),
      Words("DECR", Key()), Words("INCRBY", Key(), Number()), Words("DECRBY", Key(), Number()),
      Words("MGET", Key(), Key(), Key()), Words("MSET", Key(), Value(), Key(), Value()),
      Words("MSET", Key(), Value(), Key()), Words("MSETNX", Key(), Value(), Key(), Value()),
      Words("DEL", Key()), Words("DEL", Key(), Key()), Words("UNLINK", Key(), Key(), Key()),
      Words("EXISTS", Key(), Key()), Words("TYPE", Key()),
      Words("EXPIREAT", Key(), Date(), Maybe({"NX", "XX", "GT", "LT"})),
      Words("PEXPIREAT", Key(), Date()), Words("EXPIRETIME", Key()), Words("PEXPIRETIME", Key()),
      Words("PERSIST", Key()), Words("GETEX", Key(), Maybe({"PERSIST", "nix"})),
      Words("GETEX", Key(), Maybe({"EXAT"}), Date()), Words("MULTI"), Words("EXEC"),
      Words("DISCARD"), Words("WATCH", Key()), Words("UNWATCH"), Words("PING"),
      Words("ECHO", Value()), Words("PING", Value()), Words("GET"), Words("NIX", Key()));
}

rc::Gen<std::string> Position() {
  return rc::gen::element<std::string>("0", "1", "3", "20", "-1", "-2", "-30", "x");
}

// These run as procedures.
rc::Gen<Line> AnyComputedLine() {
  const auto script = rc::gen::element<std::string>(
      "return redis.call('INCR', KEYS[1])", "return redis.pcall('INCRBYFLOAT', KEYS[1], ARGV[1])",
      "redis.call('SET', KEYS[2], ARGV[1]) return redis.call('INCRBY', KEYS[1], ARGV[1])",
      "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end return "
      "0",
      "return {redis.call('SET', KEYS[1], ARGV[1], 'NX', 'EXAT', 9000000000), "
      "redis.call('PEXPIRETIME', KEYS[1])}",
      "return {redis.pcall('RENAME', KEYS[1], KEYS[2]), redis.call('MGET', unpack(KEYS))}",
      "local keys = redis.call('KEYS', '*') table.sort(keys) redis.call('DEL', keys[1] or '') "
      "return keys");
  return rc::gen::oneOf(
      Words("EVAL", script, rc::gen::just<std::string>("2"), Key(), Key(), Value()),
      Words("EVAL", script, rc::gen::just<std::string>("2"), Key(), Key(), Value()),
      Words("EVAL_RO", script, rc::gen::element<std::string>("2", "2", "9", "-1", "x"), Key(),
            Key(), Value()),
      Words("RENAME", Key(), Key()), Words("RENAMENX", Key(), Key()),
      Words("COPY", Key(), Key(), Maybe({"REPLACE", "nix"})),
      Words("INCRBYFLOAT", Key(),
            rc::gen::element<std::string>("0.1", "-1.5", "3e3", "inf", "nan", " 1", "0x10", "")),
      Words("SETRANGE", Key(), Position(), Value()),
      Words("SETBIT", Key(), Position(), rc::gen::element<std::string>("0", "1", "2")),
      Words("KEYS", rc::gen::element<std::string>("a", "K*", "[b]", "?ey*", "x*")),
      Words("FLUSHDB", Maybe({"ASYNC", "nix"})));
}

rc::Gen<Line> AnyLine() {
  const auto reads = rc::gen::oneOf(
      Words("TOUCH", Key(), Key()), Words("GETRANGE", Key(), Position(), Position()),
      Words("GETBIT", Key(), Position()), Words("BITCOUNT", Key(), Maybe({"1"})),
      Words("BITCOUNT", Key(), Position(), Position(), Maybe({"BIT", "BYTE", "nix"})));
  return rc::gen::weightedOneOf<Line>({{8, AnyBasicLine()}, {1, reads}, {3, AnyComputedLine()}});
}

Redis& FreshRedis() {
  static Redis redis;
  redis.Connect();
  redis.Say({"FLUSHALL"});
  return redis;
}

std::string Shown(const std::vector<Line>& lines) {
  std::string text;
  for (const Line& line : lines) {
    for (const std::string& word : line) text += "'" + word + "' ";
    text += "\n";
  }
  return text;
}

RC_GTEST_PROP(Replies, AreThoseOfRedis, ()) {
  const auto lines = *rc::gen::container<std::vector<Line>>(AnyLine());
  Redis& redis = FreshRedis();
  TestClient node;
  bool watches_absent = false;  // a key
  for (const Line& line : lines) {
    const bool begun = node.session().state().multi.is_open;
    if (line[0] == "WATCH" && !begun && redis.Say({"EXISTS", line[1]}) == ":0\r\n")
      watches_absent = true;
    const std::string expected = redis.Say(line);
    const std::string got = node.Say(line);
    if (got == expected) continue;
    // A key that was absent, came and went has changed for Redis; here it is as it was.
    if (watches_absent && line[0] == "EXEC" && expected == "*-1\r\n") return;
    RC_FAIL("Redis: " + expected + "\nhere:  " + got + "\nat the end of\n" +
            Shown({lines.begin(), lines.begin() + (&line - lines.data()) + 1}));
  }
}

// A command of any type, on keys of any type.
// Redis 7.0 lists a set in a fixed order only if its members are integers.
rc::Gen<Line> AnyCollectionLine(bool lists_sets) {
  const auto key = [] { return rc::gen::element<std::string>("a", "a", "b", "b", "Key 3"); };
  const auto field = [] {
    return rc::gen::element<std::string>("f", "f", "g", "F", "7", "", "two\r\nlines",
                                         std::string(1, '\0'), std::string(200, 'n'));
  };
  const auto member = [&] {
    return lists_sets ? rc::gen::element<std::string>("0", "7", "-12", "10", "9223372036854775807")
                      : field();
  };
  const auto value = [] {
    return rc::gen::oneOf(
        Value(), Value(),
        rc::gen::element<std::string>("007", "-0", "inf", "1e3", "-9223372036854775808",
                                      std::string(128, 'v')));
  };
  const auto scan = [&](const char* name) {
    return rc::gen::oneOf(
        Words(name, key(), rc::gen::element<std::string>("0", "0", "+5", "x")),
        Words(name, key(), rc::gen::just<std::string>("0"),
              rc::gen::element<std::string>("MATCH", "match", "COUNT", "TYPE"),
              rc::gen::element<std::string>("*", "[fg7]", "?*0", "1", "0", "(none)")));
  };
  const auto hashes = rc::gen::oneOf(
      Words("HSET", key(), field(), value()), Words("hset", key(), field(), value(), Maybe({"f"})),
      Words("HSET", key(), field(), value(), field(), value(), field(), value()),
      Words("HMSET", key(), field(), value(), field(),
            rc::gen::element<std::string>("1", "(none)")),
      Words("HSETNX", key(), field(), value()), Words("HDEL", key(), field(), Maybe({"f", "g"})),
      Words("HDEL", key(), field(), field(), field(), field(), field(), field(), field()),
      Words("HINCRBY", key(), field(), Number()),
      Words("HINCRBYFLOAT", key(), field(),
            rc::gen::element<std::string>("0.1", "-1.5", "3e3", "inf", "nan", " 1", "0x10", "")),
      Words("HGET", key(), field()), Words("HSTRLEN", key(), field()),
      Words("HEXISTS", key(), field()), Words("HMGET", key(), field(), Maybe({"f"})),
      Words("HMGET", key(), field(), field(), field(), field(), field()), Words("HLEN", key()),
      Words("HGETALL", key()), Words("HKEYS", key()), Words("hvals", key()), scan("HSCAN"));
  const auto count = Words("SCARD", key());
  const auto sets = rc::gen::oneOf(
      Words("SADD", key(), member()), Words("sadd", key(), member(), member(), member()),
      Words("SREM", key(), member(), member()), Words("SISMEMBER", key(), member()),
      Words("SMISMEMBER", key(), member(), member(), member(), member(), member()), count,
      lists_sets ? Words("SMEMBERS", key()) : count, lists_sets ? scan("SSCAN") : count);
  const auto algebra = rc::gen::oneOf(
      Words("SINTERSTORE", key(), key(), Maybe({"a", "b"})),
      Words("SUNIONSTORE", key(), key(), key()),
      Words("SDIFFSTORE", key(), key(), key(), Maybe({"a"})),
      Words("SINTERCARD", rc::gen::element<std::string>("2", "2", "1", "0", "9", "x"), key(), key(),
            Maybe({"LIMIT"}), Maybe({"1", "0", "-1"})),
      Words("SMOVE", key(), key(), member()), lists_sets ? Words("SUNION", key(), key()) : count,
      // Only these picks do not depend on chance.
      Words("SPOP", key(), rc::gen::element<std::string>("0", "-1")),
      Words("SRANDMEMBER", key(), rc::gen::element<std::string>("0", "x")),
      Words("HRANDFIELD", key(), rc::gen::element<std::string>("0", "x"),
            Maybe({"WITHVALUES", "nix"})));
  const auto strings = rc::gen::oneOf(
      Words("GET", key()), Words("MGET", key(), key()), Words("STRLEN", key()),
      Words("APPEND", key(), Value()), Words("GETSET", key(), Value()), Words("GETDEL", key()),
      Words("SET", key(), Value(), Maybe({"NX", "XX"}), rc::gen::just<std::string>("GET")),
      Words("GETEX", key(), Maybe({"PERSIST"})), Words("SETNX", key(), Value()),
      Words("GETEX", key(), rc::gen::just<std::string>("EXAT"), Date()), Words("INCR", key()),
      Words("INCRBYFLOAT", key(), Number()), Words("SETRANGE", key(), Position(), Value()),
      Words("SETBIT", key(), Position(), rc::gen::just<std::string>("1")),
      Words("GETRANGE", key(), Position(), Position()), Words("GETBIT", key(), Position()),
      Words("BITCOUNT", key()));
  const auto keys =
      rc::gen::oneOf(Words("SET", key(), Value(), Maybe({"NX", "KEEPTTL"})), Words("DEL", key()),
                     Words("TYPE", key()), Words("EXISTS", key()), Words("EXPIREAT", key(), Date()),
                     Words("EXPIRETIME", key()), Words("RENAME", key(), key()),
                     Words("COPY", key(), key(), Maybe({"REPLACE"})));
  return rc::gen::weightedOneOf<Line>(
      {{5, hashes}, {4, sets}, {2, algebra}, {2, strings}, {2, keys}});
}

// In RESP3 a script gets maps and sets as tables, which it returns here as sorted lists.
Line InScript(const Line& line, const std::string& version) {
  Line script = {"EVAL",
                 "redis.setresp(" + version +
                     ") local reply, list = redis.pcall(unpack(ARGV)), {} "
                     "if type(reply) ~= 'table' or not (reply.map or reply.set) then "
                     "return {type(reply), reply} end "
                     "for k, v in pairs(reply.map or reply.set) do "
                     "list[#list + 1] = k .. '=' .. tostring(v) end "
                     "table.sort(list) return {next(reply), list}",
                 "0"};
  script.insert(script.end(), line.begin(), line.end());
  return script;
}

RC_GTEST_PROP(Collections, ReplyAsInRedis, ()) {
  const auto command = AnyCollectionLine(*rc::gen::arbitrary<bool>());
  const auto control =
      rc::gen::oneOf(Words("MULTI"), Words("EXEC"), Words("EXEC"), Words("WATCH", Key()));
  const auto script = rc::gen::apply(InScript, command, rc::gen::element<std::string>("2", "3"));
  const auto lines = *rc::gen::scale(
      2, rc::gen::container<std::vector<Line>>(rc::gen::resize(
             100, rc::gen::weightedOneOf<Line>({{8, command}, {2, control}, {3, script}}))));
  Redis& redis = FreshRedis();
  // Up to these sizes, Redis keeps the fields of a hash in order.
  redis.Say({"CONFIG", "SET", "hash-max-listpack-value", "1000"});
  TestClient node;
  const Line hello = {"HELLO", *rc::gen::element<std::string>("2", "3")};
  redis.Say(hello);
  node.Say(hello);
  for (const Line& line : lines) {
    // Replies.AreThoseOfRedis has the watches of absent keys, and nested transactions.
    const bool is_in_multi = node.session().state().multi.is_open;
    if (line[0] == "MULTI" && is_in_multi) continue;
    if (line[0] == "WATCH" && (is_in_multi || redis.Say({"EXISTS", line[1]}) == ":0\r\n")) continue;
    const std::string expected = redis.Say(line);
    const std::string got = node.Say(line);
    if (got == expected) continue;
    RC_FAIL("Redis: " + expected + "\nhere:  " + got + "\nat the end of\n" + Shown({hello}) +
            Shown({lines.begin(), lines.begin() + (&line - lines.data()) + 1}));
  }
}

RC_GTEST_PROP(Patterns, MatchAsInRedis, ()) {
  const auto joined = [](std::vector<std::string> parts) {
    return rc::gen::map(
        rc::gen::scale(0.3, rc::gen::container<std::vector<std::string>>(
                                rc::gen::elementOf(std::move(parts)))),
        [](const std::vector<std::string>& some) { return absl::StrJoin(some, ""); });
  };
  const std::string subject =
      *joined({"a", "a", "b", "A", "1", " ", "(", ")", "-", "]", "%", "^", std::string(1, '\0')});
  const std::string pattern =
      *joined({"a",    "a",       "b",    ".",    ".",  "%a",   "%D",     "%s", "%z", "%(", "[ab]",
               "[^a]", "[a-c%d]", "[]]",  "[a-]", "[",  "]",    "*",      "+",  "-",  "?",  "(",
               ")",    "(.)",     "(a*)", "()",   "%1", "%b()", "%f[%w]", "^",  "$",  "%"});
  const Line line = {
      "EVAL",
      "local s, p, n = ARGV[1], ARGV[2], tonumber(ARGV[3]) "
      "local function all() local t = {} for a, b in s:gmatch(p) do t[#t + 1] = {a, b} end return "
      "t end "
      "return {{pcall(string.find, s, p, n)}, {pcall(string.match, s, p, n)}, {pcall(all)}, "
      "{s:find(p, n, true)}, "
      "{pcall(string.gsub, s, p, '<%0%1%%>')}, {pcall(string.gsub, s, p, {a = 'x'}, n)}, "
      "{pcall(string.gsub, s, p, function(a, b) return b end)}}",
      "0",
      subject,
      pattern,
      *rc::gen::element<std::string>("1", "1", "2", "-2", "0", "50")};
  Redis& redis = FreshRedis();
  static TestClient node;
  RC_ASSERT(node.Say(line) == redis.Say(line));
}

RC_GTEST_PROP(MessagePack, UnpacksAndPacksAsInRedis, ()) {
  // Mostly tags and small counts, so that much of the input is valid.
  const auto byte =
      rc::gen::weightedOneOf<int>({{3, rc::gen::inRange(0, 4)},
                                   {2, rc::gen::element(0x81, 0x90, 0x93, 0xa1, 0x7f, 0x80, 0xff)},
                                   {2, rc::gen::resize(100, rc::gen::inRange(0xc0, 0xe1))}});
  const Line line = {"EVAL",
                     "local function again(ok, ...) if not ok then return ... end "
                     "return cmsgpack.pack(0, ...) end "
                     "return {again(pcall(cmsgpack.unpack, ARGV[1])), "
                     "again(pcall(cmsgpack.unpack_one, ARGV[1], 1)), "
                     "again(pcall(cmsgpack.unpack_limit, ARGV[1], 2))}",
                     "0", *rc::gen::container<std::string>(rc::gen::cast<char>(byte))};
  static TestClient node;
  RC_ASSERT(node.Say(line) == FreshRedis().Say(line));
}

RC_GTEST_PROP(Struct, PacksAndUnpacksAsInRedis, ()) {
  const auto some_of = [](std::vector<std::string> parts, std::size_t count) {
    return *rc::gen::container<Line>(count, rc::gen::elementOf(std::move(parts)));
  };
  const Line format =
      some_of({"<", ">", "!",  "!2", "!3",  " ", "b", "B", "h", "H",  "l",  "L", "T",
               "i", "I", "i3", "I7", "i33", "f", "d", "x", "c", "c2", "c0", "s", "?"},
              *rc::gen::inRange<std::size_t>(0, 7));
  Line line = {"EVAL",
               "local format = table.remove(ARGV, 1) "
               "local ok, packed = pcall(struct.pack, format, unpack(ARGV)) "
               "return {packed, cmsgpack.pack(pcall(struct.unpack, format, packed)), "
               "cmsgpack.pack(pcall(struct.unpack, format, packed .. 'more', 2)), "
               "{pcall(struct.size, format)}}",
               "0", absl::StrJoin(format, "")};
  for (const std::string& value :
       some_of({"0", "1", "2", "-1", "-129", "0.1", "70000", "-5e9", "1e19"}, 5))
    line.push_back(value);
  static TestClient node;
  RC_ASSERT(node.Say(line) == FreshRedis().Say(line));
}

TEST(Scripts, HaveTheLibrariesAndReplyTypesOfRedis) {
  Redis& redis = FreshRedis();
  TestClient node;
  for (const char* const version : {"3", "2"}) {
    redis.Say({"HELLO", version});
    node.Say({"HELLO", version});
    for (
        const char* const script :
        {"return {big_number = '123456789012345678901234567890'}",
         "return {{big_number = '1\\r\\n2'}, {big_number = ''}, {big_number = 1, 2}}",
         "return {verbatim_string = {format = 'txt', string = 'a\\r\\n\\0b'}}",
         "local function text(f) return {verbatim_string = {format = f, string = ''}} end "
         "return {text('md'), text(''), text('longer'), text('a\\0b'), text(1), 5}",
         "return {{verbatim_string = {format = 'txt'}, 1}, {verbatim_string = 'a', map = {b = 2}}}",
         "local t = {} for i = 1, 40 do t[('k'):rep(3 * i) .. i] = i end return cjson.encode(t)",
         "local t = cjson.decode('[' .. ('{\"a\":[1]},'):rep(80000) .. '2]') return {#t, t[80001]}",
         "return cjson.encode({[1] = 1, [99] = 2})",
         "local t = {} t[1] = t return {pcall(cjson.encode, t)}",
         "cjson.encode_sparse_array(true) local text = cjson.encode({[99] = 2}) "
         "cjson.encode_sparse_array(false) return text",
         "cjson.decode_max_depth(1) local _, why = pcall(cjson.decode, '[[1]]') "
         "cjson.decode_max_depth(1000) return why",
         "local t = {} for i = 0, 64 do for d = -1, 1 do t[#t + 1] = 2^i + d t[#t + 1] = d - 2^i "
         "end end "
         "return cmsgpack.pack(t, 0.5, 0.1, 1 / 0, 1e300, nil, true, type)",
         "local t = {} for _, n in ipairs({15, 16, 31, 32, 255, 256, 65535, 65536}) do "
         "local array, map = {}, {} for i = 1, n do array[i], map[-i] = i, i end "
         "local packed = cmsgpack.pack(('x'):rep(n), array, map) "
         "t[#t + 1] = redis.sha1hex(packed .. cmsgpack.pack(cmsgpack.unpack(packed))) end return t",
         "local t = {y = 5} t.x = t return cmsgpack.pack(t, {}, {1, nil, 3}, {[1.5] = 1, 2})",
         "return cmsgpack.pack()",
         "return (pcall(cmsgpack.unpack, ('\\145'):rep(1e5) .. '1'))",
         "local t = {} table.foreachi({4, 5}, function(i, v) t[i] = v end) "
         "table.foreach({a = 1}, function(k) t[3] = k end) return {t, type(gcinfo())}",
         "return {redis.breakpoint(), redis.debug('x')}",
         "redis.set_repl(4)",
         "return redis.error_reply('')"}) {
      const Line line = {"EVAL", script, "0"};
      EXPECT_EQ(node.Say(line), redis.Say(line)) << script << " in RESP" << version;
    }
  }
}

// phpredis does not throw for ERR.
TEST(Commands, NoneThatRedisHasForKeysIsUnknownWithErr) {
  Redis& redis = FreshRedis();
  TestClient node;
  std::size_t checked = 0;
  for (const char* const category : {"write", "read", "scripting"}) {
    RespReply names;
    ASSERT_TRUE(ParseReply(redis.Say({"ACL", "CAT", category}), names).ok());
    for (const RespReply& name : names.parts) {
      const std::string command = name.text.substr(0, name.text.find('|'));
      if (command == "lolwut" || command == "memory") continue;  // tools probe for them
      EXPECT_FALSE(node.Say({command}).starts_with("-ERR unknown command")) << command;
      ++checked;
    }
  }
  EXPECT_GT(checked, 150U);
}

TEST(Scripts, ConvertValuesAndReportErrorsAsRedisDoes) {
  Redis& redis = FreshRedis();
  TestClient node;
  const auto compare = [&](const Line& line) {
    EXPECT_EQ(node.Say(line), redis.Say(line)) << Shown({line});
  };
  for (const char* const script :
       {"return {1, -2.9, 'a', true, false, {}, {{'b'}}, nil, 7}",
        "return 1e300",
        "return",
        "return type",
        "return {ok = 'fine'}",
        "return {err = 'MY own\\nerror'}",
        "return {{err = 'X y'}, {ok = 1}}",
        "return {double = 0.1}",
        "return {map = {a = 1}}",
        "return {set = {a = true}}",
        "return redis.status_reply('A b')",
        "return {redis.error_reply('one'), redis.error_reply('TWO words'), redis.error_reply('-A "
        "b'), redis.error_reply(1)}",
        "return redis.sha1hex('abc')",
        "return redis.sha1hex()",
        "return {KEYS[1], ARGV[1], #KEYS, #ARGV}",
        "return redis.call('SET', 'k', 0.1)",
        "return redis.call('GET', 'k')",
        "return redis.call('INCR', 'k')",
        "return redis.pcall('INCR', 'k')",
        "return {pcall(redis.call, 'INCR', 'k')}",
        "return redis.call('GET', 'none') == false",
        "redis.setresp(3) return {redis.call('GET', 'none') == nil, false}",
        "redis.setresp(4)",
        "return redis.call()",
        "return redis.pcall('GET', {})",
        "return redis.call('NIX')",
        "return redis.call('GET')",
        "return redis.call('MULTI')",
        "return redis.call('SELECT', 0)",
        "return #redis.call('TIME')",
        "return redis.call('SCAN', 0, 'MATCH', 'k')",
        "return redis.call('RANDOMKEY')",
        "return redis.call('DBSIZE')",
        "error('boom')",
        "error({err = 'MY error'})",
        "\n\nlocal t = nil return t.x",
        "return undefined",
        "global = 1",
        "redis.call = nil",
        "return (",
        "return {xpcall(error, function() return 5 end)}",
        "return cjson.encode({1, 'a/b', {x = cjson.null}, 0.1, {}})",
        "return cjson.decode('{\"a\": [1, 2.5, \"\\\\u00e9\"]}').a",
        "return cjson.decode('{')",
        "return cjson.encode(type)",
        "return {bit.band(12, 10), bit.tohex(255, 4), bit.lshift(1, 31)}",
        "local t = {3, 1, 2} table.sort(t) table.insert(t, 1, 9) table.remove(t, 2) return t",
        "table.sort({{}, {}})",
        "return {string.rep('ab', 2), ('%5.2f'):format(1 / 3), tostring(1e15), math.floor(-0.5)}",
        "return string.rep()",
        "return loadstring('return KEYS[1]')()",
        "return redis.replicate_commands()",
        "redis.log(redis.LOG_DEBUG, 'x')",
        "#!lua flags=no-writes\nreturn redis.call('DEL', 'k')",
        "#!lua\nreturn 1",
        "#!lua flags=nix\nreturn 1",
        "#!nix\nreturn 1"})
    compare({"EVAL", script, "1", "key", "argument"});
  const std::string sha1 = "E0E1F9FABFC9D4800C877A703B823AC0578FF8DB";
  for (const Line& line : std::vector<Line>{{"SCRIPT", "FLUSH"},
                                            {"EVALSHA", sha1, "0"},
                                            {"SCRIPT", "LOAD", "return 1"},
                                            {"SCRIPT", "LOAD", "return ("},
                                            {"EVALSHA", sha1, "0"},
                                            {"EVALSHA_RO", sha1, "0"},
                                            {"EVALSHA", "short", "0"},
                                            {"SCRIPT", "EXISTS", sha1, "nix"},
                                            {"SCRIPT", "FLUSH", "ASYNC"},
                                            {"SCRIPT", "EXISTS", sha1},
                                            {"RANDOMKEY"},
                                            {"FLUSHALL", "nix"},
                                            {"FLUSHALL"},
                                            {"RANDOMKEY"}})
    compare(line);
}

}  // namespace
}  // namespace quorate

int main(int argc, char** argv) {
  testing::InitGoogleTest(&argc, argv);
  if (argc != 2) return 64;
  quorate::redis_program = argv[1];
  return RUN_ALL_TESTS();
}
