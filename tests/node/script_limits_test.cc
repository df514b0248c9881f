// The interpreter alone, with inputs that are hard for Lua. A script that the time limit misses runs for minutes or hours.
#include <gtest/gtest.h>

#include <thread>

#include "absl/strings/str_cat.h"
#include "net/script/interpreter.h"
#include "net/script/string_table.h"

namespace quorate::script_limits_test {
namespace {

using script::Limit;

constexpr std::size_t kDefaultBytes = std::size_t{64} << 20;
constexpr script::Limits kAmpleTime{Seconds(60), kDefaultBytes};

class NoCommands final : public script::CommandRunner {
 public:
  bool Run(std::span<const std::string_view> /*words*/, RespVersion /*version*/,
           std::string& reply) override {
    reply += "+OK\r\n";
    return true;
  }
};

// The reply, or the error of the limit.
std::string Eval(script::Interpreter& interpreter, const std::string& source,
                 std::string_view argument = "") {
  NoCommands commands;
  std::string reply;
  const Limit exceeded = interpreter.Run({source,
                                          script::Sha1Hex(source),
                                          {},
                                          {&argument, 1},
                                          commands,
                                          RespVersion::k2,
                                          kDefaultBytes,
                                          interpreter.time_limit()},
                                         reply);
  return exceeded == Limit::kNone ? reply : interpreter.ErrorOf(exceeded);
}

// Keeps all strings in one state, and checks that each is found again.
std::size_t LongestBucketOf(const std::vector<std::string>& strings) {
  const script::Budget budget(kAmpleTime);
  lua_State* const lua = budget.lua();
  lua_newtable(lua);
  for (const std::string& text : strings) {
    lua_pushlstring(lua, text.data(), text.size());
    lua_pushboolean(lua, 1);
    lua_rawset(lua, -3);
  }
  std::size_t found = 0;
  for (const std::string& text : strings) {
    lua_pushlstring(lua, text.data(), text.size());
    lua_rawget(lua, -2);
    found += static_cast<std::size_t>(lua_toboolean(lua, -1));
    lua_pop(lua, 1);
  }
  EXPECT_EQ(found, strings.size());
  return script::LongestBucket(lua);
}

constexpr std::size_t kShortBucket = 40;

TEST(ScriptStrings, SimilarOnesDoNotShareABucket) {
  for (const std::size_t size : {40U, 128U, 129U, 330U, 2000U}) {
    for (const std::size_t at : {std::size_t{1}, size / 2, size - 6}) {
      std::vector<std::string> strings(5000, std::string(size, ' '));
      for (std::size_t i = 0; i < strings.size(); ++i)
        strings[i].replace(at, 5, std::to_string(10000 + i));
      EXPECT_LT(LongestBucketOf(strings), kShortBucket) << size << " bytes, different at " << at;
    }
  }
}

TEST(ScriptStrings, OnesThatWereMadeToCollideDoNotShareABucket) {
  // The first byte is hashed last, so it can clear the low 8 bits. A search clears 4 more.
  std::vector<std::string> strings;
  for (int i = 100'000; strings.size() < 3000; ++i) {
    const std::string tail = std::to_string(i);
    unsigned hash = 7;
    for (const char c : std::string(tail.rbegin(), tail.rend()))
      hash ^= hash * 32 + hash / 4 + static_cast<unsigned>(c);
    const unsigned first = (hash - hash * 32 - hash / 4) % 256;
    if ((hash ^ (hash * 32 + hash / 4 + first)) % 4096 == 0)
      strings.push_back(static_cast<char>(first) + tail);
  }
  const std::size_t longest = LongestBucketOf(strings);
  EXPECT_GE(longest, 16U);  // they do collide
  EXPECT_LT(longest, kShortBucket);
}

TEST(ScriptStrings, SurviveIfTheyAreCreatedAgainDuringACollection) {
  script::Interpreter interpreter(kAmpleTime, 1);
  EXPECT_EQ(Eval(interpreter,
                 "local kept, same = {}, 0 "
                 "local function text(i) return ('x'):rep(i % 2 * 200) .. i % 3001 end "
                 "for i = 1, 1e5 do "
                 "  if kept[i % 500] == text(i - 500) then same = same + 1 end "
                 "  kept[i % 500] = text(i) "
                 "end return same"),
            ":99500\r\n");
}

// Each reaches its slow instruction after a few milliseconds.
const char* const kSlowInstructions[] = {
    // The keys are spread over 2^17 slots, and collide when the table grows to 2^18. Lua hashes a number by adding its halves.
    "local t = {} for i = 1, 2^17 + 1 do "
    "  local high = 0x43300000 + i % 32 "
    "  local low = ((2^18 - 1) * math.floor(i / 32) - high) % 2^32 "
    "  t[2^52 + i % 32 * 2^32 + low] = true end",
    // The collector scans __mode for each table.
    "local mode, t = {}, {} for i = 1, 1e5 do t[i] = setmetatable({}, mode) end "
    "local s = ('x'):rep(1e5) for i = 1, 7 do s = s .. s end mode.__mode = s collectgarbage()",
    // Each comparison calls strcoll for each zero byte.
    "local a = ('\\0'):rep(1e5) for i = 1, 6 do a = a .. a end local b = a .. 'b' while a < b do "
    "end"};

TEST(ScriptTimeLimit, EndsASingleSlowInstruction) {
  script::Interpreter interpreter({Milliseconds(300), kDefaultBytes}, 1);
  for (const char* const source : kSlowInstructions) {
    EXPECT_EQ(Eval(interpreter, source), interpreter.ErrorOf(Limit::kTime)) << source;
    EXPECT_EQ(Eval(interpreter, "return cjson.encode({redis.call('PING').ok})"),
              "$6\r\n[\"OK\"]\r\n");
  }
}

TEST(ScriptTimeLimit, HoldsOnEveryThread) {
  script::Interpreter interpreter({Milliseconds(300), kDefaultBytes}, 1);
  EXPECT_EQ(Eval(interpreter, "return 1"), ":1\r\n");
  std::thread([&] {
    EXPECT_EQ(Eval(interpreter, kSlowInstructions[1]), interpreter.ErrorOf(Limit::kTime));
  }).join();
}

// A sanitizer finds the memory that such a script leaks or corrupts.
TEST(ScriptTimeLimit, EndsLibraryFunctionsHalfway) {
  script::Interpreter interpreter({Milliseconds(5), kDefaultBytes}, 1);
  std::string numbers = "[";
  for (int i = 0; i < 1'000'000; ++i) numbers += "0.1,";
  numbers += "1]";
  const std::string tree = "local t = {0.1} for i = 1, 15 do t = {t, t, t, t} end ";
  for (const std::string& source :
       {std::string("while true do cjson.decode(ARGV[1]) end"), tree + "cjson.encode(t)",
        tree + "cmsgpack.pack(t)", tree + "return t"})
    EXPECT_EQ(Eval(interpreter, source, numbers), interpreter.ErrorOf(Limit::kTime)) << source;
}

TEST(ScriptJson, OfAnyShapeIsDecodedIfItFits) {
  script::Interpreter interpreter(kAmpleTime, 1);
  const std::string deep = std::string(999, '[') + std::string(999, ']');
  for (const std::string item : {"1", "{}", "[1]", "\"\"", "{\"\":{}}", "null", deep.c_str()}) {
    const std::size_t count = 800'000 / (item.size() + 1);
    std::string text = "[" + item;
    for (std::size_t i = 1; i < count; ++i) absl::StrAppend(&text, ",", item);
    // The garbage of one call does not count against the next.
    EXPECT_EQ(Eval(interpreter, "local n for i = 1, 3 do n = #cjson.decode(ARGV[1]) end return n",
                   text + "]"),
              absl::StrCat(":", count, "\r\n"))
        << item.substr(0, 10);
  }
}

TEST(ScriptJson, ThatDoesNotFitExceedsTheMemoryLimit) {
  script::Interpreter interpreter({Seconds(60), std::size_t{4} << 20}, 1);
  for (const char* const source :
       {"pcall(cjson.decode, '[' .. ('{},'):rep(2e5) .. '1]')",
        "cjson.encode_sparse_array(false, 0) pcall(cjson.encode, {[2^30] = 1})",
        "cjson.encode_keep_buffer(false) local t = {} for i = 1, 60 do t = {t, t} end "
        "cjson.encode(t)",
        "local t = {('x'):rep(999)} for i = 1, 15 do t = {t, t} end cmsgpack.pack(t)"})
    EXPECT_EQ(Eval(interpreter, source), interpreter.ErrorOf(Limit::kMemory)) << source;
}

TEST(ScriptJson, NestingIsLimitedWhateverTheSettings) {
  script::Interpreter interpreter(kAmpleTime, 1);
  for (const char* const source :
       {"cjson.decode_max_depth(1e9) cjson.decode(('['):rep(1e6))",
        "cjson.encode_max_depth(1e9) local t = {} t[1] = t cjson.encode(t)"})
    EXPECT_EQ(Eval(interpreter, source), interpreter.ErrorOf(Limit::kNesting)) << source;
}

}  // namespace
}  // namespace quorate::script_limits_test
