#include "tools/cli/show.h"

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "engine/base/check.h"
#include "node/reply_json.h"

namespace quorate::cli {
namespace {

using Kind = RespReply::Kind;

bool IsMap(const RespReply& reply) { return reply.kind == Kind::kMap; }

std::string Line(const RespReply& reply) {
  switch (reply.kind) {
    case Kind::kNull:
      return "(none)";
    case Kind::kText:
    case Kind::kError:
      return Printable(reply.text);
    case Kind::kInteger:
      return std::to_string(reply.integer);
    case Kind::kArray:
    case Kind::kMap: {
      std::string line;
      for (std::size_t i = 0; i < reply.parts.size(); ++i) {
        if (i > 0) line += IsMap(reply) && i % 2 == 1 ? "=" : ", ";
        line += Line(reply.parts[i]);
      }
      return line.empty() ? "-" : line;
    }
  }
  UNREACHABLE("a kind is in the list");
}

std::string TableOfMaps(const std::vector<RespReply>& maps) {
  std::vector<std::vector<std::string>> rows(1);
  for (std::size_t i = 0; i < maps[0].parts.size(); i += 2)
    rows[0].push_back(maps[0].parts[i].text);
  for (const RespReply& map : maps) {
    std::vector<std::string>& row = rows.emplace_back();
    for (std::size_t i = 1; i < map.parts.size(); i += 2) row.push_back(Line(map.parts[i]));
  }
  return Table(rows);
}

std::string Indented(const std::string& text) {
  std::string out = "  ";
  for (std::size_t i = 0; i < text.size(); ++i) {
    out.push_back(text[i]);
    if (text[i] == '\n' && i + 1 < text.size()) out += "  ";
  }
  return out;
}

std::string People(const RespReply& reply) {
  const bool has_maps =
      !reply.parts.empty() && std::all_of(reply.parts.begin(), reply.parts.end(), IsMap);
  if (reply.kind == Kind::kArray && has_maps) return TableOfMaps(reply.parts);
  if (reply.kind == Kind::kArray) {
    std::string out;
    for (const RespReply& part : reply.parts) out += Line(part) + "\n";
    return out;
  }
  if (reply.kind == Kind::kText) return reply.text + "\n";
  if (!IsMap(reply)) return Line(reply) + "\n";
  std::string out;
  std::vector<std::vector<std::string>> rows(1);  // no heading
  std::string nested;
  for (std::size_t i = 0; i + 1 < reply.parts.size(); i += 2) {
    const RespReply& value = reply.parts[i + 1];
    const bool is_large = IsMap(value) || (!value.parts.empty() && IsMap(value.parts[0]));
    if (is_large) {
      nested += reply.parts[i].text + "\n" + Indented(People(value));
    } else {
      rows.push_back({reply.parts[i].text, Line(value)});
    }
  }
  return Table(rows) + nested;
}

using Json = nlohmann::ordered_json;

std::string Dump(const Json& value, int indent) {
  return value.dump(indent, ' ', false, Json::error_handler_t::replace) + "\n";
}

// Of a letter of many bytes one counts.
std::size_t WidthOf(const std::string& text) {
  return static_cast<std::size_t>(
      std::count_if(text.begin(), text.end(), [](char c) { return (c & 0xc0) != 0x80; }));
}

}  // namespace

std::string Printable(std::string_view text) {
  const bool is_utf8 = IsUtf8(text);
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
    std::fprintf(stderr, "quorate: %s\n", text.c_str());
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

std::string Show(const RespReply& reply, Form form) {
  return form == Form::kJson ? JsonOf(reply) : People(reply);
}

}  // namespace quorate::cli
