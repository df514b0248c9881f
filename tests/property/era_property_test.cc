// The replicas of an eventual namespace converge on the last write of each key, under any schedule of faults.
#include "absl/strings/str_cat.h"
#include "tests/property/driver.h"

namespace quorate::property::era_property_test {
namespace {

// Of all entries that some member holds. Two boots of a node can issue one rank, so a key can have several last writes.
std::map<std::string, std::pair<RowRank, std::vector<EventualWrite>>> LastWrites(Driver& driver) {
  std::map<std::string, std::pair<RowRank, std::vector<EventualWrite>>> last;
  for (const auto& [id, log] : driver.ledger().origin_logs()) {
    OriginSeq held;
    for (const NodeId node : driver.members())
      held = std::max(held, driver.ledger().DurableAt(node, id));
    RC_ASSERT(driver.state(driver.members().front()).merged().Of(id.second) == held);
    for (const OriginEntry& entry : std::span(log).first(held.value())) {
      const Version version{id.first, entry.stamp.value(), id.second.origin.value()};
      EventualWrites writes;
      RC_ASSERT(DecodeWrites(entry.payload.bytes(), writes));
      for (const EventualWrite& write : writes) {
        const RowRank rank =
            write.is_refresh ? RowRank{write.value_version, version} : RowRank{version};
        auto& [highest, winners] = last[std::string(write.key)];
        if (rank > highest) winners.clear();
        if (rank >= highest) winners.push_back(write);
        highest = std::max(highest, rank);
      }
    }
  }
  return last;
}

void CheckLastWritesWin(Driver& driver) {
  const std::uint64_t now_ms = driver.TimeAt(driver.members().front());
  const auto last = LastWrites(driver);
  for (const auto& [key, row] : driver.rows()) RC_ASSERT(last.contains(key));
  for (const auto& [key, ranked] : last) {
    const auto row = driver.rows().find(key);
    const bool is_absent = row == driver.rows().end();
    const auto is_shown = [&](const EventualWrite& write) {
      if (!write.value || IsOver(write.expiry_ms, now_ms)) return is_absent;
      return !is_absent && row->second == ReplyRow{key, ranked.first.version,
                                                   std::string(*write.value), write.expiry_ms};
    };
    if (std::ranges::none_of(ranked.second, is_shown))
      RC_FAIL(absl::StrCat("key ", key, " has ", is_absent ? "no value" : *row->second.value,
                           ", but its last write has ",
                           std::string(ranked.second[0].value.value_or("none"))));
  }
}

void CheckCopies(const Driver& driver, std::size_t nodes) {
  for (const auto& [id, call] : driver.calls()) {
    if (!call.is_done() || call.witness.empty()) continue;
    const std::size_t promised = call.copies == kAllCopies        ? nodes
                                 : call.copies == kQuorumOfCopies ? nodes / 2 + 1
                                                                  : 1;
    RC_ASSERT(driver.ledger().CopiesAtReply(id) >= promised);
  }
}

TEST(Eras, ConvergeToTheMergeOfAllThatIsInSomeLog) {
  Check({"txn.eventual", "applied.seal", "crash.lost_origin_entries", "era.entries_dropped",
         "era.tombstones_collected", "era.refreshed", "era.entries_pulled", "gossip.gap",
         "client.timeout"},
        [] {
          const Shape shape = *AnyShape(1, 5);
          Driver driver(shape, Mode::kEventual);
          const Mix more = {{Kind::kDelete, 2}, {Kind::kRun, 8}, {Kind::kSkewClock, 4}};
          driver.Play(kRequests + kSteps + kPartitions + kCrashes + more);
          if (shape.seed % 4 == 0) {  // time to collect tombstones
            driver.Heal();
            driver.Play({.kind = Kind::kRun, .amount = 700});
          }
          // Where a majority remains, one node may stay partitioned for ever.
          const bool leaves_one_out = shape.founders >= 3 && *rc::gen::arbitrary<bool>();
          driver.Heal(NodeId(leaves_one_out ? *rc::gen::inRange(1U, shape.founders + 1) : 0));
          RC_ASSERT(!driver.ledger().saw_malformed());
          CheckLastWritesWin(driver);
          CheckCopies(driver, shape.founders);
          if (!leaves_one_out) driver.CheckOrder(Driver::Order::kPerClient);
        });
}

bool CarriesRefresh(const Cluster::Packet& packet) {
  const auto* const gossip = std::get_if<EraGossip>(&packet.message.message);
  const auto* const sent = gossip == nullptr ? nullptr : std::get_if<EraEntries>(&gossip->message);
  return sent != nullptr && packet.from == NodeId(2) &&
         sent->before.seq.value() + sent->entries.size() > 1;
}

// The second node's log is past the delete's timestamp, and it acknowledges the delete, but its refresh is delayed.
TEST(Eras, ATombstoneOutlastsARefreshInFlight) {
  const NodeId one(1);
  const NodeId two(2);
  Driver driver({.founders = 2}, Mode::kEventual);
  Cluster& cluster = driver.cluster();
  const auto stores_key = [&](NodeId node) {
    return cluster.map(node).Raw(driver.state(node).space(), Table::kRow).contains("k");
  };
  ASSERT_TRUE(driver.Write(one, PutOp{"k", "session"}, kAllCopies));
  cluster.Isolate(two);
  ASSERT_TRUE(driver.Write(one, DeleteOp{"k"}));
  cluster.Pass(Milliseconds(5));
  ASSERT_TRUE(driver.Write(two, PutOp{"other", "later"}));
  cluster.Heal();
  cluster.Cut(one, two);
  cluster.Run(Milliseconds(300));  // the first node receives that write
  cluster.Isolate(two);
  ASSERT_TRUE(driver.Write(two, ExpireOp{"k", {Ttl::Kind::kRelative, 60'000}}));
  cluster.Heal();
  for (int round = 0; round < 300; ++round) {
    cluster.Pass(Milliseconds(10));
    while (cluster.Sync(one) || cluster.Sync(two) || cluster.Work(one) || cluster.Work(two) ||
           !cluster.packets().empty()) {
      if (!cluster.packets().empty() && CarriesRefresh(cluster.packets().front())) {
        cluster.Drop(0);
      } else {
        cluster.Deliver(0);
      }
    }
  }
  EXPECT_TRUE(stores_key(one) && stores_key(two));
  cluster.Run(Seconds(3));
  driver.Heal();
  EXPECT_FALSE(stores_key(one) || stores_key(two));
}

}  // namespace
}  // namespace quorate::property::era_property_test
