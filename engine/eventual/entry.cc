#include "engine/eventual/entry.h"

#include <algorithm>
#include <array>
#include <bitset>

#include "engine/base/buffer_encoder.h"
#include "engine/rows/field_codec.h"
#include "engine/rows/row_version.h"

namespace quorate {
namespace {

enum class WriteTag : std::uint8_t {  // stored: do not renumber
  kPut = 1,
  kDelete = 2,
  kPutUntil = 3,  // with an expiry
  kRefresh = 4,
};
constexpr std::uint8_t kWriteHasSeen = 16;  // added to any of them

// Keys of a batch are few, or many: either way each is looked at against those before it, sorted.
bool HasKeyTwice(std::span<const EventualWrite> writes) {
  if (writes.size() < 2) return false;
  // Any order brings equal ones together, and numbers are compared faster than keys.
  std::vector<std::pair<std::uint32_t, std::string_view>> keys;
  // Only keys that share their bit with another one can be equal.
  constexpr std::size_t kBits = 16384;
  std::bitset<kBits> once;
  std::bitset<kBits> twice;
  absl::InlinedVector<std::uint32_t, 256> checksums;
  for (const EventualWrite& write : writes) {
    const std::size_t bit = checksums.emplace_back(Crc32c(write.key)) % kBits;
    (once[bit] ? twice : once)[bit] = true;
  }
  for (std::size_t i = 0; i < writes.size(); ++i) {
    if (twice[checksums[i] % kBits]) keys.emplace_back(checksums[i], writes[i].key);
  }
  std::sort(keys.begin(), keys.end());
  return std::adjacent_find(keys.begin(), keys.end()) != keys.end();
}

WriteTag TagOf(const EventualWrite& write) {
  if (!write.value.has_value()) return WriteTag::kDelete;
  if (write.is_refresh) return WriteTag::kRefresh;
  return write.expiry_ms == 0 ? WriteTag::kPut : WriteTag::kPutUntil;
}

// Calls `at_end` after the key, after `seen` and after the value.
void EncodeWrite(const EventualWrite& write, auto& encoder, const auto& at_end) {
  const WriteTag tag = TagOf(write);
  const auto number = static_cast<std::uint8_t>(tag);
  encoder.U8(static_cast<std::uint8_t>(write.seen.empty() ? number : number | kWriteHasSeen));
  encoder.Bytes(write.key);
  at_end();
  EncodeVersion(write.replaced, encoder);
  if (!write.seen.empty()) encoder.Bytes(write.seen);
  at_end();
  if (tag == WriteTag::kRefresh) EncodeVersion(write.value_version, encoder);
  if (tag >= WriteTag::kPutUntil) encoder.Varint(write.expiry_ms);
  if (write.value) encoder.Bytes(*write.value);
  at_end();
}

}  // namespace

std::string EncodeWrites(std::span<const EventualWrite> writes, WritePositions* positions) {
  REQUIRE(!HasKeyTwice(writes));
  if (writes.empty()) return {};
  ByteCounter sizer;
  sizer.Varint(writes.size());
  for (const EventualWrite& write : writes) EncodeWrite(write, sizer, [] {});
  if (positions != nullptr) positions->reserve(writes.size());
  std::string out;
  AppendEncoded(out, sizer.bytes, [&](BufferEncoder encoder) {
    encoder.Varint(writes.size());
    for (const EventualWrite& write : writes) {
      REQUIRE(write.value.has_value() || write.expiry_ms == 0);
      std::array<std::size_t, 3> ends{};
      std::size_t* end = ends.data();
      EncodeWrite(write, encoder,
                  [&] { *end++ = static_cast<std::size_t>(encoder.end() - out.data()); });
      if (positions == nullptr) continue;
      positions->push_back({ends[0] - write.key.size(), ends[2] - write.value.value_or("").size(),
                            ends[1] - write.seen.size()});
    }
    return encoder;
  });
  return out;
}

bool DecodeWrites(std::string_view bytes, EventualWrites& writes) {
  constexpr std::size_t kLeastBytes = 5;  // tag, length of the key, three numbers
  writes.clear();
  if (bytes.empty()) return true;
  Decoder decoder(bytes);
  const std::uint64_t count = decoder.CountOf(kLeastBytes);
  writes.reserve(count);
  for (std::uint64_t i = 0; i < count && decoder.ok(); ++i) {
    EventualWrite& write = writes.emplace_back();
    const std::uint8_t number = decoder.U8();
    const auto tag = static_cast<WriteTag>(number & ~kWriteHasSeen);
    write.key = decoder.Bytes();
    write.replaced = DecodeVersion(decoder);
    if ((number & kWriteHasSeen) != 0) {
      write.seen = decoder.Bytes();
      if (write.seen.empty()) decoder.Fail();
    }
    switch (tag) {
      case WriteTag::kPut:
        write.value = decoder.Bytes();
        break;
      case WriteTag::kDelete:
        break;
      case WriteTag::kPutUntil:
        write.expiry_ms = decoder.Varint();
        if (write.expiry_ms == 0) decoder.Fail();
        write.value = decoder.Bytes();
        break;
      case WriteTag::kRefresh:
        write.is_refresh = true;
        write.value_version = DecodeVersion(decoder);
        if (write.value_version == Version{}) decoder.Fail();
        write.expiry_ms = decoder.Varint();
        write.value = decoder.Bytes();
        break;
      default:
        decoder.Fail();
    }
  }
  if (decoder.done() && !writes.empty() && !HasKeyTwice(writes)) return true;
  writes.clear();
  return false;
}

Digest ChainOf(Digest before, OriginSeq seq, const OriginEntry& entry) {
  Digest digest = Chain(before, seq.value());
  digest = Chain(digest, entry.stamp.value());
  return Chain(digest, entry.payload.digest().value);
}

}  // namespace quorate
