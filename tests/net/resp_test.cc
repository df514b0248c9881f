#include "net/resp_codec/resp.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "net/resp_codec/resp_reply.h"

namespace quorate::resp_test {
namespace {

using Words = std::vector<std::string_view>;

constexpr RespLimits kLimits{8, 100};

absl::StatusOr<std::size_t> ParseResp(std::string_view bytes, const RespLimits& limits,
                                      Words& words) {
  static RespReader reader;  // the words of an inline request point into it
  reader = {};
  const absl::StatusOr<RespReader::Step> step = reader.Read(bytes, limits, words);
  if (!step.ok()) return step.status();
  return step->used;
}

std::string ErrorOf(std::string_view bytes) {
  Words words;
  const absl::StatusOr<std::size_t> used = ParseResp(bytes, kLimits, words);
  return used.ok() ? "" : std::string(used.status().message());
}

RC_GTEST_PROP(RespRequest, IsReadAsItWasWrittenHoweverItArrives,
              (const std::vector<std::string>& texts, std::string rest)) {
  RC_PRE(!texts.empty() && texts.size() < 50);
  std::string bytes;
  WriteRequest({texts.begin(), texts.end()}, bytes);
  Words words;
  for (std::size_t size = 0; size < bytes.size(); ++size)
    RC_ASSERT(ParseResp(std::string_view(bytes).substr(0, size), {50, 1 << 20}, words).value() ==
              0);
  const std::string more = bytes + rest;
  RC_ASSERT(ParseResp(more, {50, 1 << 20}, words).value() == bytes.size());
  RC_ASSERT(words == Words(texts.begin(), texts.end()));
}

RC_GTEST_PROP(RespRequest, BeyondTheLimitsIsSkippedInPiecesOfAnySize,
              (const std::vector<std::vector<std::string>>& requests)) {
  constexpr RespLimits kSkipping{.words = 8, .bytes = 100, .skips_oversized = true};
  const auto piece = *rc::gen::inRange<std::size_t>(1, 50);
  std::string stream;
  std::vector<std::vector<std::string>> expected;  // empty: oversized
  for (const std::vector<std::string>& texts : requests) {
    WriteRequest({texts.begin(), texts.end()}, stream);
    std::size_t bytes = 0;
    for (const std::string& text : texts) bytes += text.size();
    if (!texts.empty())
      expected.push_back(texts.size() <= 8 && bytes <= 100 ? texts : std::vector<std::string>());
  }
  RespReader reader;
  std::vector<std::vector<std::string>> found;
  std::string buffered;
  for (std::size_t at = 0; at < stream.size(); at += piece) {
    buffered += stream.substr(at, piece);
    Words words;
    for (RespReader::Step step; (step = reader.Read(buffered, kSkipping, words).value()).used > 0;
         buffered.erase(0, step.used)) {
      if (step.found == RespReader::Found::kRequest) found.emplace_back(words.begin(), words.end());
      if (step.found == RespReader::Found::kOversized) found.emplace_back();
    }
    RC_ASSERT(buffered.size() < 200U);
  }
  RC_ASSERT(found == expected);
  RC_ASSERT(buffered.empty());
}

TEST(RespRequest, IsALineThatAPersonTypes) {
  Words words;
  EXPECT_EQ(ParseResp("set  a \"two words\" 'x'\r\nget", kLimits, words).value(), 24u);
  EXPECT_EQ(words, (Words{"set", "a", "two words", "x"}));
  EXPECT_EQ(ParseResp("\r\n", kLimits, words).value(), 2u);
  EXPECT_TRUE(words.empty());
  EXPECT_EQ(ErrorOf("set \"a\n"), "Protocol error: unbalanced quotes in request");
}

TEST(RespRequest, InlineHasTheEscapesOfRedis) {
  const std::pair<std::string, Words> cases[] = {
      {R"("a\n\r\t\b\a" "\"\\\q")", {"a\n\r\t\b\a", "\"\\q"}},
      {R"("\x41\xfF\x00")", {std::string_view("A\xff\0", 3)}},
      {R"("\x4" "\xg1" "\x-1" "\X41")", {"x4", "xg1", "x-1", "X41"}},
      {R"('it\'s' '\n\x41' '\\ "')", {"it's", R"(\n\x41)", R"(\\ ")"}},
      {R"(a\n b\ c)", {R"(a\n)", R"(b\)", "c"}},
      {R"(a"b c" d'e' "" '')", {"ab c", "de", "", ""}},
      {"\v\fa\vb \"c\"\fd", {"a\vb", "c", "d"}},
  };
  for (const auto& [line, expected] : cases) {
    Words words;
    EXPECT_EQ(ParseResp(line + "\r\n", kLimits, words).value(), line.size() + 2) << line;
    EXPECT_EQ(words, expected) << line;
  }
  for (const std::string line : {R"("a\")", R"("a\)", R"('a\')", R"("a"b)", "'a''b'", "it's"})
    EXPECT_EQ(ErrorOf(line + "\n"), "Protocol error: unbalanced quotes in request") << line;
}

TEST(RespRequest, InlineIsLimitedWhetherOrNotItsEndHasArrived) {
  constexpr RespLimits kWide{8, 1 << 20};
  const std::string longest(65536, 'a');
  Words words;
  EXPECT_EQ(ParseResp(longest, kWide, words).value(), 0U);
  EXPECT_EQ(ParseResp(longest + "\n", kWide, words).value(), longest.size() + 1);
  EXPECT_FALSE(ParseResp(longest + "a", kWide, words).ok());
  EXPECT_FALSE(ParseResp(longest + "a\n", kWide, words).ok());
  EXPECT_EQ(ErrorOf(std::string(101, 'a')), "Protocol error: too big inline request");
}

TEST(RespRequest, IsRefusedByItsHeaders) {
  EXPECT_NE(ErrorOf("*9\r\n"), "");
  EXPECT_NE(ErrorOf("*1\r\n$104857600\r\n"), "");  // before any of it has arrived
  EXPECT_NE(ErrorOf("*2\r\n$60\r\n" + std::string(60, 'a') + "\r\n$60\r\n"), "");
  EXPECT_NE(ErrorOf("*1\r\n$-1\r\n"), "");
  EXPECT_NE(ErrorOf("*x\r\n"), "");
  EXPECT_NE(ErrorOf("*" + std::string(40, '1')), "");
  EXPECT_NE(ErrorOf("*1\r\n$1\r\naXX"), "");
  EXPECT_EQ(ErrorOf("*1\r\n+OK\r\n"), "Protocol error: expected '$', got '+'");
}

TEST(RespReplies, DifferByVersion) {
  const auto write = [](RespVersion version) {
    std::string bytes;
    RespWriter out(bytes, version);
    out.Array(3);
    out.Null();
    out.Map(1);
    out.Bulk("k");
    out.Integer(-7);
    out.Text("hello");
    return bytes;
  };
  EXPECT_EQ(write(RespVersion::k2), "*3\r\n$-1\r\n*2\r\n$1\r\nk\r\n:-7\r\n$5\r\nhello\r\n");
  EXPECT_EQ(write(RespVersion::k3), "*3\r\n_\r\n%1\r\n$1\r\nk\r\n:-7\r\n=9\r\ntxt:hello\r\n");
  RespReply reply;
  const std::string bytes = write(RespVersion::k3);
  for (std::size_t size = 0; size < bytes.size(); ++size)
    ASSERT_EQ(ParseReply(std::string_view(bytes).substr(0, size), reply).value(), 0u);
  ASSERT_EQ(ParseReply(bytes, reply).value(), bytes.size());
  EXPECT_EQ(reply.parts[1].Find("k")->integer, -7);
  EXPECT_EQ(reply.parts[2].text, "hello");
}

TEST(RespReplies, KeepErrorsOnOneLine) {
  std::string bytes;
  RespWriter(bytes, RespVersion::k2).Error("ERR a\r\n+OK");
  EXPECT_EQ(bytes, "-ERR a  +OK\r\n");
}

TEST(RespReplies, ThatNobodyWouldWriteAreRefused) {
  RespReply reply;
  EXPECT_FALSE(ParseReply("?1\r\n", reply).ok());
  EXPECT_FALSE(ParseReply("$x\r\n", reply).ok());
  std::string deep;
  for (int i = 0; i < 1000; ++i) deep += "*1\r\n";
  EXPECT_FALSE(ParseReply(deep, reply).ok());
}

}  // namespace
}  // namespace quorate::resp_test
