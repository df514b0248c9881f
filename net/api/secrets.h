// net/api/secrets.h — signs and compares secrets, with OpenSSL.
#pragma once
#include <string>
#include <string_view>

namespace quorate {

// HMAC-SHA-256, as bytes.
std::string KeyedDigest(std::string_view key, std::string_view text);
// Takes the same time wherever they differ.
bool SecretsEqual(std::string_view a, std::string_view b);

}  // namespace quorate
