// engine/history/change.h — one change of a key, as watches deliver it. changes.h defines its position.
#pragma once
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include "engine/history/request.h"

namespace quorate::history {

struct Change {
  std::int64_t position = 0;
  bool is_delete = false;
  KeyValue row;  // of a delete: the key, and the revision as `modified`
  std::optional<KeyValue> previous = {};

  std::size_t bytes() const { return row.bytes() + (previous ? previous->bytes() : 0); }
  friend bool operator==(const Change&, const Change&) = default;
};
// Immutable, and shared between the watches that deliver it.
using SharedChange = std::shared_ptr<const Change>;

}  // namespace quorate::history
