// Which faults and commands the fault model withholds. Every run has to pass, with all checks on.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "sim/faults/injector.h"
#include "sim/report/text.h"
#include "sim/scenario/scenario.h"
#include "sim/scenario/script_text.h"
#include "sim/scenario/text.h"
#include "sim/world/run.h"

namespace quorate::sim::world_fault_model_test {
namespace {

using Entries = std::vector<std::string>;

struct Cluster {
  int nodes = 3;
  int spares = 0;
  std::string options = "";  // each followed by a comma
  std::string keys = "";     // likewise
};

// `more`: further keys, each after a comma.
std::string At(int ms, const char* action, int node, const std::string& more = "") {
  return Cat(R"({"at":")", ms, R"(ms","do":")", action, R"(","node":)", node, more, "}");
}
std::string Damage(int ms, int node, const char* store, int salt = 1, int scrub_ms = 3'000) {
  return At(ms, "damage", node,
            Cat(R"(,"store":")", store, R"(","salt":)", salt, R"(,"for":")", scrub_ms, "ms\""));
}
std::string Restore(int ms, int node) { return At(ms, "old_image", node, R"(,"for":"20ms")"); }
std::string Change(int ms, const char* list, int node) {
  return At(ms, "change_members", 1, Cat(",\"", list, "\":[", node, "]"));
}

// One character for each entry: 'W' if it was withheld, else '.'. Node 1 leads from the first second on.
std::string Withheld(Entries entries, const Cluster& cluster = {}, std::uint64_t seed = 1) {
  const std::size_t count = entries.size();
  entries.emplace_back(R"({"at":"700ms","do":"transfer","to":1})");
  const Scenario scenario =
      ParseScenario(
          Cat(R"({"format":1,"about":"Test.","time":{"horizon":"5s"},"cluster":{"nodes":)",
              cluster.nodes, R"(,"spares":)", cluster.spares, ",", cluster.keys, R"("options":{)",
              cluster.options,
              R"("heartbeat":"50ms","election_timeout":["150ms","300ms"]}},
          "workload":{"clients":3,"rate":"60/s","keys":200,"skew":0,"timeout":"500ms",
                      "ops":{"put":1}},"schedule":[)",
              JoinTexts(entries, ","), "]}"),
          "test.json")
          .value();
  RunSettings settings;
  settings.resolve = true;
  const RunResult result = RunOnce(scenario, Draw(scenario, seed), seed, settings);
  EXPECT_EQ(result.verdict, Verdict::kPass) << result.violation.value_or(Violation()).what;
  EXPECT_EQ(result.beyond_model, "");
  const Scenario resolved =
      ParseScenario(WriteResolved("test", "Test.", result.resolved.value()), "test.json").value();
  EXPECT_EQ(RunOnce(resolved, Draw(resolved, 1), 1, {}).digest, result.digest);
  std::string withheld;
  for (std::size_t i = 0; i < count; ++i)
    withheld += result.outcomes.at(i) == kWithheld ? 'W' : '.';
  return withheld;
}

TEST(FaultModel, OnlyAMinorityLosesItsDisks) {
  for (const int nodes : {1, 2, 3, 4, 5}) {
    for (const char* loss : {"all", "log"}) {
      Entries entries;
      for (int node = 1; node <= nodes; ++node)
        entries.push_back(At(1'000 + 100 * node, "crash", node, Cat(R"(,"lose":")", loss, "\"")));
      const auto minority = static_cast<std::size_t>((nodes - 1) / 2);
      EXPECT_EQ(Withheld(entries, {nodes}),
                std::string(minority, '.') + std::string(entries.size() - minority, 'W'));
    }
  }
}

TEST(FaultModel, AllKindsOfLossShareOneMinority) {
  const auto losses = [](int ms, int node) {
    return Entries{At(ms, "wipe", node), At(ms, "crash", node, R"(,"lose":"map")"),
                   At(ms, "corrupt", node, R"(,"store":"map")"), Damage(ms, node, "map"),
                   Restore(ms, node)};
  };
  for (const std::string& first : losses(2'000, 2)) {
    for (const std::string& second : {At(2'001, "wipe", 3), Restore(2'001, 3)})
      EXPECT_EQ(Withheld({At(1'000, "image", 2), At(1'000, "image", 3), first, second}), "...W")
          << first << second;
  }
}

TEST(FaultModel, ARepairedNodeIsSoundAgainButARestoredOneIsNot) {
  EXPECT_EQ(Withheld({Damage(1'500, 2, "map", 1, 10), At(4'000, "wipe", 3)}), "..");
  EXPECT_EQ(Withheld({At(1'000, "image", 2), Restore(1'500, 2), At(4'000, "wipe", 3)}), "..W");
}

TEST(FaultModel, EachEntryAndEachKeyHasAMinorityOfItsOwn) {
  for (const char* store : {"log", "map"}) {
    // No client reaches a node, so all disks are alike.
    const Entries quiet = {
        R"({"at":"2s","do":"cut","links":["c0>n1","c0>n2","c0>n3","c1>n1","c1>n2",
        "c1>n3","c2>n1","c2>n2","c2>n3"],"for":"2s"})"};
    int everywhere = 0;
    for (int salt = 1; salt <= 4; ++salt) {
      EXPECT_EQ(Withheld({quiet[0], Damage(3'000, 1, store, salt), Damage(3'000, 2, store, salt)}),
                "..W")
          << store << salt;
      const std::string scattered =
          Withheld({quiet[0], Damage(3'000, 1, store, salt), Damage(3'000, 2, store, salt + 10),
                    Damage(3'000, 3, store, salt + 20)});
      everywhere += scattered == "...." ? 1 : 0;
    }
    EXPECT_GT(everywhere, 0) << store;
  }
}

TEST(FaultModel, AnOriginEntryIsDamagedOnlyIfASoundNodeHoldsIt) {
  const Cluster short_logs{.options = R"("snapshot_every":1000,)"};
  std::string connected;
  std::string isolated;
  for (int salt = 1; salt <= 8; ++salt) {
    const std::string eventual = R"({"at":"800ms","do":"switch_mode","to":"eventual"})";
    Entries entries = {eventual, At(1'000, "isolate", 2, R"(,"for":"4s")")};
    for (int i = 0; i < 30; ++i)
      entries.push_back(At(1'100 + 10 * i, "put", 2, R"(,"key":"k","value":"v")"));
    entries.push_back(Damage(1'500, 2, "log", salt));
    isolated += Withheld(entries, short_logs).back();
    entries.erase(entries.begin() + 1);
    connected += Withheld(entries, short_logs).back();
  }
  EXPECT_GT(std::ranges::count(isolated, 'W'), std::ranges::count(connected, 'W'));
}

TEST(FaultModel, ARollbackThatWaitsNeedsNoPeerToHaveHeardTheNode) {
  const std::string image = At(1'000, "image", 3);
  EXPECT_EQ(Withheld({image, Restore(3'000, 3)}), "..");
  EXPECT_EQ(Withheld({image, At(900, "isolate", 2, R"(,"for":"3s")"), Restore(3'000, 3)}), "...");
  EXPECT_EQ(Withheld({image, At(900, "crash", 2, R"(,"for":"3s")"), Restore(3'000, 3)}), "...");
  EXPECT_EQ(Withheld({image, Restore(3'000, 3)}, {.options = R"("max_past_boots":2,)"}), "..");
}

// Half of the boots are of the old release, so some seeds reach version 8.
TEST(FaultModel, AtVersion7ARollbackNeedsEveryVoterToHaveHeardTheNodeSinceTheCopy) {
  const Cluster old{.keys = R"("old_release_until":"5s","old_version":7,)"};
  const std::string image = At(1'000, "image", 3);
  std::string isolated;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    EXPECT_EQ(Withheld({image, Restore(3'000, 3)}, old, seed), "..");
    isolated +=
        Withheld({image, At(900, "isolate", 2, R"(,"for":"3s")"), Restore(3'000, 3)}, old, seed)
            .back();
  }
  EXPECT_TRUE(isolated.contains('W'));
}

// The peer has stored what it had heard, although that was less than a second ago.
TEST(FaultModel, AnAllowedRollbackSurvivesTheCrashOfEveryPeer) {
  const std::string power_failure = R"(,"keep":{"log":0,"map":0},"for":"10ms")";
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    EXPECT_EQ(Withheld({At(2'500, "image", 3), Restore(3'000, 3),
                        At(3'001, "crash", 1, power_failure), At(3'001, "crash", 2, power_failure)},
                       {}, seed),
              "....");
  }
}

TEST(FaultModel, ARollbackCountsEverySetOfVotersSinceTheCopy) {
  const Entries shrink_and_grow = {Change(1'500, "learners", 2), Change(2'000, "voters", 2)};
  for (const int copied_ms : {1'000, 2'500}) {
    EXPECT_EQ(Withheld({shrink_and_grow[0], shrink_and_grow[1], At(copied_ms, "image", 3),
                        Restore(3'500, 3)}),
              copied_ms == 1'000 ? "...W" : "....");
  }
}

TEST(FaultModel, NoChangeOfMembersTakesTheSoundMajority) {
  const std::string wipe = At(1'200, "wipe", 3);
  for (const char* list : {"learners", "removed"}) {
    EXPECT_EQ(Withheld({wipe, Change(2'000, list, 2)}), ".W");
    EXPECT_EQ(Withheld({wipe, Change(2'000, list, 3)}), "..");
  }
  EXPECT_EQ(Withheld({wipe, At(2'000, "remove_member", 1, R"(,"remove":2)")}), ".W");
  EXPECT_EQ(Withheld({wipe, At(2'000, "replace_member", 1, R"(,"remove":2,"add":4)")}, {4, 1}),
            "..");
  EXPECT_EQ(Withheld({wipe, At(2'000, "replace_member", 1, R"(,"remove":2,"add":4,"lost":true)")},
                     {4, 1}),
            ".W");
}

TEST(FaultModel, AChangeCountsFromTheMomentThatItIsSent) {
  EXPECT_EQ(Withheld({At(2'000, "remove_member", 1, R"(,"remove":2)"), At(2'000, "wipe", 3)}),
            ".W");
}

}  // namespace
}  // namespace quorate::sim::world_fault_model_test
