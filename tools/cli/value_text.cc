#include "tools/cli/value_text.h"

#include <cstdio>
#include <nlohmann/json.hpp>
#include <optional>
#include <vector>

#include "absl/strings/str_replace.h"
#include "engine/rows/collection.h"
#include "node/reply_json.h"
#include "sim/report/collection_text.h"

namespace quorate::cli {
namespace {

// Two spaces would look like the end of a cell.
std::string QuotedBytes(std::string_view bytes) {
  return "\"" + absl::StrReplaceAll(EscapedBytes(bytes), {{"\"", "\\x22"}, {"  ", " \\x20"}}) +
         "\"";
}

std::string UnlikeCollection(std::string text) {
  if (text.starts_with("hash {") || text.starts_with("set {"))
    text.replace(0, 1, text.front() == 'h' ? "\\x68" : "\\x73");
  return text;
}

std::string CollectionTable(const Collection& collection) {
  const bool is_hash = collection.type() == CollectionType::kHash;
  std::vector<std::vector<std::string>> rows = {{is_hash ? "field" : "member"}};
  if (is_hash) rows.back().emplace_back("value");
  for (const CollectionField& field : collection) {
    rows.push_back({BytesCell(field.name)});
    if (is_hash) rows.back().push_back(BytesCell(field.value));
  }
  return Table(rows);
}

nlohmann::ordered_json CollectionJson(const RespReply& reply, const Collection& collection) {
  const auto json_of = [](std::string_view bytes) {
    return JsonValueOf({RespReply::Kind::kText, std::string(bytes), 0, {}});
  };
  nlohmann::ordered_json json = JsonValueOf(reply);
  json["type"] = NameOf(collection.type());
  for (const CollectionField& field : collection) {
    if (collection.type() == CollectionType::kSet) {
      json["members"].push_back(json_of(field.name));
    } else {
      json["fields"].push_back({{"name", json_of(field.name)}, {"value", json_of(field.value)}});
    }
  }
  return json;
}

}  // namespace

std::string ValueLine(std::string_view value) {
  const std::optional<Collection> collection = Collection::Parse(value);
  return collection ? sim::CollectionLine(*collection, std::string::npos, QuotedBytes)
                    : UnlikeCollection(EscapedBytes(value));
}

std::string ValueCell(std::string_view value, std::size_t max_bytes) {
  if (const std::optional<Collection> collection = Collection::Parse(value))
    return sim::CollectionLine(*collection, max_bytes, QuotedBytes);
  return UnlikeCollection(BytesCell(value.substr(0, max_bytes))) +
         (value.size() > max_bytes ? "..." : "");
}

void PrintValue(const RespReply& reply, Form form) {
  const std::optional<Collection> collection = Collection::Parse(reply.text);
  if (!collection) return PrintReply(reply, form);
  if (form == Form::kJson) return PrintJson(CollectionJson(reply, *collection));
  std::fputs(CollectionTable(*collection).c_str(), stdout);
}

}  // namespace quorate::cli
