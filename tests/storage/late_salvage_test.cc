// A salvage of a state whose delete markers and late list are damaged.
#include <gtest/gtest.h>

#include "engine/late/table.h"
#include "storage/recovery/salvage_state.h"
#include "storage/recovery/take_back.h"

namespace quorate::late_salvage_test {
namespace {

TEST(LateSalvage, KeepsTheReadableRecordsAndRaisesTheFloor) {
  constexpr MapSpace kSpace{GroupId(1), Generation(0)};
  constexpr Version kDeleted{2, 7, 0};
  OverlaidStore store = OverlaidStore::Open(nullptr, {1, NodeId(1), Incarnation(1)}).value();
  KvMeta meta;
  LateTable table(store.map, kSpace, meta.late, kDefaultKvLimits);
  table.AddMarker("k", {.version = kDeleted, .flags = kRowTombstone, .value = {}});
  for (const char* const key : {"kept", "lost"})
    table.List({key, {{1, 5, 3}}, {}, "v", LateReason::kBelowFloor});
  std::vector<MapChange> changes = {{Table::kMeta, std::string(kMetaKey), EncodeMeta(meta)}};
  table.Flush(changes);
  ASSERT_TRUE(store.map.Write(kSpace, changes).ok());
  EXPECT_TRUE(MeasureWholeState(store.map, kSpace).ok());
  changes.back().value.reset();
  ASSERT_TRUE(store.map.Write(kSpace, changes).ok());
  EXPECT_FALSE(MeasureWholeState(store.map, kSpace).ok());

  SalvagedState salvaged = RepairCopy({&store, kSpace, meta, true}, {}).value();
  EXPECT_EQ(salvaged.losses, std::vector<std::string>{"1 listed late writes"});
  EXPECT_EQ(salvaged.meta.late.floor, RowRank{kDeleted});
  EXPECT_EQ(salvaged.meta.late.list.count, 1U);
  changes = {{Table::kMeta, std::string(kMetaKey), EncodeMeta(salvaged.meta)}};
  ASSERT_TRUE(salvaged.store.map.Write(kSpace, changes).ok());
  EXPECT_TRUE(MeasureWholeState(salvaged.store.map, kSpace).ok());
}

}  // namespace
}  // namespace quorate::late_salvage_test
