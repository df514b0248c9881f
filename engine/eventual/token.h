// engine/eventual/token.h — what a client has seen of an eventual namespace, as it carries it from node to node.
//
// Model: a reply brings a token, the next request takes it along: then nobody reads less than it has read or written, and
//   its writes come after. Tokens of one era are joined like vectors. To a client the bytes say nothing.
// Stored by clients: do not change the layout. Errors: `false` for bytes that `Encode` would not have written.
#pragma once
#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

#include "engine/eventual/vector.h"

namespace quorate {

// A strong namespace's token names the log index that its holder has seen, as if the log were this origin.
inline constexpr OriginId kLogOrigin{0};

struct Token {
  std::uint32_t era = 0;
  VersionVector seen;
  friend bool operator==(const Token&, const Token&) = default;
};

inline std::string Encode(const Token& token) {
  std::string out;
  Encoder encoder(out);
  encoder.Varint(token.era);
  Encode(token.seen, encoder);
  return out;
}

// Keeps a token short: the seal of `known` takes the place of the writers that it includes.
inline void OmitSealed(const VersionVector& known, VersionVector& seen) {
  if (!known.sealed()) return;
  const auto is_sealed = [&](const OriginAt& at) {
    return at.seq <= known.SealedEndOf(at.origin).seq;
  };
  if (std::any_of(seen.origins().begin(), seen.origins().end(), is_sealed))
    seen.Join(VersionVector(known.sealed()));
}

// No bytes: nothing was seen, of era 0.
inline bool Decode(std::string_view bytes, Token& token) {
  token = Token{};
  if (bytes.empty()) return true;
  Decoder decoder(bytes);
  const std::uint64_t era = decoder.Varint();
  token.seen = DecodeVector(decoder);
  if (!decoder.done() || era > std::numeric_limits<std::uint32_t>::max()) return false;
  token.era = static_cast<std::uint32_t>(era);
  return true;
}

}  // namespace quorate
