#include "net/api/secrets.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include <array>

#include "engine/base/check.h"

namespace quorate {

std::string KeyedDigest(std::string_view key, std::string_view text) {
  std::array<unsigned char, 32> digest = {};
  REQUIRE(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
               reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data(),
               nullptr) != nullptr);
  return std::string(digest.begin(), digest.end());
}

bool SecretsEqual(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(a.data(), b.data(), a.size()) == 0;
}

}  // namespace quorate
