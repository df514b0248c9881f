// node/reply_json.h — replies to commands as JSON: for the admin API and the command line.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>

#include "net/resp_codec/resp_reply.h"

namespace quorate {

// A text that is no UTF-8 becomes {"base64": "…"}. Ends with a line end.
std::string JsonOf(const RespReply& reply);
nlohmann::ordered_json JsonValueOf(const RespReply& reply);
// The same JSON value, with U+007F to U+009F as \u escapes: JSON allows them raw, but terminals obey them.
std::string EscapeJsonControls(std::string json);
// The message of an exception of the JSON parser, without the library's prefix and without the text that it has read.
std::string JsonErrorText(std::string_view what);
bool IsUtf8(std::string_view text);

}  // namespace quorate
