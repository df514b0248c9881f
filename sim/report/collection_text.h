// sim/report/collection_text.h — a hash or set on one line, for reports and for the `quorate` command.
#pragma once
#include <cstddef>
#include <string>
#include <string_view>

#include "engine/rows/collection.h"

namespace quorate::sim {

// `hash {"name": "value"}` or `set {"member"}`. "..." stands for what follows the first `max_bytes` of the fields.
// `quote` escapes one string, and puts it in quotes.
std::string CollectionLine(const Collection& collection, std::size_t max_bytes,
                           std::string (*quote)(std::string_view));

}  // namespace quorate::sim
