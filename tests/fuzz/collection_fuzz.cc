// tests/fuzz/collection_fuzz.cc — values that may be hashes or sets, which a client can store with SET.
//
// Promises: a value is a string, or its fields encode to the same bytes; lookups and changes agree with a plain list of fields.
#include <algorithm>
#include <utility>

#include "engine/base/bytes.h"
#include "engine/base/check.h"
#include "engine/kv/open_value.h"
#include "tests/fuzz/fuzz.h"

namespace quorate::fuzz {
namespace {

using PlainList = std::vector<std::pair<std::string_view, std::string_view>>;

std::string EncodeList(CollectionType type, const PlainList& fields) {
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

auto FindInList(PlainList& fields, std::string_view name) {
  return std::find_if(fields.begin(), fields.end(),
                      [name](const auto& field) { return field.first == name; });
}

std::optional<std::string_view> ValueInList(PlainList& fields, std::string_view name) {
  const auto field = FindInList(fields, name);
  return field == fields.end() ? std::nullopt : std::optional(field->second);
}

void ChangeBoth(OpenValue& open, PlainList& fields, std::string_view name,
                std::optional<std::string_view> value) {
  REQUIRE(open.Find(name) == ValueInList(fields, name));
  const auto field = FindInList(fields, name);
  const bool is_present = field != fields.end();
  if (!value) {
    REQUIRE(open.Remove(name) == is_present);
    if (is_present) fields.erase(field);
    return;
  }
  const CollectionType type = open.type().value();
  std::string encoded;
  AppendField(type, name, *value, encoded);
  REQUIRE(open.Set(*FieldList(type, encoded).begin()) == !is_present);
  (is_present ? *field : fields.emplace_back()) =
      std::pair(name, type == CollectionType::kHash ? *value : "");
}

// Each pass removes every third name, and sets the others. The second pass is undone.
void CheckChanges(const Collection& collection, PlainList fields,
                  const std::vector<std::string_view>& names) {
  OpenValue open(collection, names.size());
  for (std::size_t pass = 0; pass < 3; ++pass) {
    PlainList changed = fields;
    for (std::size_t i = 0; i < names.size(); ++i) {
      ChangeBoth(open, changed, names[i],
                 (i + pass) % 3 == 0 ? std::nullopt : std::optional(names[i / 2]));
    }
    pass == 1 ? open.Rollback() : open.Commit();
    if (pass != 1) fields = changed;
    const std::string expected = EncodeList(collection.type(), fields);
    REQUIRE(open.field_count() == fields.size() && open.size() == expected.size());
    REQUIRE(open.bytes() == expected);
  }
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
  PlainList fields;
  for (const CollectionField& field : *collection) fields.emplace_back(field.name, field.value);
  REQUIRE(IsCollection(bytes));
  REQUIRE(fields.size() == collection->size());
  REQUIRE(EncodeList(collection->type(), fields) == bytes);
  // Stored names from the last to the first, and values as names that are mostly absent.
  constexpr std::size_t kMaxNames = 10;
  std::vector<std::string_view> names;
  for (auto field = fields.rbegin(); field != fields.rend() && names.size() < kMaxNames; ++field) {
    for (const std::string_view name : {field->first, field->second}) {
      if (std::ranges::count(names, name) > 0) continue;
      names.push_back(name);
      std::optional<std::string_view> found;
      REQUIRE(Collection::Parse(bytes, name, found) && found == ValueInList(fields, name));
      CheckChanges(*collection, fields, names);
    }
  }
  return true;
}

}  // namespace quorate::fuzz
