// sim/scenario/text.h — putting texts and numbers together. (Abseil's StrCat of Debian 12 has a
// string view of its own, which does not take std::string_view.)
#pragma once
#include <concepts>
#include <string>
#include <string_view>

namespace quorate::sim {

inline void AppendTo(std::string& out, std::string_view text) { out += text; }
template <std::integral T>
void AppendTo(std::string& out, T number) {
  out += std::to_string(number);
}

template <class... Ts>
std::string Cat(const Ts&... parts) {
  std::string out;
  (AppendTo(out, parts), ...);
  return out;
}

// A text with its quotes, as JSON.
inline std::string QuoteJson(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') {
      out += '\\';
      out += c;
    } else if (static_cast<unsigned char>(c) < 0x20) {
      constexpr std::string_view kDigits = "0123456789abcdef";
      out += "\\u00";
      out += kDigits[(static_cast<unsigned char>(c) >> 4) & 15];
      out += kDigits[static_cast<unsigned char>(c) & 15];
    } else {
      out += c;
    }
  }
  return out + "\"";
}

}  // namespace quorate::sim
