// engine/rows/row_version.h — the version of a row, which identifies one write of its key.
//
// Model: in a strong era `ord` is the log index of the write. `origin` is 0 until a restore of the cluster, and rises when the entry
//   writes a key again after a client was shown its version (`BatchOp` in kv/txn.h). In an eventual era they are the write's timestamp and
//   origin. Stored: do not change the layout.
#pragma once
#include <compare>
#include <cstdint>
#include <limits>

#include "engine/base/bytes.h"

namespace quorate {

// {} stands for an absent key.
struct Version {
  std::uint32_t era = 0;
  std::uint64_t ord = 0;
  std::uint16_t origin = 0;
  friend constexpr auto operator<=>(const Version&, const Version&) = default;
};

// A restored log repeats its indexes, so its versions get another origin: never 0 or the former one, and another for each tenth of
// a second within 54 minutes, because the same copy may be restored again. `time` is a `history::RevisionTime`.
constexpr std::uint16_t OriginAfterRestore(std::uint16_t former, std::uint64_t time) {
  constexpr std::uint64_t kLeast = 0x4000;  // leaves room for `BatchOp` below and above
  constexpr std::uint64_t kCount = 0x8000;
  const std::uint64_t step = 1 + time / 10'000 % (kCount - 1);
  return static_cast<std::uint16_t>(kLeast + (former + kCount - kLeast + step) % kCount);
}

// Whether a row with that expiry time (0: none) has expired at that cluster time.
constexpr bool IsOver(std::uint64_t expiry_ms, std::uint64_t date_ms) {
  return expiry_ms != 0 && expiry_ms <= date_ms;
}

[[gnu::always_inline]] inline void EncodeVersion(const Version& version, auto& encoder) {
  encoder.Varint(version.era);
  encoder.Varint(version.ord);
  encoder.Varint(version.origin);
}

// Fails the decoder if a part does not fit its type.
[[gnu::always_inline]] inline Version DecodeVersion(Decoder& decoder) {
  const std::uint64_t era = decoder.Varint();
  const std::uint64_t ord = decoder.Varint();
  const std::uint64_t origin = decoder.Varint();
  if (era > std::numeric_limits<std::uint32_t>::max()) decoder.Fail();
  if (origin > std::numeric_limits<std::uint16_t>::max()) decoder.Fail();
  return Version{static_cast<std::uint32_t>(era), ord, static_cast<std::uint16_t>(origin)};
}

}  // namespace quorate
