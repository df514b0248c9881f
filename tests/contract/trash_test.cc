#include "storage/trash.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <limits>
#include <string>
#include <thread>

#include "tests/contract/stores.h"

namespace quorate::trash_test {
namespace {

namespace fs = std::filesystem;

constexpr std::uint64_t kLargeFileBytes = 3 * Trash::kStepBytes + 1;

class TrashTest : public testing::Test {
 protected:
  std::string PathOf(const std::string& name) const { return directory_ / name; }
  std::string Create(const std::string& name, std::uint64_t bytes = kLargeFileBytes) const {
    std::ofstream(PathOf(name)).put('x');
    fs::resize_file(PathOf(name), bytes);
    return PathOf(name);
  }

 private:
  TemporaryFolder directory_;
};

TEST_F(TrashTest, FreesTheNameAtOnceAndLeavesItsNextFileAlone) {
  {
    Trash trash({.min_free_bytes = 0});
    for (int i = 0; i < 20; ++i) {
      ASSERT_TRUE(trash.Add(Create("file")));
      ASSERT_FALSE(fs::exists(PathOf("file")));
    }
    Create("file");
  }
  EXPECT_EQ(fs::file_size(PathOf("file")), kLargeFileBytes);
  fs::remove(PathOf("file"));
  EXPECT_TRUE(fs::is_empty(PathOf("")));
}

TEST_F(TrashTest, DeletedFilesNoLongerCountTowardsTheLimit) {
  Trash trash({.max_bytes = 2 * kLargeFileBytes, .min_free_bytes = 0});
  for (int i = 0; i < 4; ++i) {
    ASSERT_TRUE(trash.Add(Create("file")));
    while (!fs::is_empty(PathOf(""))) std::this_thread::yield();
  }
}

TEST_F(TrashTest, RefusesAFileBeyondItsLimits) {
  const std::string file = Create("file");
  EXPECT_FALSE(Trash({.max_bytes = kLargeFileBytes - 1, .min_free_bytes = 0}).Add(file));
  EXPECT_FALSE(Trash({.min_free_bytes = std::numeric_limits<std::uint64_t>::max()}).Add(file));
  EXPECT_EQ(fs::file_size(file), kLargeFileBytes);
}

TEST_F(TrashTest, RefusesLinksAndSmallOrMissingFiles) {
  fs::create_hard_link(Create("one"), PathOf("hard"));
  fs::create_symlink(Create("two"), PathOf("symbolic"));
  Create("small", 1000);
  for (const char* name : {"hard", "symbolic", "small", "missing"})
    EXPECT_FALSE(Trash({.min_free_bytes = 0}).Add(PathOf(name))) << name;
  EXPECT_EQ(fs::file_size(PathOf("one")), kLargeFileBytes);
  EXPECT_EQ(fs::file_size(PathOf("two")), kLargeFileBytes);
}

}  // namespace
}  // namespace quorate::trash_test
