// net/transport/secret_text.h — the secret in a secret or password file, whichever editor saved the file.
//
// Model: a byte order mark and the style of line endings are not part of a secret.
// Errors: none; any bytes are a secret. Threads: any.
#pragma once
#include <iosfwd>
#include <string>
#include <string_view>

namespace quorate {

inline constexpr std::string_view kUtf8Bom = "\xEF\xBB\xBF";

struct PasswordText {
  std::string text;
  std::string raw_line;  // what release 0.1.0 hashed; such hashes remain in users files
};

// Removes a byte order mark, and converts to UTF-8 if it marks valid UTF-16. Other bytes are returned unchanged.
std::string WithoutBom(std::string_view bytes);
// The whole file, with LF for CRLF and CR, and without line endings at its end.
std::string SecretOfFile(std::string_view bytes);
// The first line. Does not wait for the end of the input, which may be a terminal.
PasswordText ReadPassword(std::istream& in);

}  // namespace quorate
