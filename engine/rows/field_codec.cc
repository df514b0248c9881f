#include "engine/rows/field_codec.h"

#include "absl/strings/str_cat.h"

namespace quorate {
namespace {

void AppendEscaped(std::string_view bytes, std::string& out) {
  constexpr char kHex[] = "0123456789abcdef";
  for (const char c : bytes) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte < 0x7f && c != '"' && c != '\\') {
      out.push_back(c);
      continue;
    }
    out += "\\x";
    out.push_back(kHex[byte >> 4]);
    out.push_back(kHex[byte & 0xf]);
  }
}

}  // namespace

std::string RenderBytes(std::string_view bytes) {
  constexpr std::size_t kShown = 32;
  std::string out = "\"";
  AppendEscaped(bytes.substr(0, kShown), out);
  out += "\"";
  if (bytes.size() > kShown) absl::StrAppend(&out, "..", bytes.size(), "B");
  return out;
}

}  // namespace quorate
