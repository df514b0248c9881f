// The parts of byte budgets: log sizes, fair shares, the snapshot window, and what a full disk still takes.
#include <gtest/gtest.h>

#include <string>

#include "engine/catalogue.h"
#include "engine/full_disk.h"
#include "engine/kv/envelope.h"
#include "engine/kv/txn.h"
#include "engine/raft/chunk_window.h"
#include "engine/replica/log_budget.h"
#include "tests/engine/txn_testing.h"

namespace quorate::budget_test {
namespace {

TEST(LogSizes, CountFromTheEnd) {
  LogSizes sizes;
  for (const std::uint64_t bytes : {1000u, 2000u, 4000u, 8000u})
    sizes.Append(bytes - LogSizes::kOverhead);
  EXPECT_EQ(sizes.OfNewest(2), 12'000u);
  EXPECT_EQ(sizes.OfNewest(99), 15'000u);
  EXPECT_EQ(sizes.NewestWithin(12'000, 4), 2u);
  EXPECT_EQ(sizes.NewestWithin(11'999, 4), 1u);
  EXPECT_EQ(sizes.NewestWithin(0, 4), 0u);
  EXPECT_EQ(sizes.NewestWithin(15'000, 99), 99u);
  sizes.DropNewest(1);
  sizes.KeepNewest(2);
  EXPECT_EQ(sizes.total(), 6000u);
}

TEST(FairShare, CapsOnlyTheLargest) {
  EXPECT_EQ(FairShare({10, 500, 20, 900}, 230), 100u);
  EXPECT_EQ(FairShare({10, 20}, 30), kNoByteLimit);
  EXPECT_EQ(FairShare({10, 20}, 0), 0u);
}

TEST(ChunkWindow, GrowsWithAcknowledgementsAndStartsOverAfterALoss) {
  constexpr WindowLimit kLimit{.chunks = 64, .bytes = 500};
  ChunkWindow window;
  const auto fill = [&] {
    while (window.HasRoom(kLimit)) window.OnSent(100, false);
    return window.next() - window.acknowledged();
  };
  EXPECT_EQ(fill(), 1u);
  EXPECT_TRUE(window.OnWanted(1));
  EXPECT_EQ(fill(), 3u);
  EXPECT_TRUE(window.OnWanted(4));
  EXPECT_EQ(fill(), 5u);
  window.RestartAt(window.acknowledged());
  EXPECT_EQ(fill(), 1u);
  EXPECT_TRUE(window.OnWanted(8)) << "the receiver had buffered the others";
  EXPECT_EQ(window.next(), 8u);
  EXPECT_FALSE(window.OnWanted(0)) << "it has restarted";
  EXPECT_EQ(window.next(), 0u);
}

TEST(FullDisk, TakesOnlyCommandsThatStoreNothing) {
  EXPECT_TRUE(CommandOnlyDeletes(DeleteTxn("k")));
  EXPECT_TRUE(CommandOnlyDeletes(
      EncodeTxns({TxnOf({GetOp{"k"}, DeleteOp{"k"}}), TxnOf({DeleteRangeOp{"a", "b"}})})));
  EXPECT_FALSE(CommandOnlyDeletes(PutTxn("k", "")));
  EXPECT_FALSE(CommandOnlyDeletes(EncodeTxns({TxnOf({DeleteOp{"k"}}), TxnOf({PutOp{"k", "v"}})})));
  EXPECT_FALSE(CommandOnlyDeletes(OpsTxn({DeleteOp{"k"}, IncrementOp{"n", 1}})));
  EXPECT_FALSE(CommandOnlyDeletes("no command"));
}

TEST(FullDisk, TakesADropButNoNewNamespace) {
  const auto allows = [](const CatalogueCommand& command) {
    const Nonce nonce{NodeId(1), Incarnation(1), BootNumber(1), SessionSeq(1)};
    const Payload payload(EncodeNonce(nonce, EncodeCatalogueCommand(command)));
    return IsAllowedOnFullDisk(kSystemGroup, {Term(1), EntryKind::kCommand, payload});
  };
  EXPECT_TRUE(allows(DropNamespace{GroupId(1)}));
  EXPECT_FALSE(allows(CreateNamespace{"orders", Mode::kStrong}));
}

}  // namespace
}  // namespace quorate::budget_test
