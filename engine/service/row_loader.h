// engine/service/row_loader.h — the port through which the service has rows read into memory in the background.
//
// Model: a *load* reads some rows into the state store's cache. Loads are numbered from 1, and finish in order. A load is only
//   a hint: it changes no result, and a row that it leaves out is read from the disk when it is needed.
#pragma once
#include <cstdint>
#include <span>
#include <string_view>

#include "engine/map_port.h"

namespace quorate::service {

class RowLoader {
 public:
  static constexpr std::uint64_t kNoLoad = 0;

  virtual ~RowLoader() = default;
  // Returns the load that reads those of the keys (of Table::kRow) that are not cached; kNoLoad if there is none to wait for.
  virtual std::uint64_t Load(const MapSpace& space, std::span<const std::string_view> keys) = 0;
  virtual std::uint64_t last_finished() const = 0;
};

}  // namespace quorate::service
