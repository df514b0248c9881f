// tools/cli/show.h — replies as people read them, and as programs do.
#pragma once
#include <concepts>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "net/resp_codec/resp_reply.h"

namespace quorate::cli {

enum class Form { kPeople, kJson };

using ReplyFormatter = std::string (*)(const RespReply&);
// A string or an integer, unchanged, so that a script can use it.
std::string ScalarText(const RespReply& reply);
void PrintReply(const RespReply& reply, Form form, ReplyFormatter for_people = ScalarText);

// Columns as wide as they have to be; the first row is the heading.
std::string Table(const std::vector<std::vector<std::string>>& rows);
// The same without the columns that have only a heading; other empty cells show "-". Requires rows of equal length.
std::string SparseTable(const std::vector<std::vector<std::string>>& rows);
// On one line, whatever is in it: other bytes than those of printable UTF-8 as \xNN.
std::string Printable(std::string_view text);
// For keys and values: as `Printable`, with a backslash doubled, so that different bytes never look alike.
std::string EscapedBytes(std::string_view bytes);
// For a cell of a table: also escapes what would look like padding or an empty cell. No bytes show as "".
std::string BytesCell(std::string_view bytes);
// Undoes the escapes of these two. Any other backslash stands for itself.
std::string UnescapedBytes(std::string_view text);
// "1 key", "2 keys". An empty `plural` adds "s".
template <std::integral Integer>
std::string Counted(Integer number, const std::string& noun, const std::string& plural = "") {
  if (number == 1) return "1 " + noun;
  return std::to_string(number) + " " + (plural.empty() ? noun + "s" : plural);
}

// The one value that a verb prints.
void PrintJson(const nlohmann::ordered_json& value);
void PrintVersion(Form form);
void PrintError(const std::string& text, int exit_code, Form form);
// One of many, a line each, at once.
void PrintJsonLine(const nlohmann::ordered_json& value);

}  // namespace quorate::cli
