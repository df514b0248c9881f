#include "net/resp/collection.h"

#include <map>

#include "engine/base/bytes.h"

namespace quorate {
namespace {

// Stored: do not change. No UTF-8 text starts with it.
constexpr std::string_view kCollectionMarker = "\xffquorate.typed\xc0\xfe";
constexpr std::uint8_t kCollectionLayout = 1;
static_assert(kCollectionMarker.size() == 16);

// Up to so many names, a search for each is faster than an index.
constexpr std::size_t kMaxUnindexedNames = 4;

// As Decoder::Bytes, which takes several times as long for the short strings that most fields have.
inline bool TakeLengthPrefixed(std::string_view& rest, std::string_view& bytes) {
  const std::size_t size = rest.empty() ? 0 : static_cast<std::uint8_t>(rest.front());
  if (size < 0x80 && size < rest.size()) {
    bytes = {rest.data() + 1, size};
    rest.remove_prefix(size + 1);
    return true;
  }
  Decoder decoder(rest);
  bytes = decoder.Bytes();
  rest.remove_prefix(rest.size() - decoder.left());
  return decoder.ok();
}

void EncodeField(CollectionType type, const Collection::Change& change, Encoder& out) {
  out.Bytes(change.name);
  if (type == CollectionType::kHash) out.Bytes(change.value.value_or(""));
}

}  // namespace

const char* NameOf(CollectionType type) { return type == CollectionType::kHash ? "hash" : "set"; }

const char* TypeNameOfValue(std::string_view value) {
  const std::optional<Collection> collection = Collection::Parse(value);
  return collection ? NameOf(collection->type()) : "string";
}

Collection::Iterator& Collection::Iterator::operator++() {
  const char* const start = rest_.data();
  if (!rest_.empty() && TakeLengthPrefixed(rest_, field_.name) &&
      (type_ == CollectionType::kSet || TakeLengthPrefixed(rest_, field_.value))) {
    field_.encoded = {start, static_cast<std::size_t>(rest_.data() - start)};
  } else {
    field_ = {};
  }
  return *this;
}

std::optional<Collection> Collection::Parse(std::string_view value) {
  if (!value.starts_with(kCollectionMarker)) return std::nullopt;
  Decoder header(value.substr(kCollectionMarker.size()));
  Collection collection(static_cast<CollectionType>(header.U8()));
  if (header.U8() != kCollectionLayout ||
      (collection.type_ != CollectionType::kHash && collection.type_ != CollectionType::kSet))
    return std::nullopt;
  collection.fields_ = header.Rest();
  std::size_t parsed_bytes = 0;
  for (const Field& field : collection) {
    parsed_bytes += field.encoded.size();
    ++collection.size_;
  }
  if (collection.size_ == 0 || parsed_bytes != collection.fields_.size()) return std::nullopt;
  return collection;
}

std::optional<Collection::Field> Collection::Find(std::string_view name) const {
  for (const Field& field : *this) {
    if (field.name == name) return field;
  }
  return std::nullopt;
}

std::vector<std::optional<Collection::Field>> Collection::FindAll(
    std::span<const std::string_view> names) const {
  std::vector<std::optional<Field>> found;
  found.reserve(names.size());
  if (names.size() <= kMaxUnindexedNames) {
    for (const std::string_view name : names) found.push_back(Find(name));
    return found;
  }
  std::map<std::string_view, std::optional<Field>> index;
  for (const std::string_view name : names) index.try_emplace(name);
  for (const Field& field : *this) {
    const auto wanted = index.find(field.name);
    if (wanted != index.end() && !wanted->second) wanted->second = field;
  }
  for (const std::string_view name : names) found.push_back(index[name]);
  return found;
}

Collection::Changed Collection::Apply(std::span<const Change> changes) const {
  std::map<std::string_view, const Change*> last_change;
  std::vector<std::string_view> names;  // each once, in order
  for (const Change& change : changes) {
    if (last_change.insert_or_assign(change.name, &change).second) names.push_back(change.name);
  }
  const std::vector<std::optional<Field>> found = FindAll(names);
  std::map<std::size_t, Field> replaced;  // by offset
  for (const std::optional<Field>& field : found) {
    if (field) replaced.emplace(field->encoded.data() - fields_.data(), *field);
  }

  Changed changed;
  changed.value.reserve(2 * kCollectionMarker.size() + fields_.size());
  Encoder out(changed.value);
  out.Raw(kCollectionMarker);
  out.U8(static_cast<std::uint8_t>(type_));
  out.U8(kCollectionLayout);
  std::size_t copied = 0;
  for (const auto& [offset, field] : replaced) {
    out.Raw(fields_.substr(copied, offset - copied));
    copied = offset + field.encoded.size();
    if (const Change& change = *last_change[field.name]; change.value) {
      EncodeField(type_, change, out);
    } else {
      ++changed.removed;
    }
  }
  out.Raw(fields_.substr(copied));
  for (std::size_t i = 0; i < names.size(); ++i) {
    const Change& change = *last_change[names[i]];
    if (found[i] || !change.value) continue;
    EncodeField(type_, change, out);
    ++changed.added;
  }
  if (size_ + changed.added == changed.removed) changed.value.clear();
  return changed;
}

}  // namespace quorate
