// Failure reports and pages, from small fixed traces.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "sim/programs/client/headline.h"
#include "sim/report/history_page.h"
#include "sim/report/lanes.h"
#include "sim/report/page.h"
#include "sim/scenario/text.h"
#include "sim/shrink/fingerprint.h"

namespace quorate::sim::report_test {
namespace {

Timeline Parsed(const std::string& trace, std::size_t max_bytes = kMaxTimelineBytes) {
  TimelineReader reader(max_bytes);
  LineStream([&reader](std::string_view line) { reader.AddLine(line); }) << trace << std::flush;
  return reader.timeline();
}

std::string Heartbeats(int from, int to) {
  std::string trace;
  for (int event = from; event < to; ++event)
    trace += Cat(event, " 2.000000000 n3 <- n1>n3 batch 1.1.1>1.1.1: * Heartbeat (sent 1.9)\n");
  return trace;
}

// n2 becomes a second leader of term 1 long before a check notices.
const std::string& TwoLeaders() {
  static const std::string kTrace =
      "0 0.000000000 name g1 \"carts\"\n"
      "1 0.100000000 n1   g1 leader term 1 last 1@1 durable 1 commit 1 applied 1\n"
      "2 0.100000000 n2   g1 candidate term 1 last 0@0 durable 0 commit 0 applied 0\n" +
      Heartbeats(3, 768) +
      "768 2.000000000 n2 <- n3>n2 batch 1.1.1>1.1.1: g1 VoteReply t1 vote for=1 granted (sent "
      "1.9)\n"
      "768 2.000000000 n2   g1 leader term 1 last 0@0 durable 0 commit 0 applied 0\n" +
      Heartbeats(769, 1'234) +
      "1234 3.000000000 n2   g1 leader term 1 last 1@1 durable 1 commit 1 applied 0\n";
  return kTrace;
}

TEST(FailureReports, OpenWithThePropertyAndShowAnEarlyCauseWithoutRoutineTraffic) {
  const Timeline timeline = Parsed(TwoLeaders());
  const Conditions conditions{true, {"at 1s: crash n3"}, {}, {"cluster.nodes 3"}};
  const std::string text = RenderFailure(
      ExplainFailure(timeline, {"I-1", "n2 g1: leads with n1", 1'234}, conditions), timeline);
  EXPECT_TRUE(text.starts_with("I-1 failed: two nodes led a group in the same term.\n")) << text;
  std::size_t at = 0;
  for (const char* part :
       {"n2 in namespace carts: leads", "Needed faults:     at 1s: crash n3", "cluster.nodes 3",
        "\n  768 ", "gets VoteReply", "becomes leader", "\n> 1234 ", "commit 0→1"}) {
    at = text.find(part, at);
    ASSERT_NE(at, std::string::npos) << part << " in:\n" << text;
  }
  EXPECT_EQ(text.find("Heartbeat"), std::string::npos) << text;
}

using Events = std::vector<std::uint64_t>;

Events SlicedEvents(const std::string& trace, const Violation& violation, std::size_t max_steps) {
  const Timeline timeline = Parsed(trace);
  Events events;
  for (const std::size_t step : SliceOf(timeline, violation, max_steps).steps)
    events.push_back(timeline.steps[step].event);
  return events;
}

TEST(SliceRanking, AnOrdinaryOverwriteIsNotUnusual) {
  const std::string trace =
      "1 1.000000000 n1   -> Persist #1 {g0 term=2 vote=1}\n"
      "2 1.100000000 n1 Applied g0 upto=1\n"
      "2 1.100000000 mark kv.replaced_by_summary\n"
      "3 1.200000000 n1 Applied g0 upto=2\n";
  EXPECT_EQ(SlicedEvents(trace, {"I-1", "n1 g0: wrong", 3}, 2), (Events{1, 3}));
}

TEST(SliceRanking, AFailedRecoveryConcernsEveryGroup) {
  const std::string trace =
      "1 1.000000000 n1 Applied g0 upto=1\n"
      "2 1.100000000 n1   -> Persist #4 {g1 era=0 origin=1 drop-to 8}\n"
      "3 1.200000000 n1 boots, boot 2\n"
      "3 1.200000000 n1   g0 follower term 1 last 1@1\n";
  EXPECT_EQ(SlicedEvents(trace, {"BOOT-1", "n1 refuses an undamaged store", 3}, 2), (Events{2, 3}));
}

TEST(SliceRanking, APeerWithoutAnIntactCopyOutranksAVote) {
  const std::string trace =
      "1 1.000000000 n3   -> Send to=1 g1 RepairReply era=0 origin=1 entry=1 damaged +0\n"
      "2 1.100000000 n2   -> Persist #1 {g1 term=2 vote=1}\n"
      "3 1.200000000 n1 OriginRead g1 origin=1 failed\n";
  EXPECT_EQ(SlicedEvents(trace, {"REPAIR-2", "n1 stops for damage", 3}, 2), (Events{1, 3}));
}

TEST(SliceRanking, AMessageFromALaggingNodeOutranksTrafficBeforeTheFault) {
  const std::string trace =
      "1 1.000000000 n2   -> Send to=1 g0 VoteRequest t1 vote for=1 last=0/0\n"
      "2 1.100000000 fault pause n1, for 50ms\n"
      "3 1.200000000 n2 <- n1>n2 batch 1.1.1>1.1.1: g0 AppendReply t1 accepted match=1 (sent "
      "1.1)\n";
  EXPECT_EQ(SlicedEvents(trace, {"LIVE-3", "n1 g0: does not converge in time", 9}, 2),
            (Events{2, 3}));
}

TEST(SliceRanking, AStepThatChangesNothingLeadsToTheCauseOfTheLastChange) {
  const std::string trace =
      "1 1.000000000 n2   -> Send to=1 g0 CommitNotice t1 entry=5/1\n"
      "2 1.100000000 n3 Applied g0 upto=4\n"
      "3 1.200000000 n1 <- n2>n1 batch 1.1.1>1.1.1: g0 CommitNotice t1 entry=5/1 (sent "
      "1.000000000)\n"
      "3 1.200000000 n1   g0 follower term 1 last 5@1 commit 5 needs snapshot\n"
      "4 1.300000000 n1   -> Send to=2 g0 SnapshotReply t1 needs\n";
  EXPECT_EQ(SlicedEvents(trace, {"SW-16", "n1 g0: requests a snapshot", 4}, 3), (Events{1, 3, 4}));
}

TEST(FailureReports, ReachTheViolatingStepWithin40Lines) {
  std::string trace;
  Conditions conditions;
  for (int event = 1; event <= 500; ++event) {
    trace += Cat(event, " 1.000000000 n1   g0 leader term ", event, " last 1@1\n");
    conditions.faults.push_back("a fault\nwith two lines");
    conditions.operations.push_back("an operation \x1b[2J");
  }
  const Timeline timeline = Parsed(trace);
  const std::string text =
      RenderFailure(ExplainFailure(timeline, {"I-1", "n1 g0: wrong", 500}, conditions), timeline);
  const std::string before = text.substr(0, text.find("\n> 500 "));
  EXPECT_LT(before.size(), text.size());
  EXPECT_LT(std::count(before.begin(), before.end(), '\n'), 39);
  EXPECT_EQ(text.find('\x1b'), std::string::npos);
}

TEST(FailureReports, ShowTheStepThatReachedANamedIndexAmongManyLikeIt) {
  std::string trace;
  for (int index = 1; index <= 60; ++index)
    trace += Cat(index, " 1.000000000 n1   g0 leader term 1 last 99@1 applied ", index, "\n");
  const Timeline timeline = Parsed(trace);
  const CausalSlice slice = SliceOf(timeline, {"I-50", "n1 g0: expected index 7", 60}, 8);
  EXPECT_EQ(std::ranges::count(slice.steps, std::size_t{6}), 1);
}

TEST(FailureReports, OfAnOperationConcernTheOnlyNamespace) {
  const Timeline timeline = Parsed(
      "1 1.000000000 n1   sys leader term 1 last 1@1\n"
      "2 1.000000000 n1   g0 leader term 1 last 1@1\n");
  EXPECT_EQ(SliceOf(timeline, {"LIN-1", "p1 [2, 3] get -> ok", 9}, 8).group, "g0");
}

TEST(FailureReports, OfAnOperationConcernItsNamespaceAmongSeveral) {
  const Timeline timeline = Parsed(
      "1 1.000000000 c1 begins p1 [2, -] get \"k\" -> info\n"
      "1 1.000000000 c1 asks n1 in group 1, attempt 1\n"
      "2 1.000000000 c1 ends p1 [2, 3] get \"k\" -> ok\n"
      "9 2.000000000 n1   g0 leader term 1 last 1@1\n");
  EXPECT_EQ(SliceOf(timeline, {"LIN-3", "p1 [2, 3] get \"k\" -> ok", 9}, 8).group, "g1");
  EXPECT_EQ(SliceOf(timeline, {"I-50", "entry 3 of the system group", 9}, 8).group, "sys");
}

TEST(FailureReports, ListTheNodesThatTheHealPhaseLeavesOutside) {
  const Timeline timeline = Parsed(
      "1 1.000000000 n4 stays outside: dead\n"
      "1 1.000000000 n5 stays outside: deaf\n"
      "1 1.000000000 cut n1>n5 n2>n5\n"
      "1 1.000000000 the core is healed: n1 n2 n3\n");
  Conditions conditions = ConditionsInTrace(timeline);
  conditions.needless_outsiders = {4};
  EXPECT_EQ(
      ExplainFailure(timeline, {"LIVE-1", "no leader in time", 2}, conditions).conditions.faults,
      (std::vector<std::string>{
          "at 1.000 s: the heal phase leaves n4 outside its core, dead (not needed)",
          "at 1.000 s: the heal phase leaves n5 outside its core, deaf: links are cut from n1 n2 "
          "to n5"}));
}

TEST(FailureReports, ShowEachEntryOfAStepOnceAndWithoutPadding) {
  const std::string entry =
      R"(1 1.000000000 n1      with g0 entry 7: put "k\x80\x80\x80\x80\x80" "v......")"
      "\n";
  const Timeline timeline = Parsed("1 1.000000000 n1   -> Persist #1 {g0 append 7+1 command/1}\n" +
                                   entry + "1 1.000000000 n1   -> Apply g0 7+1\n" + entry +
                                   "1 1.000000000 n1      with g1 entry 3: delete \"other\"\n");
  const std::string text =
      RenderFailure(ExplainFailure(timeline, {"I-1", "n1 g0: wrong", 1}, {}), timeline);
  EXPECT_NE(text.find("applies 7 {entry 7: put \"k…\" \"v…\"}\n"), std::string::npos) << text;
}

TEST(Lanes, FollowWatchStreamsAndLeasesToTheirEnds) {
  const Timeline timeline = Parsed(
      "1 1.000000000 c5 at n2 g0 submits strict watch of \"k\"\n"
      "1 1.000000000 c5 at n2 g1 submits request_progress\n"
      "2 2.000000000 lease 7 of g1 is granted for 500 ms\n"
      "3 3.000000000 c5 at n2 g0 takes ended watch=-1 revision=0 era=0 no_leader\n"
      "4 4.000000000 n1      with g1 entry 9: txn (history_write [age lease=7 elapsed_ms=500])\n"
      "5 4.000000000 n2      with g1 entry 9: txn (history_write [age lease=7 elapsed_ms=500])\n"
      "5 4.000000000 n2      with g0 entry 4: txn (history_write [renew lease=7])\n"
      "6 5.000000000 lease 7 of g1 ends\n"
      "7 6.000000000 c5 is disconnected\n"
      "8 7.000000000 c5 at n3 g0 resumes strict watch of \"k\"\n");
  std::string text;
  for (const Lane& lane : LanesOf(timeline)) {
    text += Cat(lane.title, " ", lane.group, ": ", lane.events.size(), " until ",
                lane.end_ns == kStillOpen ? "the end" : SecondsText(lane.end_ns), "\n");
  }
  EXPECT_EQ(text,
            "c5 at n2 g0: 2 until 3.000 s\n"
            "c5 at n2 g1: 2 until 6.000 s\n"
            "lease 7 g1: 3 until 5.000 s\n"
            "c5 at n3 g0: 1 until the end\n");
}

TEST(FailureReports, OfAStuckClusterShowWhereItWokeAndDidNothing) {
  std::string trace =
      "1 0.100000000 n1   g0 leader term 1 last 1@1\n"
      "2 0.200000000 n1 Wakeup\n"
      "3 0.300000000 n1   g0 leader term 1 last 2@1\n"
      "4 0.400000000 n2 Wakeup\n"
      "5 0.500000000 n2 Wakeup\n"
      "5 0.500000000 mark group.woken_by_silence\n";
  for (int event = 6; event < 100; ++event) trace += Cat(event, " 1.000000000 n1 Wakeup\n");
  const Timeline timeline = Parsed(trace);
  const auto report = [&](const Violation& violation) {
    return RenderFailure(ExplainFailure(timeline, violation, {}), timeline);
  };
  const std::string stuck = report({"LIVE-3", "no convergence in time: namespace 0", 100});
  for (const char* shown : {"\n  3 ", "(group.woken_by_silence)", "\n  6 ", "timer; does nothing"})
    EXPECT_NE(stuck.find(shown), std::string::npos) << shown << " in:\n" << stuck;
  for (const char* hidden : {"\n  2 ", "\n  4 ", "\n  8 "})
    EXPECT_EQ(stuck.find(hidden), std::string::npos) << hidden << " in:\n" << stuck;
  EXPECT_EQ(report({"I-1", "n1 g0: wrong", 100}).find("does nothing"), std::string::npos);
}

TEST(FailureReports, OfAGroupWithoutLeaderShowTheTimersThatStartedNoElection) {
  const Timeline timeline = Parsed(
      "1 0.100000000 n1   g0 follower term 1 last 1@1\n"
      "2 0.200000000 the core is healed: n1\n"
      "3 0.300000000 n1 Wakeup\n"
      "4 0.400000000 n1 Wakeup\n"
      "4 0.400000000 n1   g0 follower term 1 last 1@1\n");
  const std::string text = RenderFailure(
      ExplainFailure(timeline, {"LIVE-1", "no leader in time: namespace 0", 5}, {}), timeline);
  EXPECT_NE(text.find("\n  4 "), std::string::npos) << text;
  EXPECT_EQ(text.find("\n  3 "), std::string::npos) << text;
}

TEST(GroupNames, ReplaceNumbersExceptInUsersText) {
  GroupNames names;
  names.Add("g1", "carts");
  EXPECT_EQ(names.Substitute("namespace 4294967295 and group 1 lack \"group 1\""),
            "the system group and namespace carts lack \"group 1\"");
  names.Add("g2", "carts");
  EXPECT_NE(names.Short("g2"), names.Short("g1"));
}

TEST(Timelines, FaultsLastUntilTheirEndAndNodesAreDownUntilTheyBoot) {
  const Timeline timeline = Parsed(
      R"(1 1.000000000 scheduled n1 {"at": "1s", "do": "lying_sync", "node": 1, "for": "250ms"})"
      "\n2 1.100000000 fault disk.lying_sync n1\n"
      "3 2.000000000 n2 dies, write 3 survives\n"
      "4 2.500000000 n2 boots, boot 2\n"
      "5 3.000000000 fault network.clog n1>n3 until 3.500000000\n");
  std::string spans;
  for (const FaultSpan& fault : timeline.faults) {
    spans += Cat(fault.name, " n", fault.nodes.back(), " ", SecondsText(fault.begin_ns), " to ",
                 SecondsText(fault.end_ns), "\n");
  }
  EXPECT_EQ(spans,
            "scheduled lying_sync n1 1.000 s to 1.250 s\n"
            "down n2 2.000 s to 2.500 s\n"
            "network.clog n3 3.000 s to 3.500 s\n");
}

TEST(Timelines, DropTheOldestStepsButKeepTheirStates) {
  const Timeline timeline = Parsed(TwoLeaders(), 20'000);
  EXPECT_LT(timeline.steps.size(), 100u);
  EXPECT_EQ(timeline.dropped_steps + timeline.steps.size(), 1'234u);
  EXPECT_TRUE(timeline.first_states.at({2, "g1"}).starts_with("leader term 1 last 0@0"));
}

TEST(Pages, ContainNoMarkupFromUsers) {
  const std::string markup = "</script><!--<img src=x>";
  CheckReport report;
  report.verdict = SearchVerdict::kViolation;
  report.counterexample = markup;
  report.witness.push_back({1, 2, "p1 [1, 2] read = " + markup});
  const Timeline timeline =
      Parsed("1 1.000000000 c0 begins p0 [1, -] put \"" + markup + "\" -> info\n");
  for (const std::string& page :
       {RenderHistoryPage(report, markup), RenderRunPage(timeline, {}, {markup, markup, markup})}) {
    EXPECT_NE(page.find("img src=x"), std::string::npos);
    EXPECT_EQ(page.find("<img"), std::string::npos);
    EXPECT_EQ(page.find("<!--"), std::string::npos);
  }
}

Fingerprint OfOutput(const std::string& output, const std::string& code = "1") {
  return FingerprintOf(
      {"CHECK",
       "the check (c4) exited with code " + code + ": " + HeadlineOf(output) + "\n" + output, 1});
}

TEST(Fingerprints, TellAssertionsOfProgramsApartByTheirLine) {
  const std::string handled = "  File \"a.py\", line 1, in f\n    g()\nOSError: reset\n";
  for (const std::string trace : {
           "Traceback (most recent call last):\n  File \"a.py\", line @, in f\n    expect(n)\n  "
           "File \"a.py\", line 2, in expect\n    assert n\nAssertionError: #\n",
           "    def test_a():\nE   assert # == 3\n\na.py:@: AssertionError\nFAILED a.py::test_a - "
           "assert # == 3\n",
           "AssertionError [ERR_ASSERTION]: # == 3\n    at main (/a.js:@:9)\n\nNode.js v18.0.0\n",
           "  ● counts\n\n    Received: #\n\n      at Object.toBe (a.test.js:@:9)\n",
           "panic: got #\n\ngoroutine # [running]:\nmain.main()\n\t/a.go:@ +0x1d\n",
           "--- FAIL: TestA (0.0#s)\n    a_test.go:@: got #\nFAIL\n",
           "Exception in thread \"main\" java.lang.AssertionError: #\n\tat A.main(A.java:@)\n",
           "thread 'main' panicked at a.rs:@:5:\ngot #\n",
           "a.rb:@:in `<main>': got # (RuntimeError)\n",
       }) {
    const auto with = [&](char line, char value) {
      std::string text = trace;
      std::ranges::replace(text, '@', line);
      std::ranges::replace(text, '#', value);
      return text;
    };
    EXPECT_EQ(OfOutput(with('7', '1')), OfOutput(handled + with('7', '2'))) << trace;
    EXPECT_NE(OfOutput(with('7', '1')), OfOutput(with('8', '1'))) << trace;
  }
}

TEST(Fingerprints, TellMessagesOfProgramsApartButNotTheirValues) {
  EXPECT_EQ(OfOutput("Error: 'ann' has lost [a, b], 3 of job-1"),
            OfOutput("Error: b'bob' has lost [c], 14 of job-2"));
  EXPECT_NE(OfOutput("Error: a job's result was lost"),
            OfOutput("Error: a job's result was doubled"));
  EXPECT_NE(OfOutput("", "1"), OfOutput("", "2"));
}

TEST(Fingerprints, TellLivenessFailuresApartByTheirWordsAlone) {
  const auto of = [](const char* id, const char* what) { return FingerprintOf({id, what, 1}); };
  const Fingerprint stuck = of("LIVE-3", "n2 g0: applied 4, but the leader applied 9");
  EXPECT_EQ(stuck, of("LIVE-3", "n1 g2: applied 14, but the leader applied 15"));
  EXPECT_NE(stuck, of("LIVE-3", "n2 g0: is not in the leader's era"));
  EXPECT_NE(stuck, of("LIVE-3", "n2 g4294967295: applied 4, but the leader applied 9"));
  EXPECT_EQ(of("I-7", "one finding"), of("I-7", "another"));
  EXPECT_NE(of("ASSERT", "a.cc:1"), of("ASSERT", "a.cc:2"));
}

}  // namespace
}  // namespace quorate::sim::report_test
