#include "net/transport/secret_text.h"

#include <cstdint>
#include <istream>
#include <iterator>
#include <optional>

#include "absl/strings/str_replace.h"

namespace quorate {
namespace {

constexpr std::string_view kUtf16LittleBom = "\xFF\xFE";
constexpr std::string_view kUtf16BigBom = "\xFE\xFF";

bool HasUtf16Bom(std::string_view bytes) {
  return bytes.starts_with(kUtf16LittleBom) || bytes.starts_with(kUtf16BigBom);
}

void AppendUtf8(std::uint32_t code, std::string& out) {
  constexpr std::uint32_t kLeads[] = {0x00, 0xC0, 0xE0, 0xF0};
  const int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  out.push_back(static_cast<char>(kLeads[more] | code >> (6 * more)));
  for (int i = more - 1; i >= 0; --i)
    out.push_back(static_cast<char>(0x80 | (code >> (6 * i) & 0x3F)));
}

// Requires a UTF-16 byte order mark. nullopt: the rest is not UTF-16.
std::optional<std::string> FromUtf16(std::string_view bytes) {
  if (bytes.size() % 2 != 0) return std::nullopt;
  const std::size_t high = bytes.starts_with(kUtf16BigBom) ? 0 : 1;
  const auto unit = [&](std::size_t at) {
    return std::uint32_t{static_cast<std::uint8_t>(bytes[at + high])} << 8 |
           static_cast<std::uint8_t>(bytes[at + 1 - high]);
  };
  std::string text;
  for (std::size_t at = 2; at < bytes.size(); at += 2) {
    std::uint32_t code = unit(at);
    if (code >= 0xD800 && code < 0xE000) {  // a surrogate pair
      at += 2;
      if (code >= 0xDC00 || at == bytes.size() || (unit(at) & 0xFC00) != 0xDC00)
        return std::nullopt;
      code = 0x10000 + ((code & 0x3FF) << 10 | (unit(at) & 0x3FF));
    }
    AppendUtf8(code, text);
  }
  return text;
}

std::string WithoutTrailing(std::string text, const char* characters) {
  text.erase(text.find_last_not_of(characters) + 1);
  return text;
}

}  // namespace

std::string WithoutBom(std::string_view bytes) {
  if (bytes.starts_with(kUtf8Bom)) return std::string(bytes.substr(kUtf8Bom.size()));
  return HasUtf16Bom(bytes) ? FromUtf16(bytes).value_or(std::string(bytes)) : std::string(bytes);
}

std::string SecretOfFile(std::string_view bytes) {
  return WithoutTrailing(absl::StrReplaceAll(WithoutBom(bytes), {{"\r\n", "\n"}, {"\r", "\n"}}),
                         "\n");
}

PasswordText ReadPassword(std::istream& in) {
  std::string line;
  std::getline(in, line);
  std::string bytes = line;
  // In UTF-16 the byte 0x0A may be half of any character.
  if (HasUtf16Bom(line) && in.good())
    bytes.append("\n").append(std::istreambuf_iterator<char>(in), {});
  const std::string text = WithoutBom(bytes);
  return {WithoutTrailing(text.substr(0, text.find('\n')), "\r"), line};
}

}  // namespace quorate
