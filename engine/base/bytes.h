// engine/base/bytes.h — content digests, CRC32C, and the encoding of numbers and strings.
//
// Model: `Digest` identifies content (two replicas that hold the same have the same); `Crc32c` finds
//   corruption in what was stored or sent. `Encoder` appends to a string; `Decoder` walks over bytes that
//   nobody vouches for: it never reads outside them, never allocates more than they hold, and once a read
//   failed every later one fails too, so the caller asks `ok()` once at the end.
// Units: fixed numbers are little-endian; variable ones are LEB128; strings carry their length first.
// Errors: `ok()` is false after a short or malformed read, and values are then zero or empty.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

namespace quorate {

struct Digest {
  std::uint64_t value = 0;
  friend constexpr auto operator<=>(Digest, Digest) = default;
};

// 64 bits of content. Stable across compilers, machines and releases. Stored: do not change.
Digest DigestOf(std::string_view bytes, std::uint64_t seed = 0);
// Order matters. For rolling digests of a sequence.
Digest Chain(Digest before, std::uint64_t next);

// CRC-32C (Castagnoli) of `bytes`, continuing from `crc` (0 at the start). Source: RFC 3720, B.4.
std::uint32_t Crc32c(std::string_view bytes, std::uint32_t crc = 0);
// The same on processors that have no instruction for it.
std::uint32_t Crc32cByTables(std::string_view bytes, std::uint32_t crc = 0);

class Encoder {
 public:
  explicit Encoder(std::string& out) : out_(out) {}
  void U8(std::uint8_t v) { out_.push_back(static_cast<char>(v)); }
  void U32(std::uint32_t v) { Fixed(v, 4); }
  void U64(std::uint64_t v) { Fixed(v, 8); }
  void BigU32(std::uint32_t v);  // big-endian: sorts as the number does
  void BigU64(std::uint64_t v);
  void Varint(std::uint64_t v) {
    return v < 0x80 ? U8(static_cast<std::uint8_t>(v)) : LongVarint(v);
  }
  void Bytes(std::string_view bytes) {  // length, then content
    Varint(bytes.size());
    out_.append(bytes);
  }
  void Raw(std::string_view bytes) { out_.append(bytes); }

 private:
  void Fixed(std::uint64_t v, std::size_t width);
  void LongVarint(std::uint64_t v);
  std::string& out_;
};

class Decoder {
 public:
  explicit Decoder(std::string_view bytes) : rest_(bytes) {}
  [[gnu::always_inline]] std::uint8_t U8() {
    if (rest_.empty()) {
      ok_ = false;
      return 0;
    }
    return TakeByte();
  }
  std::uint32_t U32() { return static_cast<std::uint32_t>(Fixed(4)); }
  std::uint64_t U64() { return Fixed(8); }
  std::uint32_t BigU32();
  std::uint64_t BigU64();
  // Malformed: more than ten bytes, or not the shortest form.
  [[gnu::always_inline]] std::uint64_t Varint() {
    if (!rest_.empty() && static_cast<std::uint8_t>(rest_.front()) < 0x80) return TakeByte();
    const Number number = LongVarint(rest_);
    rest_.remove_prefix(number.bytes);
    if (number.bytes == 0) Fail();
    return number.value;
  }
  [[gnu::always_inline]] std::string_view Bytes() { return Raw(Varint()); }
  [[gnu::always_inline]] std::string_view Raw(std::size_t size) {
    if (!ok_ || size > rest_.size()) {
      Fail();
      return {};
    }
    const std::string_view raw(rest_.data(), size);
    rest_.remove_prefix(size);
    return raw;
  }
  // Everything that is left.
  [[gnu::always_inline]] std::string_view Rest() { return Raw(rest_.size()); }
  // A count of things that take at least `least_bytes` each: fails if so many cannot be left.
  [[gnu::always_inline]] std::uint64_t CountOf(std::size_t least_bytes) {
    const std::uint64_t count = Varint();
    if (ok_ && least_bytes > 0 && count > rest_.size() / least_bytes) Fail();
    return ok_ ? count : 0;
  }

  void Fail() {
    ok_ = false;
    rest_ = {};
  }
  bool ok() const { return ok_; }
  bool done() const { return ok_ && rest_.empty(); }  // read to the end, nothing left over
  std::size_t left() const { return rest_.size(); }

 private:
  struct Number {
    std::uint64_t value = 0;
    std::size_t bytes = 0;  // 0: malformed
  };

  std::uint64_t Fixed(std::size_t width);
  // Static, and its callers are inlined, so that a decoder can stay in registers.
  static Number LongVarint(std::string_view bytes);
  [[gnu::always_inline]] std::uint8_t TakeByte() {
    const auto byte = static_cast<std::uint8_t>(rest_.front());
    rest_.remove_prefix(1);
    return byte;
  }

  std::string_view rest_;
  bool ok_ = true;
};

}  // namespace quorate
