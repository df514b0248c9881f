// Many namespaces that are switched at once, there and back. (`tools/dev bench era_bench` does it with a thousand.)
#include <gtest/gtest.h>

#include "tests/cluster/many_namespaces.h"

namespace quorate::mode_switch_many_test {
namespace {

TEST(ManySwitches, AllEnd) {
  constexpr int kCount = 999;
  ManyNamespaces many(kCount);
  EXPECT_TRUE(many.SwitchAll(Mode::kStrong));
  EXPECT_EQ(many.CountWhole(), std::size_t{kCount});
  EXPECT_TRUE(many.SwitchAll(Mode::kEventual));
  EXPECT_EQ(many.CountWhole(), std::size_t{kCount});
}

}  // namespace
}  // namespace quorate::mode_switch_many_test
