// Salvage of the disks that simulated runs leave: each choice of survivors, in each order, intact and damaged.
// The expected rows come from the replicas themselves, each of which is booted alone.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "engine/mode/switch.h"
#include "engine/rows/row.h"
#include "sim/scenario/scenario.h"
#include "sim/world/run.h"
#include "sim/world/world.h"
#include "storage/recovery/salvage.h"
#include "tests/cluster/lone_node.h"
#include "tests/engine/txn_testing.h"

namespace quorate::sim::world_salvage_test {
namespace {

constexpr const char* kPuts = R"("put":60,"switch_mode":3)";
constexpr const char* kAllWrites =
    R"("put":40,"delete":15,"batch":5,"cas":5,"expiring_put":5,"switch_mode":1)";

struct Disk {
  Identity identity;
  KvImage log;
  KvImage map;
  KvImage set_aside = {};
};
using Disks = std::vector<Disk>;

// Of three nodes, every 400 ms.
std::vector<Disks> MomentsOfScenario(std::uint64_t seed, const std::string& text) {
  const RunConfig config = Draw(ParseScenario(text, "salvage.json").value(), seed);
  World world(config, seed, RunSettings{});
  const RunGuard guard(world.shared().marks);
  std::vector<Disks> moments;
  world.RunUntil([&] {
    if (moments.size() == 10 || world.shared().now() <= std::ssize(moments) * 400'000'000) return;
    Disks& disks = moments.emplace_back();
    for (std::size_t node = 0; node < 3; ++node) {
      const Machine& machine = *world.machines()[node];
      const KvImage log = machine.disk().log.DurableImage();
      disks.push_back({ReadLogImage(MemKv(log)).value().recovered.identity, log,
                       machine.disk().map.DurableImage()});
    }
  });
  return moments;
}

std::vector<Disks> MomentsOf(std::uint64_t seed, const std::string& operations) {
  const std::string text = R"({"format":1,"about":"Namespaces switch while nodes are partitioned.",
    "time":{"horizon":"4s"},
    "cluster":{"nodes":3,"late_namespaces":1,"namespaces":[{"name":"carts","mode":"eventual"}],
      "options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"],"snapshot_every":20,"log_keep":5}},
    "network":{"latency":{"dist":"exp","min":"0.1ms","mean":"2ms","max":"100ms"},"loss":0.05,
      "partition":{"mtbf":"1s","mttr":"700ms"}},
    "disk":{"sync":{"dist":"exp","mean":"2ms"}},
    "workload":{"clients":4,"rate":"100/s","keys":24,"ops":{)" +
                           operations + "}}}";
  return MomentsOfScenario(seed, text);
}

Recovered LogsOf(const Disk& disk) { return ReadLogImage(MemKv(disk.log)).value().recovered; }

Identity Successor(Identity identity) {
  ++identity.cluster;
  return identity;
}

struct Result {
  Disk disk;
  SalvageReport report;
};

Result SalvageOf(const Disks& disks, const Identity& own) {
  std::deque<MemKv> stores;
  std::vector<Survivor> survivors;
  for (const Disk& disk : disks) {
    survivors.push_back({std::to_string(disk.identity.node.value()),
                         &stores.emplace_back(disk.log),
                         LogsOf(disk),
                         {{&stores.emplace_back(disk.map)},
                          {&stores.emplace_back(disk.set_aside), nullptr, true}}});
  }
  MemKv log;
  MemKv map;
  const SalvageReport report =
      SalvageCluster(survivors, KvLimits(), {log, map}, Successor(own)).value();
  return {{Successor(own), log.DurableImage(), map.DurableImage()}, report};
}

using Rows = std::map<std::pair<GroupId, std::string>, std::string>;

Rows RowsOf(const Disk& disk) {
  MemKv kv(disk.map);
  const MapStore map = MapStore::Open(kv, disk.identity).value();
  const Recovered node = LogsOf(disk);
  Rows rows;
  for (const RecoveredGroup& group : node.groups) {
    const MapSpace space{group.group, group.start.generation};
    const MapPage page = map.Scan(space, Table::kRow, {}, std::nullopt, {1000, 1 << 20}).value();
    for (const MapRow& row : page.rows) rows[{group.group, row.key}] = row.value;
  }
  return rows;
}

Version VersionIn(const std::string& stored) {
  RowView row;
  return DecodeRow(stored, row) ? row.version : Version();
}

Options FastElections() {
  Options options;
  options.heartbeat = Milliseconds(50);
  options.election_timeout_min = Milliseconds(150);
  options.election_timeout_max = Milliseconds(300);
  return options;
}

// nullopt: the node was waiting for a snapshot.
std::optional<Rows> RowsWhenAlone(const Disk& disk) {
  MemKv old_log(disk.log);
  MemKv old_map(disk.map);
  MemKv log;
  MemKv map;
  const Identity identity = Successor(disk.identity);
  if (!GoOnAlone({old_log, old_map}, disk.identity, {log, map}, identity).ok()) return std::nullopt;
  LoneNode(log, map, identity, FastElections()).Run(Seconds(2));
  return RowsOf({identity, log.rows(), map.rows()});
}

// Each namespace has the strong rows of its best log, and the latest eventual rows of all.
std::optional<Rows> ExpectedOf(const Disks& disks) {
  std::map<GroupId, std::tuple<Term, Index, NodeId>> best;
  for (const Disk& disk : disks) {
    const Recovered node = LogsOf(disk);
    for (const RecoveredGroup& group : node.groups) {
      const Term term = group.terms.empty() ? group.start.entry.term : group.terms.back().term;
      best[group.group] = std::max(best[group.group], {term, group.last, disk.identity.node});
    }
  }
  Rows expected;
  for (const Disk& disk : disks) {
    const std::optional<Rows> rows = RowsWhenAlone(disk);
    if (!rows) return std::nullopt;
    for (const auto& [key, row] : *rows) {
      const bool counts =
          VersionIn(row).origin != 0 || std::get<NodeId>(best[key.first]) == disk.identity.node;
      if (counts && VersionIn(row) > VersionIn(expected[key])) expected[key] = row;
    }
  }
  return expected;
}

// It takes writes in both modes.
void ExpectServes(const Disk& disk) {
  MemKv log(disk.log);
  MemKv map(disk.map);
  LoneNode node(log, map, disk.identity, FastElections());
  node.Run(Seconds(4));
  for (const auto& [group, raft] : node.host().replica().groups()) {
    for (int turn = 0; turn < 2 && group != kSystemGroup; ++turn) {
      ClientRequest request;
      request.group = group;
      request.payload = Payload(PutTxn("new", "value"));
      EXPECT_EQ(node.Ask(request).kind, OutcomeKind::kDone);
      const Mode to = raft.mode().mode == Mode::kStrong ? Mode::kEventual : Mode::kStrong;
      request.kind = RequestKind::kSwitchMode;
      request.payload = Payload(Encode(SwitchMode{to, raft.mode().epoch}));
      node.Ask(request);
      EXPECT_EQ(raft.mode().mode, to);
    }
  }
}

void NoteCases(const Disks& disks, std::set<std::string>& cases) {
  std::map<GroupId, std::vector<RecoveredGroup>> replicas;
  for (const Disk& disk : disks) {
    MemKv log(disk.log);
    MemKv kv(disk.map);
    MapStore map = MapStore::Open(kv, disk.identity).value();
    const Recovered node = RecoverNode(log, map, disk.identity, KvLimits()).value().recovered;
    for (const RecoveredGroup& group : node.groups) replicas[group.group].push_back(group);
  }
  for (const auto& [id, groups] : replicas) {
    if (groups.size() < disks.size()) cases.insert("unknown namespace");
    if (groups.front().mode.era != groups.back().mode.era) cases.insert("different eras");
    if (groups.front().last < groups.back().start.entry.index) cases.insert("compacted");
    if (groups.back().mode.phase != Phase::kSteady) cases.insert("switching");
  }
}

void ExpectMerged(Disks disks, std::set<std::string>& cases) {
  const Identity own = disks.front().identity;
  const Result result = SalvageOf(disks, own);
  ExpectServes(result.disk);
  if (const std::optional<Rows> expected = ExpectedOf(disks)) {
    EXPECT_EQ(RowsOf(result.disk), *expected);
    NoteCases(disks, cases);
    for (const std::string& loss : result.report.losses) {
      // A switch may name writes that only their absent writer held.
      const auto has_written = [&](const Disk& disk) {
        return loss.contains("of origin " + std::to_string(disk.identity.node.value()) + ".");
      };
      EXPECT_TRUE(loss.contains("replaced by a later leader") ||
                  (loss.contains("of origin ") && std::ranges::none_of(disks, has_written)))
          << loss;
    }
  }
  if (disks.size() != 2) {
    EXPECT_EQ(result.report.absent.size(), 3 - disks.size());
  }
  const auto by_node = [](const Disk& disk) { return disk.identity.node; };
  while (std::ranges::next_permutation(disks, {}, by_node).found) {
    const Result other = SalvageOf(disks, own);
    EXPECT_TRUE(other.report == result.report && other.disk.log == result.disk.log &&
                other.disk.map == result.disk.map);
  }
  EXPECT_EQ(RowsOf(SalvageOf(disks, disks.back().identity).disk), RowsOf(result.disk));
}

TEST(Salvage, KeepsTheWritesOfAnySurvivorsInAnyOrder) {
  std::set<std::string> cases;
  for (std::uint64_t seed = 1; seed <= 5; ++seed) {
    const std::vector<Disks> moments = MomentsOf(seed, kPuts);
    for (std::size_t at = 0; at < moments.size(); ++at) {
      SCOPED_TRACE(testing::Message() << "seed " << seed << ", moment " << at);
      for (unsigned chosen = 1; chosen < 8; ++chosen) {
        Disks disks;
        for (unsigned node = 0; node < 3; ++node) {
          if ((chosen >> node & 1) != 0) disks.push_back(moments[at][node]);
        }
        ExpectMerged(disks, cases);
      }
      ExpectMerged({moments[at][0], moments.back()[1]}, cases);  // one has stopped earlier
    }
  }
  EXPECT_EQ(cases, (std::set<std::string>{"compacted", "different eras", "switching",
                                          "unknown namespace"}));
}

enum class Damage : std::uint8_t { kRows, kMetaRows, kEntries, kNoStore, kSetAside, kOldStore };

// Corrupts a third of the rows or entries; `part` says which.
void Inflict(Damage damage, std::uint64_t part, const Disk& older, Disk& disk) {
  for (auto& [key, value] : disk.map) {
    const std::string_view prefix = TablePrefixOf(key);
    const bool is_meta = prefix.ends_with(static_cast<char>(Table::kMeta));
    const bool is_chosen = DigestOf(key.substr(prefix.size())).value % 3 == part;
    if (is_meta ? damage == Damage::kMetaRows : damage == Damage::kRows && is_chosen)
      value.back() ^= 1;
  }
  // Only a log with outlines opens with unreadable entries.
  if (damage == Damage::kEntries && disk.log.contains(GroupKey(LogTag::kOutline, kSystemGroup))) {
    for (auto& [key, value] : disk.log) {
      const LogKey entry = ParseLogKey(key).value();
      if (entry.tag >= LogTag::kEntry && entry.group != kSystemGroup &&
          (entry.index.value() + entry.seq.value()) % 3 == part)
        value.back() ^= 1;
    }
  }
  if (damage == Damage::kNoStore) disk.map.clear();
  if (damage == Damage::kSetAside) disk.set_aside = std::exchange(disk.map, {});
  if (damage == Damage::kOldStore) disk.map = older.map;
}

// Returns whether all rows were kept.
bool ExpectLossesNamed(const Result& intact, const Result& damaged) {
  const Rows expected = RowsOf(intact.disk);
  const Rows found = RowsOf(damaged.disk);
  Rows differing;
  std::ranges::set_symmetric_difference(expected, found, std::inserter(differing, differing.end()));
  for (const auto& [key, row] : differing) {
    const std::string name = "namespace " + std::to_string(key.first.value());
    EXPECT_TRUE(std::ranges::any_of(damaged.report.losses,
                                    [&](const std::string& loss) {
                                      return loss.starts_with(name) &&
                                             std::ranges::count(intact.report.losses, loss) == 0;
                                    }))
        << name << ", key " << key.second;
  }
  ExpectServes(damaged.disk);
  return differing.empty();
}

TEST(Salvage, NamesEveryLossThatDamageCauses) {
  constexpr Damage kAll[] = {Damage::kRows,    Damage::kMetaRows, Damage::kEntries,
                             Damage::kNoStore, Damage::kSetAside, Damage::kOldStore};
  std::map<bool, int> outcomes;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    const std::vector<Disks> moments = MomentsOf(seed, kAllWrites);
    const Disks pair = {moments.back()[0], moments.back()[1]};
    const Identity own = pair[0].identity;
    const Result one = SalvageOf({pair[0]}, own);
    const Result both = SalvageOf(pair, own);
    for (const Damage first : kAll) {
      SCOPED_TRACE(testing::Message() << "seed " << seed << ", damage " << static_cast<int>(first));
      Disk damaged = pair[0];
      Inflict(first, 0, moments[5][0], damaged);
      const bool is_whole = ExpectLossesNamed(one, SalvageOf({damaged}, own));
      EXPECT_TRUE(is_whole || first != Damage::kSetAside);
      for (const Damage second : kAll) {
        SCOPED_TRACE(static_cast<int>(second));
        Disk other = pair[1];
        Inflict(second, 1, moments[5][1], other);
        ++outcomes[ExpectLossesNamed(both, SalvageOf({damaged, other}, own))];
      }
    }
  }
  EXPECT_GT(outcomes[true], 20);
  EXPECT_GT(outcomes[false], 20);
}

TEST(Salvage, CopiesWithDamageInDifferentPlacesLoseNothing) {
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    const Disk disk = MomentsOf(seed, kAllWrites).back()[0];
    Disks copies = {disk, disk};
    for (std::size_t part = 0; part < copies.size(); ++part) {
      Inflict(Damage::kRows, part, disk, copies[part]);
      Inflict(Damage::kEntries, part, disk, copies[part]);
    }
    const Result intact = SalvageOf({disk}, disk.identity);
    const Result result = SalvageOf(copies, disk.identity);
    EXPECT_EQ(result.report.losses, intact.report.losses) << "seed " << seed;
    EXPECT_EQ(RowsOf(result.disk), RowsOf(intact.disk)) << "seed " << seed;
  }
}

// Returns how many late writes the new cluster has applied or listed.
std::uint64_t ExpectDrains(const Disk& disk) {
  MemKv log(disk.log);
  MemKv map(disk.map);
  LoneNode node(log, map, disk.identity, FastElections());
  node.Run(Seconds(6));
  std::uint64_t decided = 0;
  for (const auto& [group, raft] : node.host().replica().groups()) {
    EXPECT_EQ(raft.applied(), raft.log().last().index);
    EXPECT_TRUE(raft.late().Debtors().empty());
    EXPECT_EQ(node.host().replica().late().Pending(group).entries, 0U);
    decided += raft.late().applied + raft.late().listed;
  }
  return decided;
}

TEST(LateSalvage, ANewClusterDrainsWheneverItIsForced) {
  const std::string text = R"({"format":1,"about":"Node 3 has late writes, and a slow snapshot.",
    "time":{"horizon":"4s"},
    "cluster":{"nodes":3,"late_namespaces":1,"namespaces":[{"name":"carts","mode":"eventual"}],
      "options":{"heartbeat":"50ms","election_timeout":["150ms","300ms"]}},
    "disk":{"flush":"450ms"},
    "workload":{"clients":6,"stay":1,"timeout":"200ms","rate":"60/s","keys":24,"ops":{"put":60}},
    "schedule":[{"at":"600ms","do":"allow_fallback","after":"50ms"},
      {"at":"900ms","do":"isolate","node":3,"for":"1400ms"},
      {"at":"1500ms","do":"switch_mode","node":1,"namespace":"carts","to":"strong","without":[3]}]})";
  std::uint64_t decided = 0;
  int refusals = 0;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    for (const Disks& disks : MomentsOfScenario(seed, text)) {
      for (const Disk& disk : {disks.front(), disks.back()}) {
        decided += ExpectDrains(SalvageOf(disks, disk.identity).disk);
        const std::uint64_t salvaged = ExpectDrains(SalvageOf({disk}, disk.identity).disk);
        MemKv old_log(disk.log);
        MemKv old_map(disk.map);
        MemKv log;
        MemKv map;
        const Identity identity = Successor(disk.identity);
        const absl::Status forced =
            GoOnAlone({old_log, old_map}, disk.identity, {log, map}, identity);
        if (forced.ok()) {
          EXPECT_EQ(ExpectDrains({identity, log.rows(), map.rows()}), salvaged);
        } else {
          EXPECT_NE(forced.ToString().find("add --salvage"), std::string::npos) << forced;
          ++refusals;
        }
      }
    }
  }
  EXPECT_GT(decided, 0U);
  EXPECT_GT(refusals, 0);
}

}  // namespace
}  // namespace quorate::sim::world_salvage_test
