// node/reply_json.h — replies to commands as JSON: for the admin API and the command line.
#pragma once
#include <string>
#include <string_view>

#include "net/resp_codec/resp_reply.h"

namespace quorate {

// A text that is no UTF-8 becomes {"base64": "…"}. Ends with a line end.
std::string JsonOf(const RespReply& reply);
bool IsUtf8(std::string_view text);

}  // namespace quorate
