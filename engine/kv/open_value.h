// engine/kv/open_value.h — a value that operations change in place, so that many changes cost as much as one rewrite.
//
// Model: it is a string or a collection (rows/collection.h) for life. Changed fields are appended to a buffer, and the value is
//   encoded only when its bytes are needed. The result is the same as if it were encoded and parsed after each change.
// Cost: opening is linear in the size of the value. A change takes constant time on average.
// Ownership: returned views are valid until the next call that is not const.
#pragma once
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/rows/collection.h"

namespace quorate {

class OpenValue {
 public:
  explicit OpenValue(std::string_view string);
  // No result depends on the seed. It only keeps clients from choosing names that collide.
  OpenValue(const Collection& collection, std::uint64_t seed);

  // nullopt: it was opened as a string.
  std::optional<CollectionType> type() const { return type_; }
  std::size_t size() const { return now_.bytes; }
  std::string_view bytes();

  // Requires: it is a string.
  void Append(std::string_view suffix);

  // These require that it is a collection.
  std::size_t field_count() const { return now_.fields; }
  std::optional<std::string_view> Find(std::string_view name);
  // Returns whether the field is new. Otherwise it keeps its place. Requires: the field has this collection's layout.
  bool Set(const CollectionField& field);
  // Returns whether it was present.
  bool Remove(std::string_view name);

  // Keeps the changes since the last of these two calls, or undoes them.
  void Commit();
  void Rollback();

 private:
  // A position in `slots_`, from 1; 0: none.
  using Link = std::uint32_t;
  struct Slot {
    std::uint32_t offset = 0;  // in `buffer_`
    std::uint32_t size = 0;    // 0: removed
    Link next = 0;             // in its bucket
  };
  struct Totals {
    std::size_t bytes = 0;
    std::size_t fields = 0;
    std::size_t buffer_bytes = 0;
    std::size_t slots = 0;
    friend bool operator==(const Totals&, const Totals&) = default;
  };

  CollectionField FieldAt(Link link) const;
  Link& BucketOf(std::string_view name);
  Link Search(std::string_view name);
  void BuildIndex();
  void Replace(Link link, std::string_view encoded);

  std::optional<CollectionType> type_;
  std::uint64_t seed_ = 0;
  std::string buffer_;         // it is the value unless a field was replaced or removed
  std::string encoded_;        // then this is, unless it is empty
  std::vector<Slot> slots_;    // in the order of the fields
  std::vector<Link> buckets_;  // a power of two; empty: there is no index
  std::size_t searches_ = 0;
  Totals now_;
  Totals committed_;
  std::vector<std::pair<Link, Slot>> undo_;
};

}  // namespace quorate
