// The figures of clients, from requests with known times.
#include "sim/shared/client_statistics.h"

#include <gtest/gtest.h>

#include "sim/cli/client_report.h"

namespace quorate::sim::client_statistics_test {
namespace {

class ClientFiguresTest : public ::testing::Test {
 protected:
  static RunConfig Config() {
    RunConfig config;
    config.time.warm_up_ns = 100;
    config.time.horizon_ns = 1'000;
    config.namespaces = {{"default"}, {"idle"}};
    return config;
  }
  void Write(std::int64_t begun, std::int64_t ended) {
    statistics_.OnSuccess({0, begun, true}, ended);
  }
  void FailedWrite(std::int64_t begun, std::int64_t ended) {
    statistics_.OnFailure({0, begun, true}, ended);
  }
  ClientFigures Figures() const { return statistics_.Figures().at("default"); }

  const RunConfig config_ = Config();
  ClientStatistics statistics_{config_};
};

TEST_F(ClientFiguresTest, OnlyRequestsWithinTheChaosPhaseCount) {
  Write(99, 200);
  FailedWrite(100, 300);
  Write(900, 999);
  Write(999, 1'200);
  Write(1'000, 1'300);
  EXPECT_EQ(statistics_.Figures().size(), 1u);
  EXPECT_EQ(Figures().requests, 2u);
  EXPECT_EQ(Figures().successes, 1u);
}

TEST_F(ClientFiguresTest, PercentilesAreRoundedUpToThreeDigits) {
  RunConfig config = Config();
  config.time.horizon_ns = 1'000'000;
  ClientStatistics statistics(config);
  for (std::int64_t i = 1; i <= 100; ++i) statistics.OnSuccess({0, 100, false}, 100 + i * 1'001);
  const ClientFigures figures = statistics.Figures().at("default");
  EXPECT_EQ(figures.Percentile(50), 50'100);
  EXPECT_EQ(figures.Percentile(99), 99'100);
  EXPECT_EQ(figures.runs_with_writes, 0u);
}

TEST_F(ClientFiguresTest, ATimeWithoutAnyOpenWriteIsNoGap) {
  Write(100, 110);
  Write(900, 930);
  EXPECT_EQ(Figures().longest_write_gap_ns, 30);
}

TEST_F(ClientFiguresTest, AGapBeginsWithAWriteThatEndsAfterIt) {
  Write(100, 110);
  Write(500, 510);
  Write(600, 610);
  FailedWrite(200, 700);
  Write(710, 720);
  EXPECT_EQ(Figures().longest_write_gap_ns, 310);
}

TEST_F(ClientFiguresTest, AGapEndsWithTheChaosPhase) {
  FailedWrite(400, 410);
  Write(900, 5'000);
  EXPECT_EQ(Figures().longest_write_gap_ns, 600);
}

TEST_F(ClientFiguresTest, AnOutageCountsWithoutAWriteInIt) {
  Write(100, 110);
  statistics_.OnAvailability(0, {200, 300, 0b111, true});
  statistics_.OnAvailability(0, {310, 450, 0b111, true});
  statistics_.OnAvailability(0, {450, 500, 0, false});
  statistics_.OnAvailability(0, {900, 5'000, 0b111, true});
  EXPECT_EQ(Figures().longest_write_gap_ns, 250);
}

TEST_F(ClientFiguresTest, AWriteThatWaitsAtAnImpairedNodeIsNoGap) {
  statistics_.OnAvailability(0, {200, 900, 0b001, false});
  statistics_.OnFailure({0, 200, true, 0b001}, 800);
  EXPECT_EQ(Figures().longest_write_gap_ns, 0);
  statistics_.OnFailure({0, 700, true, 0b010}, 850);
  EXPECT_EQ(Figures().longest_write_gap_ns, 150);
}

TEST_F(ClientFiguresTest, WritesThatTheModeRefusesAreNoGapAndAreNamed) {
  statistics_.OnFailure({0, 200, true}, 210, "wrong-mode");
  statistics_.OnFailure({0, 800, true}, 810, "wrong-mode");
  EXPECT_EQ(Figures().longest_write_gap_ns, 0);
  EXPECT_NE(ClientLines(statistics_.Figures())[0].find("; 2 not allowed in its mode"),
            std::string::npos);
}

TEST_F(ClientFiguresTest, RunsAddUp) {
  Write(100, 110);
  ClientFigures sum = Figures();
  Write(200, 230);
  sum.Add(Figures());
  EXPECT_EQ(sum.requests, 3u);
  EXPECT_EQ(sum.Percentile(50), 10);
  EXPECT_EQ(sum.longest_write_gap_ns, 30);
  EXPECT_EQ(sum.MeanWriteGap(), 20);
}

TEST_F(ClientFiguresTest, ABoundIsMetByAnEqualFigureAndNotWithoutRequests) {
  Write(100, 110);
  FailedWrite(105, 110);
  const auto missed = [&](const char* name, const char* key, std::int64_t bound) {
    return MissedClientBounds(statistics_.Figures(), {{name, {{key, bound}}}}).size();
  };
  EXPECT_EQ(missed("default", "success", kWhole / 2), 0u);
  EXPECT_EQ(missed("default", "success", kWhole / 2 + 2), 1u);
  EXPECT_EQ(missed("default", "p99", 10), 0u);
  EXPECT_EQ(missed("default", "p99", 9), 1u);
  EXPECT_EQ(missed("idle", "p99", 10), 1u);
}

}  // namespace
}  // namespace quorate::sim::client_statistics_test
