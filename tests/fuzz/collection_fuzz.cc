// tests/fuzz/collection_fuzz.cc — values that may be hashes or sets, which a client can store with SET.
//
// Promises: a value is a string, or its fields encode to the same bytes; lookups and changes agree with a plain list of fields.
#include <algorithm>
#include <utility>

#include "engine/base/bytes.h"
#include "engine/base/check.h"
#include "net/resp/collection.h"
#include "tests/fuzz/fuzz.h"

namespace quorate::fuzz {
namespace {

using FieldList = std::vector<std::pair<std::string_view, std::string_view>>;

std::string EncodeList(CollectionType type, const FieldList& fields) {
  if (fields.empty()) return "";
  std::string bytes = "\xffquorate.typed\xc0\xfe";
  Encoder out(bytes);
  out.U8(static_cast<std::uint8_t>(type));
  out.U8(1);
  for (const auto& [name, value] : fields) {
    out.Bytes(name);
    if (type == CollectionType::kHash) out.Bytes(value);
  }
  return bytes;
}

auto FindInList(FieldList& fields, std::string_view name) {
  return std::find_if(fields.begin(), fields.end(),
                      [name](const auto& field) { return field.first == name; });
}

// `names` are distinct. Every third is removed, and the others are set.
void CheckChanges(const Collection& collection, FieldList fields,
                  const std::vector<std::string_view>& names) {
  const auto found = collection.FindAll(names);
  std::vector<Collection::Change> changes;
  std::size_t added = 0;
  std::size_t removed = 0;
  for (std::size_t i = 0; i < names.size(); ++i) {
    const auto field = FindInList(fields, names[i]);
    const bool is_present = field != fields.end();
    REQUIRE(found[i].has_value() == is_present);
    REQUIRE(!is_present || found[i].value().value == field->second);
    changes.push_back({names[i], "superseded"});
    if (i % 3 == 0) {
      changes.push_back({names[i], std::nullopt});
      if (is_present) fields.erase(field);
      removed += is_present ? 1 : 0;
    } else {
      changes.push_back({names[i], names[i - 1]});
      (is_present ? *field : fields.emplace_back()) = std::pair(names[i], names[i - 1]);
      added += is_present ? 0 : 1;
    }
  }
  const Collection::Changed changed = collection.Apply(changes);
  REQUIRE(changed.value == EncodeList(collection.type(), fields));
  REQUIRE(changed.added == added && changed.removed == removed);
}

}  // namespace

std::vector<std::string> Examples() {
  const std::string long_text(200, 'x');
  std::vector<std::string> examples;
  for (const CollectionType type : {CollectionType::kHash, CollectionType::kSet}) {
    examples.push_back(EncodeList(type, {{"", ""}}));
    examples.push_back(EncodeList(type, {{"apples", "3"}, {long_text, "1"}, {"b", long_text}}));
    examples.push_back(EncodeList(
        type, {{"a", "1"}, {"b", ""}, {"c", "3"}, {"a", "4"}, {"e", "5"}, {"f", "6"}, {"g", "7"}}));
  }
  return examples;
}

bool Try(std::string_view bytes) {
  const std::optional<Collection> collection = Collection::Parse(bytes);
  if (!collection) return false;
  FieldList fields;
  for (const Collection::Field& field : *collection) fields.emplace_back(field.name, field.value);
  REQUIRE(fields.size() == collection->size());
  REQUIRE(EncodeList(collection->type(), fields) == bytes);
  // Stored names from the last to the first, and values as names that are mostly absent.
  constexpr std::size_t kMaxNames = 10;
  std::vector<std::string_view> names;
  for (auto field = fields.rbegin(); field != fields.rend() && names.size() < kMaxNames; ++field) {
    for (const std::string_view name : {field->first, field->second}) {
      if (std::ranges::count(names, name) > 0) continue;
      names.push_back(name);
      CheckChanges(*collection, fields, names);
    }
  }
  return true;
}

}  // namespace quorate::fuzz
