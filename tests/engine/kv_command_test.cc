#include "engine/kv/prefix.h"
#include "engine/kv/reply.h"

#include <gtest/gtest.h>

#include "tests/engine/kv_testing.h"

namespace quorate::kv_command_test {
namespace {

Version RandomVersion(Dice& dice) {
  if (dice.OneIn(3)) return Version{};
  return {.era = static_cast<std::uint32_t>(dice.Roll(1ull << 32)),
          .ord = dice.OneIn(2) ? dice.Roll(100) : dice.Roll(~0ull),
          .origin = static_cast<std::uint16_t>(dice.Roll(65536))};
}

std::optional<std::string> RandomOptional(Dice& dice) {
  if (dice.OneIn(3)) return std::nullopt;
  return dice.Text(20);
}

std::uint64_t RandomExpiry(Dice& dice) { return dice.OneIn(2) ? 0 : dice.Roll(~0ull); }

KvReply RandomReply(Dice& dice) {
  KvReply reply;
  reply.status = static_cast<ReplyStatus>(1 + dice.Roll(9));
  reply.revision = Revision(dice.Roll(~0ull));
  for (std::uint64_t n = dice.Roll(4); n > 0; --n) {
    reply.rows.push_back(
        {dice.Text(5), RandomVersion(dice), RandomOptional(dice), RandomExpiry(dice)});
  }
  reply.continuation = RandomOptional(dice);
  return reply;
}

TEST(Prefix, IsARangeOfAllKeysThatBeginSo) {
  EXPECT_EQ(EndOfPrefix("ab"), "ac");
  EXPECT_EQ(EndOfPrefix("a\xff\xff"), "b");
  EXPECT_EQ(EndOfPrefix("a\x7f"), "a\x80");
  EXPECT_EQ(EndOfPrefix("\xff"), "");
  EXPECT_EQ(EndOfPrefix(""), "");
}

TEST(ReplyCodec, WhatWasEncodedDecodesAndNothingShorterOrLongerDoes) {
  Dice dice(3);
  for (int i = 0; i < 1000; ++i) {
    const KvReply reply = RandomReply(dice);
    const std::string bytes = EncodeReply(reply);
    const absl::StatusOr<KvReply> decoded = DecodeReply(bytes);
    ASSERT_TRUE(decoded.ok()) << i;
    ASSERT_EQ(*decoded, reply);
    for (std::size_t size = 0; size < bytes.size(); ++size)
      EXPECT_FALSE(DecodeReply(bytes.substr(0, size)).ok()) << size;
    EXPECT_FALSE(DecodeReply(bytes + '\0').ok());
  }
}

// One thing, one encoding: else two nodes could hold different bytes for what they call the same.
TEST(ReplyCodec, GarbledBytesAreRefusedOrAreTheOneEncodingOfSomethingElse) {
  Dice dice(4);
  for (int i = 0; i < 40000; ++i) {
    std::string bytes = i % 2 == 0 ? EncodeReply(RandomReply(dice)) : dice.Text(40);
    for (std::uint64_t n = 1 + dice.Roll(3); n > 0 && !bytes.empty(); --n)
      bytes[dice.Roll(bytes.size())] = static_cast<char>(dice.Roll(256));
    if (const absl::StatusOr<KvReply> decoded = DecodeReply(bytes); decoded.ok()) {
      ASSERT_EQ(EncodeReply(*decoded), bytes);
    }
  }
}

}  // namespace
}  // namespace quorate::kv_command_test
