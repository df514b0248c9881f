#include "node/settings.h"

#include <gtest/gtest.h>

#include <fstream>

#include "node/monitor/resources.h"
#include "tests/contract/stores.h"

namespace quorate::settings_test {
namespace {

using Words = std::vector<std::string_view>;

const Words kLeast = {"--node", "1", "--data", "/x", "--members", "1=127.0.0.1:7101"};

Words And(std::initializer_list<std::string_view> more) {
  Words words = kLeast;
  words.insert(words.end(), more);
  return words;
}

std::string ErrorOf(const Words& words, const Words& environment = {}) {
  const absl::StatusOr<Settings> settings = ReadSettings(words, environment);
  return settings.ok() ? "" : std::string(settings.status().message());
}

TEST(Settings, ComeFromAFileThenTheEnvironmentThenFlags) {
  const TemporaryFolder folder;
  const std::string path = folder / "q.json";
  std::ofstream(path) << R"({"node": 2, "data": "/d", "members": {"2": "127.0.0.1:1"}, // why not
                             "heartbeat_ms": 50, "max_clients": 7, "log_keep": 9})";
  const std::string flag = "--config=" + path;
  const Settings settings =
      ReadSettings(Words{flag, "--max-clients", "8"},
                   Words{"QUORATE_MAX_CLIENTS=9", "QUORATE_LOG_KEEP=10", "HOME=/"})
          .value();
  EXPECT_EQ(settings.node, NodeId(2));
  EXPECT_EQ(settings.engine.heartbeat, Milliseconds(50));
  EXPECT_EQ(settings.max_clients, 8u);
  EXPECT_EQ(settings.engine.log_keep, 10u);
}

TEST(Settings, TheLimitsOfASwitchFollowTheElectionTimeout) {
  const auto era = [](std::string_view max_ms) {
    return ReadSettings(And({"--election-timeout-max-ms", max_ms}), Words{}).value().engine.era;
  };
  EXPECT_EQ(era("450").fenced_most, Seconds(2));
  EXPECT_EQ(era("3000").fenced_most, Seconds(12));
  EXPECT_EQ(era("3000").predrain_most, Seconds(60));
}

TEST(Settings, AreReadAsTheyArePrinted) {
  const Settings settings =
      ReadSettings(And({"--allow-faults", "--election-timeout-max-ms=900"}), {}).value();
  const TemporaryFolder folder;
  const std::string path = folder / "q.json";
  std::ofstream(path) << Print(settings);
  EXPECT_EQ(Print(ReadSettings(Words{"--config", path}, {}).value()), Print(settings));
}

TEST(Settings, AnAutomaticCacheLeavesRoomForTheOtherLimits) {
  for (const auto& [memory_mb, cache_mb] :
       {std::pair(512U, 128U), {1024, 256}, {2048, 256}, {2304, 512}, {4096, 1024}, {65536, 16384}})
    EXPECT_EQ(AutomaticCacheMb(std::uint64_t{memory_mb} << 20), cache_mb) << memory_mb;
}

TEST(Settings, TheWriteBufferGrowsWithTheMemory) {
  for (const auto& [memory_mb, buffer_mb] :
       {std::pair(512U, 64U), {4096, 64}, {8192, 128}, {65536, 256}})
    EXPECT_EQ(AutomaticMapBufferMb(std::uint64_t{memory_mb} << 20), buffer_mb) << memory_mb;
  EXPECT_EQ(ReadSettings(kLeast, {})->map_buffer_mb, AutomaticMapBufferMb(ReadMemoryLimit()));
  EXPECT_EQ(ErrorOf(And({"--map-buffer-mb", "1g"})),
            "--map-buffer-mb: expected a number from 1 to 1048576, or \"auto\"");
}

TEST(Settings, IoThreadsBeginAtFourCores) {
  for (const auto& [cores, threads] : {std::pair(0U, 0U), {3, 0}, {4, 1}, {8, 2}, {128, 4}})
    EXPECT_EQ(AutomaticIoThreads(cores), threads) << cores;
  EXPECT_EQ(ReadSettings(kLeast, {})->io_threads, AutomaticIoThreads(ReadCoreLimit()));
  EXPECT_EQ(ReadSettings(And({"--io-threads", "3"}), {})->io_threads, 3U);
  EXPECT_EQ(ErrorOf(And({"--io-threads", "65"})), "io_threads: expected a number from 0 to 64");
}

TEST(Settings, TheCacheIsAutomaticByDefault) {
  const std::uint64_t automatic_mb = AutomaticCacheMb(ReadMemoryLimit());
  EXPECT_EQ(ReadSettings(kLeast, {})->cache_mb, automatic_mb);
  EXPECT_EQ(ReadSettings(And({"--cache-mb", "auto"}), {})->cache_mb, automatic_mb);
  EXPECT_EQ(ReadSettings(kLeast, Words{"QUORATE_CACHE_MB=auto"})->cache_mb, automatic_mb);
  EXPECT_EQ(ReadSettings(And({"--cache-mb", "7"}), Words{"QUORATE_CACHE_MB=auto"})->cache_mb, 7u);
  EXPECT_EQ(ErrorOf(And({"--cache-mb", "1g"})),
            "--cache-mb: expected a number from 0 to 1048576, or \"auto\"");
}

TEST(Settings, ThatAreWrongAreNamedWithWhereTheyStand) {
  EXPECT_EQ(ErrorOf(kLeast), "");
  EXPECT_EQ(ErrorOf({}), "node: not set; give this node's ID with --node");
  EXPECT_EQ(ErrorOf(And({"--nix", "1"})),
            "--nix: unknown setting; `quorate-node options` lists the settings");
  EXPECT_EQ(ErrorOf(And({"--node", "x"})), "--node: expected a number from 0 to 4294967295");
  EXPECT_EQ(ErrorOf(kLeast, {"QUORATE_NIX=1"}),
            "environment: QUORATE_NIX: unknown setting; `quorate-node options` lists the settings");
  EXPECT_EQ(ErrorOf(And({"--members", "1=nowhere"})),
            "--members: \"nowhere\" is not a valid HOST:PORT");
  EXPECT_EQ(ErrorOf(And({"--node", "4"})),
            "members: this node (ID 4) is not listed; add it or correct the node setting");
  EXPECT_NE(ErrorOf(And({"--client-listen", "0.0.0.0:7001"})).find("insecure_listen"),
            std::string::npos);
  EXPECT_EQ(ErrorOf(And({"--client-listen", "0.0.0.0:7001", "--insecure-listen"})), "");
  EXPECT_NE(ErrorOf(And({"--members", "1=127.0.0.1:1,2=10.0.0.2:1"})).find("set peer_listen"),
            std::string::npos);
  EXPECT_NE(ErrorOf(And({"--heartbeat-ms", "500"})), "");  // longer than an election timeout
  EXPECT_EQ(ErrorOf(And({"--map-buffer-mb", "0"})),
            "map_buffer_mb: expected a number from 1 to 1048576");
  EXPECT_EQ(ErrorOf(And({"--map-compression", "gzip"})).find("map_compression: \"gzip\": "), 0u);
  const TemporaryFolder folder;
  const std::string path = folder / "q.json";
  std::ofstream(path) << "{\"nod\": 1}";
  EXPECT_EQ(ErrorOf({"--config", path}).find(path + ": /nod: unknown setting"), 0u);
  std::ofstream(path) << "{";
  EXPECT_EQ(ErrorOf({"--config", path}).find(path + ": "), 0u);
  EXPECT_EQ(ErrorOf({"--config", folder / ""}), folder / "" + ": Is a directory");
  EXPECT_EQ(ErrorOf(And({"--cluster", "\xff"})), "--cluster: expected UTF-8");
}

TEST(Settings, StandInAFileOnce) {
  const TemporaryFolder folder;
  const std::string path = folder / "q.json";
  std::ofstream(path) << R"({"node": 1, "data": "/x", "node": 2})";
  EXPECT_EQ(ErrorOf({"--config", path}), path + ": /node: duplicate key");
  std::ofstream(path) << R"({"node": 1, "members": {"1": "127.0.0.1:1", "1": "127.0.0.1:2"}})";
  EXPECT_EQ(ErrorOf({"--config", path}), path + ": /members/1: duplicate key");
}

TEST(Settings, OfCertificatesGoTogether) {
  for (const std::string whose : {"peer", "client"}) {
    const std::string missing = whose + "_certificate: required because " + whose;
    EXPECT_EQ(ErrorOf(And({"--" + whose + "-key", "k"})).find(missing + "_key is"), 0u);
    EXPECT_EQ(ErrorOf(And({"--" + whose + "-authority", "a"})).find(missing + "_authority is"), 0u);
    EXPECT_EQ(ErrorOf(And({"--" + whose + "-certificate", "c"})).find(whose + "_key: required"),
              0u);
  }
}

}  // namespace
}  // namespace quorate::settings_test
