// tests/engine/manual_loader.h — a loader whose loads finish when the test says so. Only the key "cold" is not cached.
#pragma once
#include <algorithm>

#include "engine/row_loader.h"

namespace quorate {

class ManualLoader final : public RowLoader {
 public:
  std::uint64_t Load(const MapSpace& /*space*/, std::span<const std::string_view> keys,
                     ReadNeed /*need*/) override {
    examined_keys += keys.size();
    return std::ranges::count(keys, "cold") > 0 ? finished + 1 : kNoLoad;
  }
  std::uint64_t LoadRange(const MapSpace& /*space*/, const RangeToLoad& /*range*/) override {
    return kNoLoad;
  }
  std::uint64_t last_finished() const override { return finished; }
  bool TryWithoutDisk(absl::FunctionRef<void()> read) override {
    read();
    return true;
  }
  std::uint64_t LoadMissing() override { return kNoLoad; }
  std::unique_ptr<DirectLoad> TakeMissing() override { return nullptr; }
  std::uint64_t cache_misses() const override { return misses; }
  std::size_t cache_bytes() const override { return std::size_t{1} << 20; }

  std::uint64_t finished = 0;
  std::uint64_t misses = 0;
  std::size_t examined_keys = 0;
};

}  // namespace quorate
