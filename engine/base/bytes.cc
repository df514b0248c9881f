#include "engine/base/bytes.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#ifdef __x86_64__
#include <nmmintrin.h>
#include <wmmintrin.h>
#endif

#include "engine/base/buffer_encoder.h"
#include "engine/base/prf.h"
#include "engine/base/wide.h"

namespace quorate {
namespace {

std::uint64_t LoadLittle(const char* at) {
  std::uint64_t v = 0;
  std::memcpy(&v, at, sizeof v);
  return std::endian::native == std::endian::little ? v : __builtin_bswap64(v);
}

std::uint32_t LoadLittle32(const char* at) {
  std::uint32_t v = 0;
  std::memcpy(&v, at, sizeof v);
  return std::endian::native == std::endian::little ? v : __builtin_bswap32(v);
}

// Loads that may overlap replace a loop, whose length the processor cannot predict. Requires: width <= 8.
[[gnu::always_inline]] inline std::uint64_t LoadLittle(const char* at, std::size_t width) {
  if (width >= 4)
    return LoadLittle32(at) | (std::uint64_t{LoadLittle32(at + width - 4)} << (8 * (width - 4)));
  if (width == 0) return 0;
  const auto byte = [at](std::size_t i) {
    return std::uint64_t{static_cast<unsigned char>(at[i])} << (8 * i);
  };
  return byte(0) | byte(width / 2) | byte(width - 1);
}

// Timestamps take nine bytes as varints, and each eventual row has several. Their first eight bytes are converted at once.
constexpr std::uint64_t kContinuationBits = 0x8080808080808080u;

// Gives each group of seven of the low 56 bits a byte of its own.
std::uint64_t SpreadSeptets(std::uint64_t v) {
  v = (v & 0x000000000fffffffu) | (v & 0x00fffffff0000000u) << 4;
  v = (v & 0x00003fff00003fffu) | (v & 0x0fffc0000fffc000u) << 2;
  return (v & 0x007f007f007f007fu) | (v & 0x3f803f803f803f80u) << 1;
}

// The inverse. It ignores the continuation bits.
std::uint64_t GatherSeptets(std::uint64_t v) {
  v = (v & 0x007f007f007f007fu) | (v & 0x7f007f007f007f00u) >> 1;
  v = (v & 0x00003fff00003fffu) | (v & 0x3fff00003fff0000u) >> 2;
  return (v & 0x000000000fffffffu) | (v & 0x0fffffff00000000u) >> 4;
}

std::uint64_t FoldProduct(std::uint64_t a, std::uint64_t b) {
  const Uint128 wide = static_cast<Uint128>(a) * b;
  return static_cast<std::uint64_t>(wide) ^ static_cast<std::uint64_t>(wide >> 64);
}

constexpr std::uint64_t kOdd1 = 0xa0761d6478bd642fu;
constexpr std::uint64_t kOdd2 = 0xe7037ed1a0b428dbu;

// Eight tables, so that eight bytes cost eight look-ups and no loop-carried chain per byte.
constexpr std::array<std::array<std::uint32_t, 256>, 8> MakeCrcTables() {
  std::array<std::array<std::uint32_t, 256>, 8> tables{};
  for (std::uint32_t i = 0; i < 256; ++i) {
    std::uint32_t crc = i;
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1u) != 0 ? 0x82f63b78u : 0u);
    tables[0][i] = crc;
  }
  for (std::uint32_t i = 0; i < 256; ++i) {
    for (std::size_t t = 1; t < 8; ++t) {
      const std::uint32_t before = tables[t - 1][i];
      tables[t][i] = (before >> 8) ^ tables[0][before & 0xffu];
    }
  }
  return tables;
}
constexpr auto kCrcTables = MakeCrcTables();

#ifdef __x86_64__
// The CRC instruction takes three cycles, but an independent one can start in each. So the input is cut into three *lanes*.
constexpr std::size_t kMinLaneWords = 4;
constexpr std::size_t kMaxLaneWords = 128;

// x^(64n - 33) modulo the polynomial of the CRC, for n words. The highest bit is the coefficient of x^0.
constexpr auto kCrcShifts = [] {
  std::array<std::uint32_t, 2 * kMaxLaneWords + 1> shifts{};
  std::uint32_t power = 1;  // x^31
  for (std::size_t words = 1; words < shifts.size(); ++words) {
    shifts[words] = power;
    for (int bit = 0; bit < 64; ++bit)
      power = (power >> 1) ^ ((power & 1u) != 0 ? 0x82f63b78u : 0u);
  }
  return shifts;
}();

// A word whose CRC is `crc` followed by so many words of zeros. The multiplication and the CRC add the missing x^33.
__attribute__((target("pclmul"))) std::uint64_t ShiftCrc(std::uint64_t crc, std::size_t words) {
  const __m128i product = _mm_clmulepi64_si128(_mm_cvtsi64_si128(static_cast<std::int64_t>(crc)),
                                               _mm_cvtsi64_si128(kCrcShifts[words]), 0);
  return static_cast<std::uint64_t>(_mm_cvtsi128_si64(product));
}

// Processors since 2010 have these instructions: a tenth of the tables' time.
__attribute__((target("sse4.2,pclmul"))) std::uint32_t CrcByProcessor(std::string_view bytes,
                                                                      std::uint32_t crc) {
  std::uint64_t wide = ~crc;
  while (bytes.size() >= 24 * kMinLaneWords) {
    const std::size_t words = std::min(bytes.size() / 24, kMaxLaneWords);
    const std::size_t lane = 8 * words;
    std::uint64_t second = 0;
    std::uint64_t third = 0;
    const char* at = bytes.data();
#pragma GCC unroll 2
    for (const char* const last = at + lane - 8; at < last; at += 8) {
      wide = _mm_crc32_u64(wide, LoadLittle(at));
      second = _mm_crc32_u64(second, LoadLittle(at + lane));
      third = _mm_crc32_u64(third, LoadLittle(at + 2 * lane));
    }
    const std::uint64_t shifted = ShiftCrc(_mm_crc32_u64(wide, LoadLittle(at)), 2 * words) ^
                                  ShiftCrc(_mm_crc32_u64(second, LoadLittle(at + lane)), words);
    wide = _mm_crc32_u64(third, LoadLittle(at + 2 * lane) ^ shifted);
    bytes.remove_prefix(3 * lane);
  }
  while (bytes.size() >= 8) {
    wide = _mm_crc32_u64(wide, LoadLittle(bytes.data()));
    bytes.remove_prefix(8);
  }
  crc = static_cast<std::uint32_t>(wide);
  if (bytes.size() >= 4) {
    crc = _mm_crc32_u32(crc, LoadLittle32(bytes.data()));
    bytes.remove_prefix(4);
  }
  for (const char c : bytes) crc = _mm_crc32_u8(crc, static_cast<unsigned char>(c));
  return ~crc;
}
#endif

}  // namespace

Digest DigestOf(std::string_view bytes, std::uint64_t seed) {
  std::uint64_t state = Mix(seed ^ kOdd1) ^ bytes.size();
  while (bytes.size() >= 16) {
    state = FoldProduct(LoadLittle(bytes.data()) ^ kOdd1, LoadLittle(bytes.data() + 8) ^ state);
    bytes.remove_prefix(16);
  }
  std::uint64_t a = 0;
  std::uint64_t b = 0;
  if (bytes.size() >= 8) {
    a = LoadLittle(bytes.data());
    b = LoadLittle(bytes.data() + 8, bytes.size() - 8);
  } else {
    a = LoadLittle(bytes.data(), bytes.size());
  }
  return Digest{Mix(FoldProduct(a ^ kOdd2, b ^ state) ^ state)};
}

Digest Chain(Digest before, std::uint64_t next) {
  return Digest{FoldProduct(before.value ^ kOdd1, Mix(next ^ kOdd2)) ^ next};
}

std::uint32_t Crc32c(std::string_view bytes, std::uint32_t crc) {
#ifdef __x86_64__
  static const bool processor_can =
      __builtin_cpu_supports("sse4.2") != 0 && __builtin_cpu_supports("pclmul") != 0;
  if (processor_can) return CrcByProcessor(bytes, crc);
#endif
  return Crc32cByTables(bytes, crc);
}

std::uint32_t Crc32cByTables(std::string_view bytes, std::uint32_t crc) {
  crc = ~crc;
  while (bytes.size() >= 8) {
    const std::uint64_t word = LoadLittle(bytes.data()) ^ crc;
    crc = 0;
    for (std::size_t i = 0; i < 8; ++i) crc ^= kCrcTables[7 - i][(word >> (8 * i)) & 0xffu];
    bytes.remove_prefix(8);
  }
  for (const char c : bytes) {
    crc = (crc >> 8) ^ kCrcTables[0][(crc ^ static_cast<unsigned char>(c)) & 0xffu];
  }
  return ~crc;
}

void Encoder::Fixed(std::uint64_t v, std::size_t width) {
  if (std::endian::native == std::endian::big) v = __builtin_bswap64(v);
  char bytes[sizeof v];
  std::memcpy(bytes, &v, sizeof v);
  out_.append(bytes, width);
}

void Encoder::BigU32(std::uint32_t v) { Fixed(__builtin_bswap32(v), 4); }

void Encoder::BigU64(std::uint64_t v) { Fixed(__builtin_bswap64(v), 8); }

void Encoder::LongVarint(std::uint64_t v) {
  char bytes[kMaxVarintBytes];
  BufferEncoder encoder(bytes);
  encoder.Varint(v);
  out_.append(bytes, static_cast<std::size_t>(encoder.end() - bytes));
}

char* BufferEncoder::LongVarint(char* at, std::uint64_t v) {
  if (v >> 56 != 0) {
    std::uint64_t low = SpreadSeptets(v) | kContinuationBits;
    if (std::endian::native == std::endian::big) low = __builtin_bswap64(low);
    std::memcpy(at, &low, sizeof low);
    at += sizeof low;
    v >>= 56;
  }
  for (; v >= 0x80; v >>= 7) *at++ = static_cast<char>(v | 0x80u);
  *at = static_cast<char>(v);
  return at + 1;
}

std::uint64_t Decoder::Fixed(std::size_t width) {
  const std::string_view raw = Raw(width);
  return ok_ ? LoadLittle(raw.data(), width) : 0;
}

std::uint32_t Decoder::BigU32() {
  const std::uint32_t v = U32();
  return __builtin_bswap32(v);
}

std::uint64_t Decoder::BigU64() {
  const std::uint64_t v = U64();
  return __builtin_bswap64(v);
}

Decoder::Number Decoder::LongVarint(std::string_view bytes) {
  const auto byte_at = [bytes](std::size_t i) -> std::uint64_t {
    return static_cast<std::uint8_t>(bytes[i]);
  };
  // Most have two bytes.
  if (bytes.size() >= 2 && byte_at(1) - 1 < 0x7f)
    return {(byte_at(0) & 0x7fu) | byte_at(1) << 7, 2};
  if (bytes.size() >= 9 && byte_at(8) - 1 < 0x7f) {
    const std::uint64_t low = LoadLittle(bytes.data());
    if ((low & kContinuationBits) == kContinuationBits)
      return {GatherSeptets(low) | byte_at(8) << 56, 9};
  }
  std::uint64_t v = 0;
  for (std::size_t i = 0, shift = 0; i < bytes.size() && shift < 64; ++i, shift += 7) {
    const std::uint64_t part = byte_at(i) & 0x7fu;
    if (shift == 63 && part > 1) break;       // does not fit 64 bits
    if (shift > 0 && byte_at(i) == 0) break;  // not the shortest form
    v |= part << shift;
    if (byte_at(i) < 0x80) return {v, i + 1};
  }
  return {};
}

}  // namespace quorate
