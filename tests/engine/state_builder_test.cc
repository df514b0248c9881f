// A rebuild from donors that disagree on the lost rows.
#include "engine/repair/state_builder.h"

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <string>
#include <utility>

#include "engine/repair/disputed_rows.h"
#include "engine/rows/meta_rows.h"
#include "engine/rows/row.h"
#include "tests/engine/fake_map.h"

namespace quorate::state_builder_test {
namespace {

constexpr MapSpace kRight{kDefaultNamespace, Generation(1)};
constexpr MapSpace kNew{kDefaultNamespace, Generation(2)};
constexpr std::array<MapSpace, 3> kDonors = {{{kDefaultNamespace, Generation(3)},
                                              {kDefaultNamespace, Generation(4)},
                                              {kDefaultNamespace, Generation(5)}}};

class Donors {
 public:
  Donors() { map_.remember = false; }

  // An empty value leaves the row absent.
  void Put(const MapSpace& space, Table table, const std::string& key, const std::string& value) {
    if (value.empty()) return;
    const std::string row = EncodeRow({.version = {0, 1, 0}, .value = value});
    map_.Raw(space, table)[key] = row;
    if (space != kRight) return;
    (table == Table::kRow ? target_.row_digest : target_.session_digest) +=
        DigestOfMapRow(table, key, row);
    target_.row_count += table == Table::kRow ? 1 : 0;
  }
  // Asks each donor in two turns, as a node does. Returns whether the builder reports the target.
  bool Rebuild() {
    Run(kNew, rebuild::Begin{});
    RebuildStepDone done = Run(kNew, rebuild::SetTarget{Payload(EncodeWholeMeta(target_))});
    for (std::size_t i = 0; !done.is_done && i < 2 * kDonors.size(); ++i) {
      done = Run(kNew, rebuild::Fill{});
      while (!done.bytes.empty()) {
        const Payload page = Run(kDonors[i % kDonors.size()], rebuild::ReadRows{done.bytes}).bytes;
        done = Run(kNew, rebuild::Fill{page});
      }
    }
    return done.is_done;
  }
  bool HasRightRows(Table table) { return map_.Raw(kNew, table) == map_.Raw(kRight, table); }

 private:
  RebuildStepDone Run(const MapSpace& space, rebuild::Operation operation) {
    RebuildStepDone done =
        builder_.Run({{}, space.group, space.generation, std::move(operation)}, nullptr)
            .value_or(RebuildStepDone());
    EXPECT_TRUE(done.ok);
    return done;
  }

  FakeMap map_;
  Options options_;
  StateBuilder builder_{map_, options_};
  KvMeta target_;
};

// For each key: which donor is right, and whether the key is present, absent, or absent at the other donors.
TEST(StateBuilderFill, EachRowComesFromWhicheverDonorHasItsVersion) {
  constexpr std::array kRows = {std::pair(Table::kRow, "a"), std::pair(Table::kRow, "b"),
                                std::pair(Table::kSession, "c"),
                                std::pair(Table::kSessionReply, "c")};
  for (std::size_t all = 0; all < 9UL * 9 * 9 * 9; ++all) {
    Donors donors;
    std::size_t digits = all;
    for (const auto& [table, key] : kRows) {
      const std::size_t right_donor = digits % 3;
      const std::size_t kind = digits / 3 % 3;
      digits /= 9;
      const std::string right = kind == 1 ? "" : "right";
      donors.Put(kRight, table, key, right);
      for (std::size_t i = 0; i < kDonors.size(); ++i) {
        const std::string wrong = kind == 2 ? "" : "wrong" + std::to_string(i);
        donors.Put(kDonors[i], table, key, i == right_donor ? right : wrong);
      }
    }
    ASSERT_TRUE(donors.Rebuild()) << all;
    for (const auto& [table, key] : kRows) ASSERT_TRUE(donors.HasRightRows(table)) << all;
  }
}

TEST(StateBuilderFill, AVersionThatNoDonorHasIsNotReached) {
  Donors donors;
  donors.Put(kRight, Table::kRow, "a", "right");
  for (std::size_t i = 0; i < kDonors.size(); ++i)
    donors.Put(kDonors[i], Table::kRow, "a", "wrong" + std::to_string(i));
  EXPECT_FALSE(donors.Rebuild());
}

// The second donor is empty, and the other two agree on 500 rows.
TEST(StateBuilderFill, TwoVersionsOfUpTo24RowsAreSearched) {
  for (const int disputed : {24, 25}) {
    Donors donors;
    for (int i = 0; i < 500 + disputed; ++i) {
      const std::string key = std::to_string(i);
      donors.Put(kRight, Table::kRow, key, "right");
      donors.Put(kDonors[0], Table::kRow, key, i < disputed && i % 2 == 0 ? "wrong" : "right");
      donors.Put(kDonors[2], Table::kRow, key, i < disputed && i % 2 == 1 ? "wrong" : "right");
    }
    EXPECT_EQ(donors.Rebuild(), disputed == 24);
    EXPECT_EQ(donors.HasRightRows(Table::kRow), disputed == 24);
  }
}

TEST(DisputedRowsBounds, ARowPastEitherBoundIsNotKept) {
  for (const std::size_t bytes : {std::size_t{16}, DisputedRows::kMaxBytes / 4}) {
    const std::size_t kept = bytes == 16 ? DisputedRows::kMaxRows : 4;
    DisputedRows rows;
    std::uint64_t digest = 0;
    for (std::size_t i = 0; i <= kept; ++i) {
      const MapRow row{std::to_string(1000 + i), std::string(bytes - 4, 'v')};
      rows.OnRemoved(Table::kRow, row);
      digest += DigestOfMapRow(Table::kRow, row.key, row.value);
      if (i + 1 >= kept) {
        EXPECT_EQ(rows.FindChanges(digest).size(), i < kept ? kept : 0);
      }
    }
  }
}

}  // namespace
}  // namespace quorate::state_builder_test
