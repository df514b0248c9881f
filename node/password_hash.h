// node/password_hash.h — the password hashes of the users file.
//
// Formats (stored: do not change):
//   scrypt:N:r:p:SALT:DIGEST   DIGEST is 32 bytes of scrypt in hex; SALT is used as the text that it is
//   sha256:SALT:DIGEST         of release 0.1.0: one round of SHA-256 over the salt and the password
// Limits: a hash may need at most 128 MiB, and 16 times the work of a new one.
// Threads: any. Source: RFC 7914 (scrypt), by OpenSSL.
#pragma once
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace quorate {

enum class PasswordMatch : std::uint8_t { kYes, kNo, kOutOfMemory };

// With scrypt and a new salt. Empty: out of memory.
std::string HashPassword(std::string_view password);
// In the format of release 0.1.0.
std::string DigestOfPassword(std::string_view password, std::string_view salt);
std::string NewSalt();

// InvalidArgument: it is not a hash, or exceeds the limits. The functions below require a valid one.
absl::Status CheckPasswordHash(std::string_view hash);
bool IsSlowHash(std::string_view hash);
// A hash that takes as long to verify and matches no password. Equal for hashes of equal cost; "" counts as SHA-256.
std::string DecoyOf(std::string_view hash);
PasswordMatch VerifyPassword(std::string_view password, std::string_view hash);

}  // namespace quorate
