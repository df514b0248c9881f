// engine/rows/field_codec.h — encodes and decodes the `Fields` of operations and results.
//
// Model: an enum that is a field has a function `LastOf`. Stored: do not change the layouts.
#pragma once
#include <bit>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>

#include "engine/rows/evaluation.h"

namespace quorate {

template <class Enum>
concept TxnEnum = std::is_enum_v<Enum>;

// Which size limit applies to a field. Every string counts towards the size of its transaction.
enum class FieldRole : std::uint8_t { kOther, kKey, kValue };

// Escaped, and shortened if it is long.
std::string RenderBytes(std::string_view bytes);

// Counts the bytes that an `Encoder` would write.
struct ByteCounter {
  std::size_t bytes = 0;

  void U8(std::uint8_t /*byte*/) { ++bytes; }
  void Varint(std::uint64_t number) {
    bytes += (static_cast<std::size_t>(std::bit_width(number | 1U)) + 6) / 7;
  }
  void Bytes(std::string_view text) {
    Varint(text.size());
    bytes += text.size();
  }
};

template <class Out>
struct FieldWriter {
  Out out;

  void Write(std::string_view bytes) { out.Bytes(bytes); }
  void Write(bool flag) { out.U8(flag ? 1 : 0); }
  void Write(std::uint64_t number) { out.Varint(number); }
  void Write(std::int64_t number) {  // zigzag
    const auto bits = static_cast<std::uint64_t>(number);
    out.Varint(number < 0 ? ~(bits << 1) : bits << 1);
  }
  void Write(const Version& version) { EncodeVersion(version, out); }
  void Write(TxnEnum auto value) { out.U8(static_cast<std::uint8_t>(value)); }
  void Write(const Ttl& ttl) {
    Write(ttl.kind);
    if (ttl.has_time()) Write(ttl.ms);
  }
  void operator()(const char* /*name*/, const auto& field, FieldRole /*role*/ = {}) {
    Write(field);
  }
};

using FieldEncoder = FieldWriter<Encoder>;
using FieldSizer = FieldWriter<ByteCounter>;

struct FieldDecoder {
  Decoder in;

  void Read(std::string_view& bytes) { bytes = in.Bytes(); }
  void Read(std::string& bytes) { bytes = in.Bytes(); }
  void Read(bool& flag) {
    const std::uint8_t byte = in.U8();
    if (byte > 1) in.Fail();
    flag = byte == 1;
  }
  void Read(std::uint64_t& number) { number = in.Varint(); }
  void Read(std::int64_t& number) {
    const std::uint64_t bits = in.Varint();
    number = static_cast<std::int64_t>(bits % 2 == 1 ? ~(bits >> 1) : bits >> 1);
  }
  void Read(Version& version) { version = DecodeVersion(in); }
  template <TxnEnum Enum>
  void Read(Enum& value) {
    value = static_cast<Enum>(in.U8());
    if (value > LastOf(value)) in.Fail();
  }
  void Read(Ttl& ttl) {
    Read(ttl.kind);
    if (ttl.has_time()) Read(ttl.ms);
  }
  void operator()(const char* /*name*/, auto& field, FieldRole /*role*/ = {}) { Read(field); }
};

}  // namespace quorate
