// engine/base/writer_id.h — names the boot of a node that has written an origin log.
//
// Model: a *writer* is an origin and a boot ID. Each boot appends only to a log of its own, so a node that returns with an old
//   copy of its disk reuses no sequence number. Boot ID 0 is the one log that an origin had before release 0.6.0.
// Stored and sent: do not change the layout. With boot ID 0, it is that of an origin.
// Source: docs/internals/adr/0020-one-log-per-boot.md.
#pragma once
#include <cstdint>
#include <string>

#include "engine/base/bytes.h"
#include "engine/base/strong.h"

namespace quorate {

using BootId = Strong<struct BootIdTag>;

// The IDs of one disk ascend. Two copies of a disk can reach the same boot number, and then differ by their random nonces.
constexpr BootId BootIdOf(BootNumber boot, std::uint32_t nonce) {
  constexpr unsigned kNonceBits = 20;
  return BootId(boot.value() << kNonceBits | (nonce & ((1U << kNonceBits) - 1)));
}

struct WriterId {
  constexpr WriterId() = default;  // none; also stands for a group's Raft log
  // NOLINTNEXTLINE(google-explicit-constructor): an origin was its own writer before release 0.6.0
  constexpr WriterId(OriginId its_origin, BootId its_boot = {})
      : origin(its_origin), boot(its_boot) {}

  OriginId origin;
  BootId boot;
  friend constexpr auto operator<=>(const WriterId&, const WriterId&) = default;
};

// Added to the origin if a boot ID follows.
inline constexpr std::uint64_t kWriterHasBoot = std::uint64_t{1} << 16;

inline void Encode(WriterId writer, Encoder& encoder) {
  if (writer.boot == BootId()) return encoder.Varint(writer.origin.value());
  encoder.Varint(kWriterHasBoot + writer.origin.value());
  encoder.U64(writer.boot.value());
}

// `code`: its first number, which has been read.
inline WriterId DecodeWriter(std::uint64_t code, Decoder& decoder) {
  const WriterId writer(OriginId(static_cast<OriginId::rep>(code)),
                        BootId(code < kWriterHasBoot ? 0 : decoder.U64()));
  if (code >= 2 * kWriterHasBoot || (code >= kWriterHasBoot && writer.boot == BootId()))
    decoder.Fail();
  return writer;
}
inline WriterId DecodeWriter(Decoder& decoder) { return DecodeWriter(decoder.Varint(), decoder); }

// "3" for boot ID 0, and otherwise "3.2097153".
inline std::string Render(WriterId writer) {
  std::string text = std::to_string(writer.origin.value());
  if (writer.boot != BootId()) text += "." + std::to_string(writer.boot.value());
  return text;
}

}  // namespace quorate
