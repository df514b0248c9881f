// The simulator's allocator. It replaces operator new, so this test is a program of its own.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <new>
#include <vector>

#include "engine/base/prf.h"

namespace quorate::sim::cli_allocator_test {
namespace {

TEST(Allocator, ObjectsOfAllSizesAreAlignedAndDoNotOverlap) {
  std::vector<std::vector<std::uint8_t>> objects(1000);
  for (std::uint64_t i = 0; i < 50'000; ++i) {
    const std::size_t slot = Below(Mix(i, 0), objects.size());
    const auto fill = static_cast<std::uint8_t>(slot);
    std::vector<std::uint8_t>& object = objects[slot];
    ASSERT_TRUE(object == std::vector<std::uint8_t>(object.size(), fill));
    object = std::vector<std::uint8_t>(1 + Below(Mix(i, 1), 1100), fill);
    ASSERT_EQ(reinterpret_cast<std::uintptr_t>(object.data()) % alignof(std::max_align_t), 0u);
  }
}

TEST(Allocator, EmptyObjectsDiffer) {
  void* const first = operator new(0);
  void* const second = operator new(0);
  EXPECT_NE(first, second);
  operator delete(first);
  operator delete(second);
  operator delete(nullptr);
}

TEST(Allocator, ThrowsWhenMemoryRunsOut) {
  EXPECT_THROW(operator delete(operator new (std::size_t{1} << 60)), std::bad_alloc);
}

// Determinism reruns depend on this.
TEST(Allocator, FillsNewMemoryUnderMallocPerturb) {
  const char* const fill = std::getenv("MALLOC_PERTURB_");
  ASSERT_STREQ(fill, "7") << "run this case with MALLOC_PERTURB_=7";
  // More objects than malloc's thread cache holds, because it does not fill those.
  std::vector<std::uint8_t*> objects(100);
  for (std::uint8_t*& object : objects) object = static_cast<std::uint8_t*>(operator new(900));
  EXPECT_EQ(objects.back()[500], 0xff ^ 7);
  for (std::uint8_t* const object : objects) operator delete(object);
}

}  // namespace
}  // namespace quorate::sim::cli_allocator_test
