// The search on large and hard histories: its pruning loses no order, and it keeps its limits.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "engine/base/prf.h"
#include "sim/history/formats.h"
#include "sim/scenario/text.h"

namespace quorate::sim::lin_scale_test {
namespace {

struct KvOp {
  std::string verb;  // "get", "put" or "append"
  std::string value;
  std::uint64_t call = 0;
  std::uint64_t ret = kForever;  // if the outcome is unknown
};

// Porcupine's key-value text. Each operation has a process of its own.
std::string TextOf(const std::vector<KvOp>& ops) {
  std::vector<std::pair<std::uint64_t, std::string>> lines;
  for (std::size_t i = 0; i < ops.size(); ++i) {
    const KvOp& op = ops[i];
    const auto line = [&](const char* type, bool has_value) {
      return Cat("{:process ", i, ", :type :", type, ", :f :", op.verb, ", :key \"k\", :value ",
                 has_value ? Cat("\"", op.value, "\"") : "nil", "}\n");
    };
    lines.emplace_back(op.call, line("invoke", op.verb != "get"));
    if (op.ret != kForever) lines.emplace_back(op.ret, line("ok", true));
  }
  std::sort(lines.begin(), lines.end());
  std::string text;
  for (const auto& [at, line] : lines) text += line;
  return text;
}

std::string After(const KvOp& op, const std::string& state) {
  return op.verb == "put" ? op.value : op.verb == "append" ? state + op.value : state;
}

// Operation i takes effect at moment i, and overlaps about `overlap` others.
std::vector<KvOp> AtomicOps(std::uint64_t seed, std::uint64_t count, std::uint64_t overlap,
                            bool is_ambiguous) {
  std::vector<KvOp> ops;
  std::string state;
  for (std::uint64_t i = 0; i < count; ++i) {
    const auto draw = [&](std::uint64_t site, std::uint64_t n) {
      return Mix(seed, 8 * i + site) % n;
    };
    const std::uint64_t kind = draw(0, 10);
    KvOp op{kind < 4 ? "get" : kind < 9 ? "append" : "put", Cat("<", i, ">")};
    if (is_ambiguous) op.value = std::vector<std::string>{"a", "b", "ab", "aa", ""}[draw(1, 5)];
    if (op.verb == "get") op.value = state;
    op.call = (overlap + i - draw(2, overlap)) * 2 * count + i;
    op.ret = (overlap + i + draw(3, overlap)) * 2 * count + count + i;
    if (is_ambiguous && op.verb != "get" && draw(4, 4) == 0) op.ret = kForever;
    state = After(op, state);
    ops.push_back(std::move(op));
  }
  return ops;
}

bool SomeOrderFits(const std::vector<KvOp>& left, const std::string& state) {
  std::uint64_t first_return = kForever;
  for (const KvOp& op : left) first_return = std::min(first_return, op.ret);
  for (std::size_t i = 0; i < left.size() && first_return != kForever; ++i) {
    if (left[i].call > first_return || (left[i].verb == "get" && left[i].value != state)) continue;
    std::vector<KvOp> rest = left;
    rest.erase(rest.begin() + static_cast<std::ptrdiff_t>(i));
    if (SomeOrderFits(rest, After(left[i], state))) return true;
  }
  return first_return == kForever;
}

TEST(Appends, TheSearchAgreesWithTryingEveryOrder) {
  int violations = 0;
  for (std::uint64_t seed = 1; seed <= 1'500; ++seed) {
    std::vector<KvOp> ops = AtomicOps(seed, 8, 3, /*is_ambiguous=*/true);
    const std::vector<KvOp> others = AtomicOps(seed + 5'000, 8, 3, /*is_ambiguous=*/true);
    ops[seed % 8].value = others[seed % 7].value;
    const bool fits = SomeOrderFits(ops, "");
    violations += fits ? 0 : 1;
    const absl::StatusOr<CheckReport> report = CheckText(TextOf(ops));
    ASSERT_TRUE(report.ok()) << report.status();
    ASSERT_EQ(report->verdict, fits ? SearchVerdict::kLinearizable : SearchVerdict::kViolation)
        << TextOf(ops);
  }
  EXPECT_GT(violations, 200);
  EXPECT_LT(violations, 1'300);
}

TEST(Appends, ManyConcurrentOnesNeedFewStepsAndAStaleReadIsShown) {
  std::vector<KvOp> ops = AtomicOps(1, 1'000, 6, /*is_ambiguous=*/false);
  EXPECT_EQ(CheckText(TextOf(ops), 200'000)->verdict, SearchVerdict::kLinearizable);
  const auto is_read = [](const KvOp& op) { return op.verb == "get" && !op.value.empty(); };
  KvOp& late = *std::find_if(ops.begin() + 500, ops.end(), is_read);
  late.value = std::find_if(ops.begin(), ops.end(), is_read)->value;
  const CheckReport report = *CheckText(TextOf(ops), 1'000'000);
  ASSERT_EQ(report.verdict, SearchVerdict::kViolation);
  const auto count = [&](WitnessOp::Role role) {
    return std::count_if(report.witness.begin(), report.witness.end(),
                         [role](const WitnessOp& op) { return op.role == role; });
  };
  EXPECT_EQ(count(WitnessOp::Role::kStuck), 1);
  EXPECT_LT(count(WitnessOp::Role::kPart), 20);
}

// Concurrent writes, then a read of a value that none of them wrote. Refuting it visits every subset of the writes.
Problem ImpossibleRead(const std::string& name, std::uint32_t writes) {
  Problem problem;
  problem.name = name;
  problem.cells = 1;
  for (std::uint32_t i = 0; i <= writes; ++i) {
    SearchOp& op = problem.ops.emplace_back();
    const ValueId value = problem.values.Intern(Cat(i));
    op.call = i < writes ? i : 200;
    op.ret = op.call + 100;
    if (i < writes) op.writes.emplace_back().value = value;
    if (i == writes) op.sights.emplace_back().value = value;
  }
  return problem;
}

TEST(Limits, AHardKeyDoesNotDelayAnEasyViolation) {
  const LinearizabilityResult result =
      CheckLinearizable({ImpossibleRead("hard", 40), ImpossibleRead("easy", 2)}, {});
  EXPECT_EQ(result.verdict, SearchVerdict::kViolation);
  EXPECT_TRUE(result.counterexample.starts_with("easy")) << result.counterexample;
  EXPECT_LT(result.steps, 10'000u);
}

TEST(Limits, AnUnknownVerdictNamesTheKeyAndTheLimit) {
  const LinearizabilityResult memory =
      CheckLinearizable({ImpossibleRead("hard", 40)}, {kDefaultBudget, 64 << 10});
  EXPECT_EQ(memory.verdict, SearchVerdict::kUnknown);
  EXPECT_TRUE(memory.out_of_memory);
  EXPECT_EQ(memory.undecided, "hard");
  const LinearizabilityResult steps = CheckLinearizable({ImpossibleRead("hard", 40)}, 1'000);
  EXPECT_EQ(steps.verdict, SearchVerdict::kUnknown);
  EXPECT_FALSE(steps.out_of_memory);
}

}  // namespace
}  // namespace quorate::sim::lin_scale_test
