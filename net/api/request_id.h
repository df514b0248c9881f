// net/api/request_id.h — the session of a client that names its writes, so that a retry is applied at most once.
#pragma once
#include <openssl/evp.h>

#include <cstddef>
#include <string_view>

#include "engine/kv/envelope.h"

namespace quorate {

inline constexpr std::size_t kMaxClientNameBytes = 128;

// No name leads to an opened session: those are lent to plain writes, whose numbers a client could use up.
// Stored: every node has to come to the same number, in every version.
inline SessionId SessionNamed(std::string_view name) {
  char digest[EVP_MAX_MD_SIZE];
  REQUIRE(EVP_Digest(name.data(), name.size(), reinterpret_cast<unsigned char*>(digest), nullptr,
                     EVP_sha256(), nullptr) == 1);
  return SessionId(kFirstNamedSession.value() | Decoder(std::string_view(digest, 8)).U64());
}

}  // namespace quorate
