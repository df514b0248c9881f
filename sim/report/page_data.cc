#include "sim/report/page_data.h"

#include "sim/page_files.h"
#include "sim/report/text.h"
#include "sim/scenario/text.h"

namespace quorate::sim {
namespace {

constexpr std::size_t kMaxPageText = 1'000;  // of one step, message or operation

// A JSON string that cannot end the script element around it.
std::string ScriptString(std::string_view text) {
  std::string json;
  for (const char c : QuoteJson(text)) {
    if (c == '<') {
      json += "\\u003c";
    } else {
      json += c;
    }
  }
  return json;
}

}  // namespace

std::int64_t PageData::Text(std::string_view text) {
  const auto [known, is_new] = ids_.try_emplace(CutText(text, kMaxPageText), ids_.size());
  if (is_new) Append("texts", ScriptString(known->first));
  return known->second;
}

void PageData::Set(std::string_view key, std::string_view text) {
  scalars_ += Cat("\"", key, "\":", ScriptString(text), ",\n");
}

void PageData::AddRow(const std::string& table, std::initializer_list<std::int64_t> row) {
  for (const std::int64_t cell : row) Append(table, std::to_string(cell));
}

std::string PageData::Page() const {
  std::string json = Cat("{", scalars_);
  for (const auto& [name, items] : arrays_) json += Cat("\"", name, "\":[", items, "],\n");
  return Cat(kPageBeforeData, json, "\"format\":1}", kPageAfterData);
}

void PageData::Append(const std::string& array, std::string_view item) {
  std::string& items = arrays_[array];
  if (!items.empty()) items += ',';
  items += item;
}

}  // namespace quorate::sim
