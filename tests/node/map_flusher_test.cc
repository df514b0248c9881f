#include "node/map_flusher.h"

#include <gtest/gtest.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "storage/mem_kv.h"
#include "storage/state/buffered_kv.h"
#include "tests/storage/log_model.h"

namespace quorate::map_flusher_test {
namespace {

constexpr std::size_t kBuffer = 100'000;

class MapFlusherTest : public testing::Test {
 protected:
  ~MapFlusherTest() override { close(wake_); }
  void Write(const std::string& key) {
    const std::vector<MapChange> changes = {{Table::kRow, key, std::string(kBuffer * 3 / 5, 'x')}};
    ASSERT_TRUE(map_.Write(MapSpace{GroupId{1}, Generation{1}}, changes).ok());
  }
  void AwaitFlush() {
    std::uint64_t ended = 0;
    ASSERT_EQ(read(wake_, &ended, sizeof(ended)), static_cast<ssize_t>(sizeof(ended)));
  }

  MemKv disk_;
  BufferedKv kv_{disk_, kBuffer};
  MapStore map_ = MapStore::Open(kv_, TestIdentity()).value();
  const int wake_ = eventfd(0, 0);
};

TEST_F(MapFlusherTest, BeginsOnceTheBufferIsFull) {
  MapFlusher flusher(map_, kBuffer, wake_);
  Write("a");
  flusher.StartIfDue();
  EXPECT_TRUE(flusher.Poll().empty());
  EXPECT_GT(map_.unflushed_bytes(), kBuffer / 2);
  Write("b");
  flusher.StartIfDue();
  AwaitFlush();
  EXPECT_EQ(map_.unflushed_bytes(), 0u);
}

TEST_F(MapFlusherTest, IsBehindWithFourBuffers) {
  const MapFlusher flusher(map_, kBuffer, wake_);
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) Write(key);
  EXPECT_FALSE(flusher.IsBehind());
  Write("g");
  EXPECT_TRUE(flusher.IsBehind());
}

}  // namespace
}  // namespace quorate::map_flusher_test
