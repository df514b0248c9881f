#include "tools/cli/show.h"

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "engine/base/hex.h"
#include "node/reply_json.h"

namespace quorate::cli {
namespace {

using Json = nlohmann::ordered_json;

std::string Dump(const Json& value, int indent) {
  return EscapeJsonControls(value.dump(indent, ' ', false, Json::error_handler_t::replace)) + "\n";
}

// Of a letter of many bytes one counts.
std::size_t WidthOf(const std::string& text) {
  return static_cast<std::size_t>(
      std::count_if(text.begin(), text.end(), [](char c) { return (c & 0xc0) != 0x80; }));
}

}  // namespace

std::string Printable(std::string_view text) {
  // Terminals also obey the control characters U+0080 to U+009F.
  const auto is_control = [](char lead, char next) {
    return lead == '\xc2' && (next & 0xe0) == 0x80;
  };
  const bool is_utf8 = IsUtf8(text) && std::ranges::adjacent_find(text, is_control) == text.end();
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < ' ' || byte == 0x7f || (byte > 0x7f && !is_utf8)) {
      absl::StrAppend(&out, "\\x", absl::Hex(byte, absl::kZeroPad2));
    } else {
      out.push_back(c);
    }
  }
  return out;
}

std::string EscapedBytes(std::string_view bytes) {
  return Printable(absl::StrReplaceAll(std::string(bytes), {{"\\", "\\\\"}}));
}

std::string BytesCell(std::string_view bytes) {
  if (bytes.empty()) return "\"\"";
  if (bytes == "\"\"") return "\\x22\\x22";
  if (bytes == "-") return "\\x2d";
  std::string text = absl::StrReplaceAll(EscapedBytes(bytes), {{"  ", " \\x20"}});
  if (text.back() == ' ') text.replace(text.size() - 1, 1, "\\x20");
  if (text.front() == ' ') text.replace(0, 1, "\\x20");
  return text;
}

std::string UnescapedBytes(std::string_view text) {
  std::string bytes;
  while (!text.empty()) {
    const std::optional<std::string> byte =
        text.size() >= 4 && text.starts_with("\\x") ? DecodeHex(text.substr(2, 2)) : std::nullopt;
    bytes.push_back(byte ? byte->front() : text.front());
    text.remove_prefix(byte ? 4 : text.starts_with("\\\\") ? 2 : 1);
  }
  return bytes;
}

void PrintJson(const Json& value) { std::fputs(Dump(value, 2).c_str(), stdout); }

void PrintVersion(Form form) {
  if (form == Form::kJson) {
    PrintJson({{"name", "quorate"}, {"version", QUORATE_VERSION}});
  } else {
    std::puts("quorate " QUORATE_VERSION);
  }
}

void PrintError(const std::string& text, int exit_code, Form form) {
  if (form == Form::kJson) {
    PrintJson({{"error", text}, {"exit", exit_code}});
  } else {
    std::fflush(stdout);
    std::string lines;
    for (const absl::string_view line : absl::StrSplit(text, '\n'))
      absl::StrAppend(&lines, Printable(std::string(line)), "\n");
    std::fprintf(stderr, "quorate: %s", lines.c_str());
  }
}

void PrintJsonLine(const Json& value) {
  std::fputs(Dump(value, -1).c_str(), stdout);
  std::fflush(stdout);
}

std::string Table(const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::size_t> widths;
  for (const std::vector<std::string>& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], WidthOf(row[i]));
  }
  std::string out;
  for (const std::vector<std::string>& row : rows) {
    if (row.empty()) continue;
    for (std::size_t i = 0; i < row.size(); ++i) {
      out += row[i];
      if (i + 1 < row.size()) out.append(widths[i] - WidthOf(row[i]) + 2, ' ');
    }
    out += "\n";
  }
  return out;
}

std::string SparseTable(const std::vector<std::vector<std::string>>& rows) {
  std::vector<std::vector<std::string>> kept(rows.size());
  for (std::size_t column = 0; column < rows.front().size(); ++column) {
    const auto is_empty = [column](const auto& row) { return row[column].empty(); };
    if (std::all_of(rows.begin() + 1, rows.end(), is_empty)) continue;
    for (std::size_t i = 0; i < rows.size(); ++i)
      kept[i].push_back(is_empty(rows[i]) ? "-" : rows[i][column]);
  }
  return Table(kept);
}

std::string ScalarText(const RespReply& reply) {
  return (reply.kind == RespReply::Kind::kInteger ? std::to_string(reply.integer) : reply.text) +
         "\n";
}

void PrintReply(const RespReply& reply, Form form, ReplyFormatter for_people) {
  const std::string text = form == Form::kJson ? JsonOf(reply) : for_people(reply);
  std::fwrite(text.data(), 1, text.size(), stdout);
}

}  // namespace quorate::cli
