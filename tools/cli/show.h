// tools/cli/show.h — replies as people read them, and as programs do.
#pragma once
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "net/resp_codec/resp_reply.h"

namespace quorate::cli {

enum class Form { kPeople, kJson };

// A map becomes lines of "name  value", an array of maps a table. A text by itself stays as it is.
std::string Show(const RespReply& reply, Form form);

// Columns as wide as they have to be; the first row is the heading.
std::string Table(const std::vector<std::vector<std::string>>& rows);
// On one line, whatever is in it: other bytes than those of printable UTF-8 as \xNN.
std::string Printable(std::string_view text);

// The one value that a verb prints.
void PrintJson(const nlohmann::ordered_json& value);
void PrintVersion(Form form);
void PrintError(const std::string& text, int exit_code, Form form);
// One of many, a line each, at once.
void PrintJsonLine(const nlohmann::ordered_json& value);

}  // namespace quorate::cli
