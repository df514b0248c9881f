#include "engine/rows/collection.h"

#include "engine/base/bytes.h"

namespace quorate {
namespace {

// Stored: do not change. No UTF-8 text starts with it.
constexpr std::string_view kCollectionMarker = "\xffquorate.typed\xc0\xfe";
constexpr char kCollectionLayout = 1;
constexpr std::size_t kCollectionHeaderBytes = kCollectionMarker.size() + 2;
static_assert(kCollectionHeaderBytes == 18);

// Names of one size mostly differ at their end.
bool IsSameFieldName(std::string_view a, std::string_view b) {
  return a.size() == b.size() && (a.empty() || a.back() == b.back()) && a == b;
}

}  // namespace

const char* NameOf(CollectionType type) { return type == CollectionType::kHash ? "hash" : "set"; }

const char* TypeNameOfValue(std::string_view value) {
  const std::optional<Collection> collection = Collection::Parse(value);
  return collection ? NameOf(collection->type()) : "string";
}

bool IsCollection(std::string_view value) {
  return value.starts_with(kCollectionMarker.front()) && Collection::Parse(value).has_value();
}

std::string CollectionHeader(CollectionType type) {
  return std::string(kCollectionMarker) + static_cast<char>(type) + kCollectionLayout;
}

void AppendField(CollectionType type, std::string_view name, std::string_view value,
                 std::string& fields) {
  Encoder out(fields);
  out.Bytes(name);
  if (type == CollectionType::kHash) out.Bytes(value);
}

FieldList::LongString FieldList::MeasureLong(std::string_view rest) {
  Decoder in(rest);
  const std::size_t size = in.Bytes().size();
  return in.ok() ? LongString{rest.size() - in.left() - size, size} : LongString{};
}

std::optional<Collection> Collection::Parse(std::string_view value) {
  std::optional<std::string_view> found;
  return Parse(value, {}, found);
}

[[gnu::flatten]] std::optional<Collection> Collection::Parse(
    std::string_view value, std::string_view name, std::optional<std::string_view>& found) {
  found.reset();
  if (value.size() <= kCollectionHeaderBytes || !value.starts_with(kCollectionMarker) ||
      value[kCollectionHeaderBytes - 1] != kCollectionLayout)
    return std::nullopt;
  const auto type = static_cast<CollectionType>(value[kCollectionMarker.size()]);
  if (type != CollectionType::kHash && type != CollectionType::kSet) return std::nullopt;
  const FieldList fields(type, value.substr(kCollectionHeaderBytes));
  std::size_t count = 0;
  std::size_t parsed_bytes = 0;
  for (const CollectionField& field : fields) {
    if (IsSameFieldName(field.name, name) && !found) found = field.value;
    parsed_bytes += field.encoded.size();
    ++count;
  }
  if (parsed_bytes != fields.bytes().size()) return std::nullopt;
  return Collection(fields, count);
}

}  // namespace quorate
