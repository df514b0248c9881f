// tools/cli/value_text.h — stored values as people read them: strings, hashes and sets.
//
// Model: on one line, a hash is `hash {"name": "value"}` and a set is `set {"member"}`. A string that starts like these has its
//   first letter escaped, so that different values never look alike.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

#include "tools/cli/show.h"

namespace quorate::cli {

// On one line; a string as `EscapedBytes`.
std::string ValueLine(std::string_view value);
// For a table; a string as `BytesCell`. "..." stands for what follows the first `max_bytes` of a string, or of the fields.
std::string ValueCell(std::string_view value, std::size_t max_bytes);
// The reply to GET. A hash or set becomes a table; in JSON, it has its type and fields beside its bytes.
void PrintValue(const RespReply& reply, Form form);

}  // namespace quorate::cli
