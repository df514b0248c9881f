#include "node/password_hash.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <optional>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "engine/base/check.h"
#include "net/api/secrets.h"
#include "net/transport/secret_text.h"

namespace quorate {
namespace {

constexpr std::string_view kSha256Prefix = "sha256:";
constexpr std::string_view kScryptPrefix = "scrypt:";
using Digest32 = std::array<unsigned char, 32>;
constexpr std::size_t kDigestHexSize = 2 * sizeof(Digest32);

struct Scrypt {
  std::uint32_t n = 1 << 15;  // with r, 32 MiB
  std::uint32_t r = 8;
  std::uint32_t p = 1;
  std::string salt;
  std::string digest;  // hex

  std::uint64_t blocks() const { return std::uint64_t{n} * r; }  // of 128 bytes
  std::string Text() const {
    return absl::StrCat(std::string(kScryptPrefix), n, ":", r, ":", p, ":", salt, ":", digest);
  }
};
constexpr std::uint64_t kMaxScryptBlocks = 1 << 20;
constexpr std::uint64_t kMaxScryptWork = 1 << 22;  // blocks times p
constexpr std::uint32_t kMaxScryptFactor = 64;     // r and p
constexpr std::uint64_t kMaxScryptBytes = 128 * kMaxScryptBlocks + (1 << 20);

template <std::size_t kSize>
std::string HexText(const std::array<unsigned char, kSize>& bytes) {
  return absl::BytesToHexString(std::string(bytes.begin(), bytes.end()));
}

std::optional<Scrypt> ParseScrypt(std::string_view hash) {
  const std::vector<std::string> parts = absl::StrSplit(std::string(hash), ':');
  Scrypt scrypt;
  if (!hash.starts_with(kScryptPrefix) || parts.size() != 6 ||
      !absl::SimpleAtoi(parts[1], &scrypt.n) || !absl::SimpleAtoi(parts[2], &scrypt.r) ||
      !absl::SimpleAtoi(parts[3], &scrypt.p) || parts[4].empty() ||
      parts[5].size() != kDigestHexSize ||
      !std::all_of(parts[5].begin(), parts[5].end(), absl::ascii_isxdigit)) {
    return std::nullopt;
  }
  scrypt.salt = parts[4];
  scrypt.digest = absl::AsciiStrToLower(parts[5]);
  return scrypt;
}

// Empty: out of memory.
std::string RunScrypt(std::string_view password, const Scrypt& scrypt) {
  Digest32 digest = {};
  const int done =
      EVP_PBE_scrypt(password.data(), password.size(),
                     reinterpret_cast<const unsigned char*>(scrypt.salt.data()), scrypt.salt.size(),
                     scrypt.n, scrypt.r, scrypt.p, kMaxScryptBytes, digest.data(), digest.size());
  return done == 1 ? HexText(digest) : "";
}

// Release 0.1.0 hashed the byte order mark and the CR of a password file too. Clients no longer send them.
bool MatchesSha256(std::string_view password, std::string_view hash) {
  const std::string_view salt =
      hash.substr(kSha256Prefix.size(), hash.rfind(':') - kSha256Prefix.size());
  bool matches = false;
  for (const std::string_view before : {std::string_view(), kUtf8Bom}) {
    for (const char* const after : {"", "\r"})
      matches |=
          SecretsEqual(DigestOfPassword(std::string(before).append(password) + after, salt), hash);
  }
  return matches;
}

}  // namespace

std::string HashPassword(std::string_view password) {
  Scrypt scrypt;
  scrypt.salt = NewSalt();
  scrypt.digest = RunScrypt(password, scrypt);
  return scrypt.digest.empty() ? "" : scrypt.Text();
}

std::string DigestOfPassword(std::string_view password, std::string_view salt) {
  Digest32 digest = {};
  const std::string text = std::string(salt).append(password);
  REQUIRE(EVP_Digest(text.data(), text.size(), digest.data(), nullptr, EVP_sha256(), nullptr) == 1);
  return absl::StrCat(std::string(kSha256Prefix), std::string(salt), ":", HexText(digest));
}

std::string NewSalt() {
  std::array<unsigned char, 16> bytes = {};
  REQUIRE(RAND_bytes(bytes.data(), bytes.size()) == 1);
  return HexText(bytes);
}

absl::Status CheckPasswordHash(std::string_view hash) {
  if (hash.starts_with(kSha256Prefix) && hash.rfind(':') >= kSha256Prefix.size())
    return absl::OkStatus();
  const std::optional<Scrypt> scrypt = ParseScrypt(hash);
  if (!scrypt)
    return absl::InvalidArgumentError(
        "the password is not a password hash; create one with `quorate-node password`");
  // Without an output, OpenSSL only checks the parameters.
  if (std::max(scrypt->r, scrypt->p) <= kMaxScryptFactor && scrypt->blocks() <= kMaxScryptBlocks &&
      scrypt->blocks() * scrypt->p <= kMaxScryptWork &&
      EVP_PBE_scrypt(nullptr, 0, nullptr, 0, scrypt->n, scrypt->r, scrypt->p, kMaxScryptBytes,
                     nullptr, 0) == 1) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "the scrypt parameters are invalid or too costly: N must be a power of 2, r and p 1 to ",
      kMaxScryptFactor, ", N*r at most ", kMaxScryptBlocks, " and N*r*p at most ", kMaxScryptWork));
}

bool IsSlowHash(std::string_view hash) { return hash.starts_with(kScryptPrefix); }

std::string DecoyOf(std::string_view hash) {
  std::optional<Scrypt> scrypt = ParseScrypt(hash);
  if (!scrypt) return "sha256:decoy:";
  scrypt->salt = "decoy";
  scrypt->digest.assign(kDigestHexSize, '0');
  return scrypt->Text();
}

PasswordMatch VerifyPassword(std::string_view password, std::string_view hash) {
  const std::optional<Scrypt> scrypt = ParseScrypt(hash);
  if (!scrypt) return MatchesSha256(password, hash) ? PasswordMatch::kYes : PasswordMatch::kNo;
  const std::string digest = RunScrypt(password, *scrypt);
  if (digest.empty()) return PasswordMatch::kOutOfMemory;
  return SecretsEqual(digest, scrypt->digest) ? PasswordMatch::kYes : PasswordMatch::kNo;
}

}  // namespace quorate
