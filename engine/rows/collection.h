// engine/rows/collection.h — a hash or set, encoded in one ordinary value.
//
// Model: a marker, a type byte, a layout byte, and then the fields in order of insertion (docs/reference/formats.md).
//   A set's members are fields without a value. A value that does not parse completely, or has no field, is a string.
//   Names are not checked for repetition, which only a value that a client has made up can have; lookups find the first.
// Cost: parsing is linear in the size of the value, and allocates nothing.
// Lifetime: a `Collection` and its fields point into the value that was parsed.
#pragma once
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>

namespace quorate {

// Stored: do not renumber.
enum class CollectionType : std::uint8_t { kHash = 'h', kSet = 's' };

// "hash" or "set".
const char* NameOf(CollectionType type);
// As TYPE reports it: one of those, or "string".
const char* TypeNameOfValue(std::string_view value);
// Takes constant time for a string, unless it starts like a collection.
bool IsCollection(std::string_view value);

// What precedes the fields.
std::string CollectionHeader(CollectionType type);
// A set ignores the value.
void AppendField(CollectionType type, std::string_view name, std::string_view value,
                 std::string& fields);

struct CollectionField {
  std::string_view name;
  std::string_view value;    // empty in a set
  std::string_view encoded;  // both, as they are stored
};

// Consecutive encoded fields. It ends before one that is malformed. A list of names has the layout of a set's members.
class FieldList {
 public:
  class Iterator {
   public:
    const CollectionField& operator*() const { return field_; }
    Iterator& operator++() {
      const char* const start = rest_.data();
      const bool is_field =
          Take(field_.name) && (type_ == CollectionType::kSet || Take(field_.value));
      field_.encoded = {start, is_field ? static_cast<std::size_t>(rest_.data() - start) : 0};
      return *this;
    }
    bool operator==(std::default_sentinel_t /*end*/) const { return field_.encoded.empty(); }

   private:
    friend class FieldList;
    Iterator(CollectionType type, std::string_view rest) : type_(type), rest_(rest) { ++*this; }

    // As Decoder::Bytes, which takes several times as long for the short strings that most fields have.
    bool Take(std::string_view& bytes) {
      if (rest_.empty()) return false;
      std::size_t size = static_cast<std::uint8_t>(rest_.front());
      std::size_t prefix = 1;
      if (size >= 0x80 || size >= rest_.size()) {
        const LongString string = MeasureLong(rest_);
        if (string.prefix == 0) return false;
        prefix = string.prefix;
        size = string.size;
      }
      bytes = {rest_.data() + prefix, size};
      rest_ = {bytes.data() + size, rest_.size() - prefix - size};
      return true;
    }

    CollectionType type_;
    std::string_view rest_;
    CollectionField field_;
  };

  FieldList(CollectionType type, std::string_view bytes) : type_(type), bytes_(bytes) {}
  static FieldList OfNames(std::string_view bytes) { return {CollectionType::kSet, bytes}; }

  CollectionType type() const { return type_; }
  std::string_view bytes() const { return bytes_; }
  Iterator begin() const { return {type_, bytes_}; }
  static std::default_sentinel_t end() { return {}; }

 private:
  struct LongString {
    std::size_t prefix = 0;  // 0: it is malformed
    std::size_t size = 0;
  };
  static LongString MeasureLong(std::string_view rest);

  CollectionType type_;
  std::string_view bytes_;
};

class Collection : public FieldList {
 public:
  // Without fields, which is what an absent key counts as.
  explicit Collection(CollectionType type) : FieldList(type, {}) {}
  // nullopt: the value is a string.
  static std::optional<Collection> Parse(std::string_view value);
  // Also looks for a field, in the same pass. `found` gets its value, or nullopt.
  static std::optional<Collection> Parse(std::string_view value, std::string_view name,
                                         std::optional<std::string_view>& found);

  std::size_t size() const { return size_; }

 private:
  Collection(FieldList fields, std::size_t size) : FieldList(fields), size_(size) {}

  std::size_t size_ = 0;
};

}  // namespace quorate
