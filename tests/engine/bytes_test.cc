// The checksum against its published values, and what numbers look like as bytes.
#include "engine/base/bytes.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "engine/base/block_pool.h"
#include "engine/base/payload.h"

namespace quorate::bytes_test {
namespace {

std::string Ramp(int first, int step) {
  std::string bytes;
  for (int i = 0; i < 32; ++i) bytes.push_back(static_cast<char>(first + i * step));
  return bytes;
}

// RFC 3720, B.4, and the check value of the catalogue of CRC algorithms.
TEST(Crc32c, IsThePublishedOne) {
  for (const auto crc : {Crc32c, Crc32cByTables}) {
    EXPECT_EQ(crc(std::string(32, '\0'), 0), 0x8a9136aau);
    EXPECT_EQ(crc(std::string(32, '\xff'), 0), 0x62a8ab43u);
    EXPECT_EQ(crc(Ramp(0, 1), 0), 0x46dd794eu);
    EXPECT_EQ(crc(Ramp(31, -1), 0), 0x113fdb5cu);
    EXPECT_EQ(crc("123456789", 0), 0xe3069283u);
    EXPECT_EQ(crc("", 0), 0u);
  }
}

TEST(Crc32c, GoesOnWhereItStopped) {
  const std::string bytes = Ramp(7, 11) + Ramp(3, 5);
  for (std::size_t cut = 0; cut <= bytes.size(); ++cut) {
    const std::string_view head = std::string_view(bytes).substr(0, cut);
    const std::string_view tail = std::string_view(bytes).substr(cut);
    EXPECT_EQ(Crc32c(tail, Crc32c(head)), Crc32c(bytes)) << cut;
    EXPECT_EQ(Crc32cByTables(tail, Crc32c(head)), Crc32c(bytes)) << cut;
  }
}

TEST(Crc32c, OfLongTextsIsThatOfTheTables) {
  std::string bytes;
  for (std::size_t i = 0; i < 40'000; ++i) bytes.push_back(static_cast<char>(i * i / 7));
  for (std::size_t size = 0; size < bytes.size(); size += size < 6'300 ? 1 : 997) {
    const std::string_view text = std::string_view(bytes).substr(1, size);
    EXPECT_EQ(Crc32c(text, 77), Crc32cByTables(text, 77)) << size;
  }
}

TEST(Payload, TakesOnePrefixInPlaceAndCopiesForOthers) {
  const Payload body = Payload::AfterSpace("....body", 4);
  const Payload too_long = body.WithPrefix("12345");
  const Payload first = body.WithPrefix("ab");
  const Payload second = body.WithPrefix("x");
  EXPECT_EQ(first.bytes().data() + 2, body.bytes().data());
  for (const auto& [payload, text] :
       {std::pair(body, "body"), std::pair(too_long, "12345body"), std::pair(first, "abbody"),
        std::pair(second, "xbody"), std::pair(first.WithPrefix("y"), "yabbody"),
        std::pair(Payload().WithPrefix("z"), "z")}) {
    EXPECT_EQ(payload.bytes(), text);
    EXPECT_EQ(payload.digest(), DigestOf(text));
  }
  EXPECT_TRUE(Payload::AfterSpace("....", 4).empty());
}

TEST(BlockPool, KeepsBlocksApartAndWithinItsLimit) {
  BlockPool pool;
  for (int round = 0; round < 2; ++round) {
    std::vector<std::pair<char*, std::size_t>> blocks;
    for (std::size_t i = 0; i < 10'000; ++i) {
      const std::size_t bytes = i * 7 % 2100;
      blocks.emplace_back(static_cast<char*>(pool.Allocate(bytes)), bytes);
      std::fill_n(blocks.back().first, bytes, static_cast<char>(bytes));
    }
    for (const auto& [block, bytes] : blocks) {
      ASSERT_EQ(std::string_view(block, bytes), std::string(bytes, static_cast<char>(bytes)));
      pool.Free(block, bytes);
      ASSERT_LE(pool.kept_bytes(), BlockPool::kMaxKeptBytes);
    }
  }
}

TEST(BlockPool, ResizesATaggedBlockWithItsContent) {
  BlockPool pool;
  char* block = static_cast<char*>(pool.ResizeTagged(nullptr, 5));
  std::copy_n("hello", 5, block);
  block = static_cast<char*>(pool.ResizeTagged(block, 5000));
  block = static_cast<char*>(pool.ResizeTagged(block, 4));
  EXPECT_EQ(std::string_view(block, 4), "hell");
  BlockPool::FreeTagged(block);
}

TEST(DigestOf, IsTheStoredOneAtEveryLength) {
  const std::string bytes = Ramp(200, 13);
  Digest all;
  for (std::size_t size = 0; size <= bytes.size(); ++size)
    all = Chain(all, DigestOf(std::string_view(bytes).substr(0, size)).value);
  EXPECT_EQ(all.value, 0x98db83221a488b11u);
}

TEST(Encoder, WritesTheBytesThatTheHeaderPromises) {
  std::string out;
  Encoder encoder(out);
  encoder.U8(0x12);
  encoder.U32(0x01020304);
  encoder.U64(0x0102030405060708);
  encoder.BigU32(0x01020304);
  encoder.BigU64(0x0102030405060708);
  encoder.Varint(0);
  encoder.Varint(300);
  encoder.Varint(~std::uint64_t{0});
  encoder.Bytes("ab");
  const std::string expected =
      "\x12"
      "\x04\x03\x02\x01"
      "\x08\x07\x06\x05\x04\x03\x02\x01"
      "\x01\x02\x03\x04"
      "\x01\x02\x03\x04\x05\x06\x07\x08" +
      std::string(1, '\0') + "\xac\x02" + "\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01" + "\x02" +
      "ab";
  EXPECT_EQ(out, expected);
}

TEST(Varint, EveryPairOfBitsIsCodedSevenBitsToAByte) {
  for (unsigned bits = 0; bits < 64 * 64; ++bits) {
    const std::uint64_t number = std::uint64_t{1} << (bits / 64) | std::uint64_t{1} << (bits % 64);
    std::string expected;
    for (std::uint64_t rest = number; rest != 0; rest /= 128)
      expected.push_back(static_cast<char>(rest % 128 + (rest < 128 ? 0 : 128)));
    std::string bytes;
    Encoder(bytes).Varint(number);
    ASSERT_EQ(bytes, expected) << number;
    bytes += "trailing";
    Decoder decoder(bytes);
    ASSERT_EQ(decoder.Varint(), number);
    ASSERT_EQ(decoder.Rest(), "trailing");
  }
}

TEST(Varint, TruncatedAndPaddedFormsAreMalformed) {
  for (std::size_t size = 1; size <= 10; ++size) {
    const std::string truncated(size, '\xff');
    for (const std::string& bytes : {truncated, truncated + '\0'}) {
      Decoder decoder(bytes);
      EXPECT_EQ(decoder.Varint(), 0u);
      EXPECT_FALSE(decoder.ok()) << size;
    }
  }
}

TEST(Decoder, StopsAtTheEndAndStaysThere) {
  Decoder decoder("\x05");
  EXPECT_EQ(decoder.U8(), 5);
  EXPECT_TRUE(decoder.done());
  EXPECT_EQ(decoder.U8(), 0);
  EXPECT_FALSE(decoder.ok());
  EXPECT_EQ(decoder.Varint(), 0u);
}

}  // namespace
}  // namespace quorate::bytes_test
