#include "node/reply_json.h"

#include <nlohmann/json.hpp>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "engine/base/check.h"

namespace quorate {
namespace {

using Json = nlohmann::ordered_json;

Json ValueOf(const RespReply& reply) {
  switch (reply.kind) {
    case RespReply::Kind::kNull:
      return nullptr;
    case RespReply::Kind::kText:
      if (!IsUtf8(reply.text)) return Json{{"base64", absl::Base64Escape(reply.text)}};
      return reply.text;
    case RespReply::Kind::kError:
      return Json{{"error", reply.text}};
    case RespReply::Kind::kInteger:
      return reply.integer;
    case RespReply::Kind::kArray: {
      Json array = Json::array();
      for (const RespReply& part : reply.parts) array.push_back(ValueOf(part));
      return array;
    }
    case RespReply::Kind::kMap: {
      Json object = Json::object();
      for (std::size_t i = 0; i + 1 < reply.parts.size(); i += 2)
        object[reply.parts[i].text] = ValueOf(reply.parts[i + 1]);
      return object;
    }
  }
  UNREACHABLE("a kind is in the list");
}

}  // namespace

bool IsUtf8(std::string_view text) {
  try {
    return !Json(text).dump().empty();
  } catch (const Json::exception&) {
    return false;
  }
}

Json JsonValueOf(const RespReply& reply) { return ValueOf(reply); }

std::string JsonOf(const RespReply& reply) {
  return EscapeJsonControls(ValueOf(reply).dump(2, ' ', false, Json::error_handler_t::replace)) +
         "\n";
}

std::string EscapeJsonControls(std::string json) {
  if (json.find_first_of("\x7f\xc2") == std::string::npos) return json;
  std::string escaped;
  for (std::size_t i = 0; i < json.size(); ++i) {
    const bool is_c1 = json[i] == '\xc2' && (json[i + 1] & 0xe0) == 0x80;
    if (is_c1) ++i;
    if (is_c1 || json[i] == '\x7f') {
      absl::StrAppend(&escaped, "\\u00", absl::Hex(static_cast<unsigned char>(json[i])));
    } else {
      escaped.push_back(json[i]);
    }
  }
  return escaped;
}

// What it has read may be a password's digest.
std::string JsonErrorText(std::string_view what) {
  constexpr std::string_view kParseError = "parse error";
  if (const std::size_t end = what.find("] "); what.starts_with('[') && end != what.npos)
    what.remove_prefix(end + 2);
  what = what.substr(0, what.find("; last read"));
  if (!what.starts_with(kParseError)) return "invalid JSON: " + std::string(what);
  return "invalid JSON" + std::string(what.substr(kParseError.size()));
}

}  // namespace quorate
