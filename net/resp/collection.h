// net/resp/collection.h — a hash or set, encoded in one ordinary value.
//
// Model: a marker, a type byte, a layout byte, and then the fields in order of insertion (docs/reference/formats.md).
//   A set's members are fields without a value. A value that does not parse completely, or has no field, is a string.
//   Names are not checked for repetition, which only a value that a client has made up can have; lookups find the first.
// Cost: every operation is linear in the size of the value. Nothing is allocated for each stored field.
// Lifetime: a `Collection` and its fields point into the value that was parsed.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate {

// Stored: do not renumber.
enum class CollectionType : std::uint8_t { kHash = 'h', kSet = 's' };

// "hash" or "set".
const char* NameOf(CollectionType type);
// As TYPE reports it: one of those, or "string".
const char* TypeNameOfValue(std::string_view value);

class Collection {
 public:
  struct Field {
    std::string_view name;
    std::string_view value;    // empty in a set
    std::string_view encoded;  // both, as they are stored
  };

  class Iterator {
   public:
    const Field& operator*() const { return field_; }
    Iterator& operator++();
    bool operator==(const Iterator& other) const {
      return field_.encoded.data() == other.field_.encoded.data();
    }

   private:
    friend class Collection;
    Iterator(CollectionType type, std::string_view rest) : type_(type), rest_(rest) { ++*this; }

    CollectionType type_;
    std::string_view rest_;
    Field field_;  // empty at the end, and after a malformed field
  };

  struct Change {
    std::string_view name;
    std::optional<std::string_view> value;  // nullopt: remove the field. A set ignores the bytes.
  };
  struct Changed {
    std::string value;  // empty: no field is left
    std::size_t added = 0;
    std::size_t removed = 0;
  };

  // Without fields, which is what an absent key counts as.
  explicit Collection(CollectionType type) : type_(type) {}
  // nullopt: the value is a string.
  static std::optional<Collection> Parse(std::string_view value);

  CollectionType type() const { return type_; }
  std::size_t size() const { return size_; }
  Iterator begin() const { return {type_, fields_}; }
  Iterator end() const { return {type_, {}}; }

  std::optional<Field> Find(std::string_view name) const;
  // One result for each name.
  std::vector<std::optional<Field>> FindAll(std::span<const std::string_view> names) const;
  // Encodes it with the changes. A field keeps its place, and new ones follow. Of several changes of a name, the last counts.
  Changed Apply(std::span<const Change> changes) const;

 private:
  CollectionType type_;
  std::string_view fields_;
  std::size_t size_ = 0;
};

}  // namespace quorate
