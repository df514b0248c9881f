// The pure parts of exploration: variations, sightings, the choice of runs and the search for a rise in probability.
#include <gtest/gtest.h>

#include <map>
#include <numeric>
#include <sstream>

#include "sim/explore/explorer.h"
#include "sim/explore/probability_curve.h"
#include "sim/world/run.h"

namespace quorate::sim::explore_test {
namespace {

Scenario Crashing() {
  return ParseScenario(R"({"format": 1, "about": "Test.", "time": {"horizon": "6s"},
      "network": {"loss": {"swarm": [0.001, 0.1]}}, "process": {"crash": {"mtbf": "30s"}}})",
                       "test.json")
      .value();
}

RunResult RunVaried(const Variation& variation, const RunSettings& settings = {}) {
  Scenario scenario = Crashing();
  scenario.variation = variation;
  return RunOnce(scenario, Draw(scenario, 7), 7, settings);
}

std::string TraceOf(const Variation& variation) {
  std::ostringstream trace;
  RunSettings settings;
  settings.trace = true;
  settings.trace_to = &trace;
  RunVaried(variation, settings);
  return trace.str();
}

TEST(Variation, ItsTextIsReadBack) {
  const std::string text = "redraw:5,branch:0:1,fault:20:2,thin:300:18446744073709551615,end:400";
  EXPECT_EQ(Render(ParseVariation(text).value()), text);
  for (const char* wrong : {",", "redraw", "redraw:-1", "redraw:1:2", "fault:1", "fault:-5:1",
                            "fault:2:1,fault:2:1", "other:1:1", "end:0", "branch:1s:1"})
    EXPECT_FALSE(ParseVariation(wrong).ok()) << wrong;
}

TEST(Variation, ABranchReplacesThoseAfterIt) {
  const Variation variation = ParseVariation("redraw:5,branch:10:1,fault:20:2").value();
  EXPECT_EQ(Render(variation.With({BranchKind::kPlain, 20, 3})),
            "redraw:5,branch:10:1,branch:20:3");
}

TEST(Variation, ARunIsUnchangedUpToItsBranch) {
  const std::string plain = TraceOf({});
  const std::string branched = TraceOf(ParseVariation("fault:3000000000:1").value());
  const std::size_t prefix = plain.rfind('\n', plain.find(" 3.0"));
  ASSERT_GT(prefix, 10'000U);
  ASSERT_NE(prefix, std::string::npos);
  EXPECT_TRUE(branched.starts_with(plain.substr(0, prefix)));
  EXPECT_TRUE(branched != plain);
}

TEST(Variation, AFaultBranchInjectsARareFault) {
  for (std::uint64_t salt = 0; salt < 5; ++salt) {
    const RunResult result = RunVaried(Variation().With({BranchKind::kFault, 2'000'000'000, salt}));
    EXPECT_GT(result.injected.at("process.crash"), 0U) << salt;
  }
}

TEST(Variation, AnEarlyEndShortensTheChaosPhase) {
  const RunResult result = RunVaried(ParseVariation("end:2500000000").value());
  EXPECT_EQ(result.verdict, Verdict::kPass);
  EXPECT_LT(result.virtual_ns, RunVaried({}).virtual_ns - 2'000'000'000);
}

TEST(Variation, AResolvedRunRepeatsIt) {
  RunSettings settings;
  settings.resolve = true;
  const RunResult result = RunVaried(
      ParseVariation("redraw:1,branch:1000000000:2,fault:2000000000:3,end:2500000000").value(),
      settings);
  EXPECT_EQ(RunOnce(Crashing(), result.resolved.value_or(RunConfig()), 0, {}).digest,
            result.digest);
}

TEST(Sightings, RecordingThemDoesNotChangeTheRun) {
  RunSettings settings;
  settings.record_sightings = true;
  const RunResult result = RunVaried({}, settings);
  EXPECT_FALSE(result.sightings.empty());
  EXPECT_EQ(result.digest, RunVaried({}).digest);
}

TEST(Sightings, APairNeedsBothMarksWithinTheWindow) {
  SightingRecorder recorder(10);
  const std::string same_name = "a";
  for (const auto& [at_ns, name] : std::map<std::int64_t, const char*>{
           {1, "a"}, {50, "b"}, {55, same_name.c_str()}, {100, "b"}, {105, "a"}}) {
    recorder.new_marks().push_back(name);
    recorder.EndEvent(at_ns, true);
  }
  std::vector<std::pair<FeatureClass, std::int64_t>> seen;
  for (const Sighting& one : recorder.sightings()) seen.emplace_back(one.feature_class, one.at_ns);
  EXPECT_EQ(seen, (decltype(seen){{FeatureClass::kMark, 1},
                                  {FeatureClass::kMark, 50},
                                  {FeatureClass::kMarkPair, 55}}));
}

TEST(Explorer, DerivesRunsFromARareFeatureButNotFromAFailure) {
  const std::vector<Scenario> scenarios = {Crashing()};
  Explorer explorer(scenarios, {});
  constexpr std::int64_t kRareAt = 4'000'000'000;
  std::map<std::uint64_t, int> derived;  // by seed
  int at_the_moment = 0;
  for (std::uint64_t seed = 0; seed < 1'000; ++seed) {
    const RunPlan plan = explorer.Next(seed);
    std::vector<Sighting> sightings = {{FeatureClass::kMark, 100, 5}};
    if (seed < 2) sightings.push_back({FeatureClass::kMark, seed, kRareAt});
    explorer.Learn(plan, 1'000, sightings, seed != 1);
    if (!plan.variation.empty()) ++derived[plan.seed];
    if (!plan.variation.branches.empty() && plan.variation.branches[0].at_ns == kRareAt)
      ++at_the_moment;
  }
  EXPECT_GT(derived[0], 50);
  EXPECT_GT(at_the_moment, 20);
  EXPECT_EQ(derived[1], 0);
  EXPECT_EQ(explorer.Corpus(1), std::vector<RunPlan>{RunPlan()});
}

TEST(Explorer, PrefersTheScenarioThatCostsLess) {
  const std::vector<Scenario> scenarios = {Crashing(), Crashing()};
  Explorer explorer(scenarios, {});
  std::map<std::uint64_t, int> fresh;  // by file
  for (std::uint64_t seed = 0; seed < 1'000; ++seed) {
    const RunPlan plan = explorer.Next(seed);
    explorer.Learn(plan, plan.file == 0 ? 100'000 : 1'000, {{FeatureClass::kMark, 1, 5}}, true);
    if (plan.variation.empty()) ++fresh[plan.file];
  }
  EXPECT_GT(fresh[0], 10);
  EXPECT_GT(fresh[1], 4 * fresh[0]);
}

TEST(ProbabilityCurve, FindsTheMomentOfARiseWithFewPoints) {
  std::vector<std::int64_t> moments(10'000);
  std::iota(moments.begin(), moments.end(), 0);
  for (const auto& [faults, max_points] :
       {std::pair{std::set<std::int64_t>{}, 18U}, {{20, 7'000, 7'123, 7'400}, 9U}}) {
    ProbabilityCurve curve(moments, faults, 20);
    while (const std::optional<std::int64_t> moment = curve.NextMoment())
      curve.Add(*moment, *moment < 7'123 ? 1 : 18);
    const std::map<std::int64_t, std::uint64_t> points = curve.Points();
    EXPECT_TRUE(points.contains(7'122) && points.contains(7'123));
    EXPECT_LE(points.size(), max_points);
  }
}

TEST(ProbabilityCurve, ARunOfOneMomentNeedsNoBranch) {
  EXPECT_EQ(ProbabilityCurve({0}, {0}, 20).NextMoment(), std::nullopt);
}

}  // namespace
}  // namespace quorate::sim::explore_test
