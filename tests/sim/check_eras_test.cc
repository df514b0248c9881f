// The checkers of eventual namespaces bite: each test tells them of a replica that does what it may not.
#include <gtest/gtest.h>

#include "engine/eventual/collect.h"
#include "engine/eventual/token.h"
#include "sim/check/eras/checkers.h"
#include "sim/history/connection_request.h"
#include "tests/engine/txn_testing.h"

namespace quorate::sim::check_eras_test {
namespace {

constexpr GroupId kCarts{4};
constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr OriginId kOne{1};

OriginEntry PutEntry(std::uint64_t stamp, std::string_view key, std::string_view value) {
  const EventualWrite write{.key = key, .value = value, .expiry_ms = 0, .replaced = {}};
  return {Stamp(stamp), Payload(EncodeWrites(std::span(&write, 1)))};
}

VersionVector Vector(std::uint64_t of_one) {
  VersionVector vector;
  vector.Raise(kOne, OriginSeq(of_one));
  return vector;
}

class EraChecks : public ::testing::Test {
 protected:
  EraChecks() {
    LogStart start;
    start.configuration = ConfigurationOf({kA, kB, NodeId(3)});
    start.mode.mode = Mode::kEventual;
    for (const NodeId node : {kA, kB}) {
      eras.OnBoot(node, {});
      eras.OnWrite(node, PersistSeq(1), ResetLog{kCarts, start});
    }
  }

  std::string found() const { return verdicts.found() ? verdicts.first()->id : ""; }
  void Append(NodeId node, std::uint64_t write, std::uint64_t first, OriginEntry entry) {
    eras.OnWrite(node, PersistSeq(write), AppendOrigin{kCarts, 0, kOne, OriginSeq(first), {entry}});
  }
  // A makes entry 1, which says k = v.
  void Make() {
    Append(kA, 2, 1, PutEntry(70, "k", "v"));
    eras.record.OnDurable(kA, PersistSeq(2));
  }
  void Ask(NodeId node, std::uint64_t id, RequestKind kind, std::string payload, Token token = {},
           Copies copies = kOneCopy, ReadLevel level = ReadLevel::kLocal) {
    ClientRequest request;
    request.read_level = level;
    request.id = RequestId(id);
    request.group = kCarts;
    request.kind = kind;
    request.payload = Payload(std::move(payload));
    request.copies = copies;
    request.token = Payload(Encode(token));
    eras.clients.OnRequest(node, request);
  }
  void AskPut(NodeId node, std::uint64_t id, Token token = {}, Copies copies = kOneCopy) {
    Ask(node, id, RequestKind::kWrite, OpsTxn({PutOp{"k", "v"}}), token, copies);
  }
  void AskGet(NodeId node, std::uint64_t id, Token token = {},
              ReadLevel level = ReadLevel::kLocal) {
    Ask(node, id, RequestKind::kRead, GetTxn("k"), token, kOneCopy, level);
  }
  void Tell(NodeId node, std::uint64_t id, const OpResult& result, VersionVector shown) {
    Outcome outcome{.kind = OutcomeKind::kDone,
                    .refusal = Refusal::kNone,
                    .serial = {},
                    .result = Payload(EncodeReply(ReplyToBatch({{.results = {result}}})))};
    outcome.token = Payload(Encode(Token{0, std::move(shown)}));
    eras.clients.OnReply(node, RequestId(id), outcome);
  }
  static OpResult Shows(Version version, std::uint64_t expiry_ms = 0) {
    return {.number = 1, .version = version, .expiry_ms = expiry_ms, .value = "v"};
  }

  Verdicts verdicts;
  EraCheckers eras{verdicts};
};

TEST_F(EraChecks, ARepairWritesTheEntryThatWasMade) {
  Make();
  eras.OnWrite(kA, PersistSeq(3), RepairOrigin{kCarts, 0, kOne, {}, {PutEntry(70, "k", "v")}});
  EXPECT_EQ(found(), "");
  eras.OnWrite(kA, PersistSeq(4), RepairOrigin{kCarts, 0, kOne, {}, {PutEntry(70, "k", "w")}});
  EXPECT_EQ(found(), "REPAIR-3");
}

TEST_F(EraChecks, ARefreshMayRepeatOnlyTheInjectedBitFlip) {
  const auto refresh = [&](std::uint64_t seq, std::string_view value) {
    EventualWrite write{.key = "k", .value = value, .expiry_ms = 0, .replaced = {}};
    write.is_refresh = true;
    write.value_version = {0, 70, 1};
    Append(kA, seq + 1, seq, {Stamp(70 + seq), Payload(EncodeWrites(std::span(&write, 1)))});
  };
  Make();
  eras.record.planted.OnPlanted(kA, kCarts);
  refresh(2, "w");
  EXPECT_EQ(found(), "");
  refresh(3, "x");
  EXPECT_EQ(found(), "CONN-6");
}

TEST_F(EraChecks, ALogThatIsNotSealedIsNotDeleted) {
  Make();
  eras.OnWrite(kA, PersistSeq(3), DeleteOrigin{kCarts, 0, kOne});
  EXPECT_EQ(found(), "FORK-2");
}

TEST_F(EraChecks, ARestoredNodeMayNotReuseASequenceNumber) {
  Make();
  Append(kB, 2, 1, PutEntry(70, "k", "v"));
  eras.record.OnDurable(kB, PersistSeq(2));
  eras.OnRestored(kA, kCarts, {}, {});
  eras.OnBoot(kA, {});
  Append(kA, 3, 1, PutEntry(80, "k", "w"));
  EXPECT_EQ(found(), "SW-20");
}

// Only A holds a write that it has acknowledged.
class RemovalChecks : public EraChecks {
 protected:
  RemovalChecks() {
    AskPut(kA, 1);
    Make();
    Tell(kA, 1, {}, Vector(1));
  }
  std::string RemoveA() {
    Configuration rest = ConfigurationOf({kB, NodeId(3)});
    rest.epoch = 1;
    eras.OnMembers(kCarts, rest);
    return found();
  }
};

TEST_F(RemovalChecks, TheLeaversDiskIsNoCopy) { EXPECT_EQ(RemoveA(), "MEMBER-3"); }

TEST_F(RemovalChecks, AHandoverPasses) {
  Append(kB, 2, 1, PutEntry(70, "k", "v"));
  eras.record.OnDurable(kB, PersistSeq(2));
  EXPECT_EQ(RemoveA(), "");
}

TEST_F(RemovalChecks, ALostMemberTakesItsWritesAlong) {
  eras.record.disks.OnLost(kA);
  EXPECT_EQ(RemoveA(), "");
}

// A and B hold a write, and a switch ends the era with it. A acknowledges it only after both have dropped the era's logs.
class EndedEraChecks : public EraChecks {
 protected:
  void LeaveOutTheThirdMember() {
    eras.record.history.At({kCarts, 0}).latest_mode.absent = {NodeId(3)};
  }
  std::string AcknowledgeAfterTheEnd(Copies copies) {
    AskPut(kA, 1, {}, copies);
    Make();
    Append(kB, 2, 1, PutEntry(70, "k", "v"));
    eras.record.OnDurable(kB, PersistSeq(2));
    eras.OnEnded({kCarts, 0}, Index(9), Vector(1));
    for (const NodeId node : {kA, kB}) {
      eras.OnWrite(node, PersistSeq(3), DropEra{kCarts, 0});
      eras.record.OnDurable(node, PersistSeq(3));
    }
    EXPECT_EQ(found(), "");
    Tell(kA, 1, {}, Vector(1));
    return found();
  }
};

TEST_F(EndedEraChecks, AWriteForAllLacksTheAbsenteesCopy) {
  LeaveOutTheThirdMember();
  EXPECT_EQ(AcknowledgeAfterTheEnd(kAllCopies), "SW-7");
}

TEST_F(EndedEraChecks, AWriteForThreeLacksTheAbsenteesCopy) {
  LeaveOutTheThirdMember();
  EXPECT_EQ(AcknowledgeAfterTheEnd(Copies(3)), "SW-7");
}

TEST_F(EndedEraChecks, DroppedLogsCountForAQuorum) {
  LeaveOutTheThirdMember();
  EXPECT_EQ(AcknowledgeAfterTheEnd(kQuorumOfCopies), "");
}

TEST_F(EndedEraChecks, AllRemainingMembersAreEnoughAfterARemoval) {
  Configuration rest = ConfigurationOf({kA, kB});
  rest.epoch = 1;
  eras.OnMembers(kCarts, rest);
  EXPECT_EQ(AcknowledgeAfterTheEnd(Copies(3)), "");
}

TEST_F(EraChecks, WhatIsRightPasses) {
  AskPut(kA, 1);
  Make();
  Tell(kA, 1, {}, Vector(1));
  AskGet(kA, 2, {0, Vector(1)});
  Tell(kA, 2, Shows({0, 70, 1}), Vector(1));
  Append(kB, 2, 1, PutEntry(70, "k", "v"));
  eras.record.OnDurable(kB, PersistSeq(2));
  eras.OnGossipLeft(kB, kCarts, {0, EraHave{.have = Vector(1)}});
  eras.OnState(kA, {kCarts, 0}, Vector(1), Index(3), Digest{5});
  eras.OnState(kB, {kCarts, 0}, Vector(1), Index(3), Digest{5});
  eras.acknowledgements.CheckNoneIsLost();
  EXPECT_EQ(found(), "");
}

TEST_F(EraChecks, AnEraEndsWithAllThatWasHeld) {
  Make();
  eras.OnGossipLeft(kA, kCarts, {0, EraHave{.have = Vector(1)}});
  eras.OnEnded({kCarts, 0}, Index(9), {});
  EXPECT_EQ(found(), "SW-4");
}

TEST_F(EraChecks, AnEraEndsWithWhatWasAcknowledged) {
  AskPut(kA, 1);
  Make();
  Tell(kA, 1, {}, Vector(1));
  eras.OnEnded({kCarts, 0}, Index(9), {});
  EXPECT_EQ(found(), "SW-7");
}

TEST_F(EraChecks, TheNextEraBeginsWithTheMergeOfTheCut) {
  Make();
  const std::vector<ReplyRow> rows = eras.OnEnded({kCarts, 0}, Index(9), Vector(1)).rows;
  ASSERT_EQ(rows.size(), 1u);
  EXPECT_EQ(rows[0].value, "v");
  EXPECT_EQ(found(), "");
}

TEST_F(EraChecks, ARowIsLeftOutOnceItIsOverAndNotBefore) {
  const EventualWrite write{.key = "k", .value = "v", .expiry_ms = 100, .replaced = {}};
  const Version version{0, 70, 1};
  const auto read = [&](std::uint64_t date_ms, const OpResult& reply) {
    AskGet(kA, date_ms);
    eras.clients.OnQuery(kA, RequestId(date_ms), date_ms);
    Tell(kA, date_ms, reply, Vector(1));
  };
  Append(kA, 2, 1, {Stamp(70), Payload(EncodeWrites(std::span(&write, 1)))});
  eras.record.OnDurable(kA, PersistSeq(2));
  read(99, Shows(version, 100));
  read(100, {.status = OpStatus::kNotFound});
  EXPECT_EQ(found(), "");
  read(98, {.status = OpStatus::kNotFound});
  ASSERT_EQ(found(), "CONN-6");
  EXPECT_TRUE(verdicts.first()->what.ends_with(R"("k"@0.70.1="v" until 100)"))
      << verdicts.first()->what;
}

TEST_F(EraChecks, ARowThatIsOverIsNotShown) {
  const EventualWrite write{.key = "k", .value = "v", .expiry_ms = 100, .replaced = {}};
  Append(kA, 2, 1, {Stamp(70), Payload(EncodeWrites(std::span(&write, 1)))});
  eras.record.OnDurable(kA, PersistSeq(2));
  AskGet(kA, 1);
  eras.clients.OnQuery(kA, RequestId(1), 100);
  Tell(kA, 1, Shows({0, 70, 1}, 100), Vector(1));
  EXPECT_EQ(found(), "CONN-6");
}

TEST_F(EraChecks, AnEntryIsNotSentBeforeItIsDurable) {
  Append(kA, 2, 1, PutEntry(70, "k", "v"));
  eras.OnGossipLeft(kA, kCarts, {0, EraEntries{kOne, {}, {PutEntry(70, "k", "v")}}});
  EXPECT_EQ(found(), "SW-20b");
}

TEST_F(EraChecks, ANumberStandsForOneEntry) {
  Make();
  Append(kB, 2, 1, PutEntry(70, "k", "other"));
  EXPECT_EQ(found(), "SW-20");
}

TEST_F(EraChecks, ANumberThatACrashFreedMayBeUsedAgain) {
  Append(kA, 2, 1, PutEntry(70, "k", "v"));
  eras.OnCrash(kA, PersistSeq(1));
  eras.OnBoot(kA, {});
  Append(kA, 1, 1, PutEntry(90, "k", "w"));
  EXPECT_EQ(found(), "");
}

TEST_F(EraChecks, StampsOfAnOriginRise) {
  Make();
  Append(kA, 3, 2, PutEntry(70, "k", "w"));
  EXPECT_EQ(found(), "SW-20");
}

TEST_F(EraChecks, AWriteFindsTheOneBeforeIt) {
  Make();
  Append(kA, 3, 2, PutEntry(80, "k", "w"));
  EXPECT_EQ(found(), "SW-20");
}

TEST_F(EraChecks, AWriteFindsWhatItsClientHasSeen) {
  Make();
  Append(kB, 2, 1, PutEntry(70, "k", "v"));
  AskPut(kB, 1, {0, Vector(1)});
  eras.OnWrite(kB, PersistSeq(3),
               AppendOrigin{kCarts, 0, OriginId(2), OriginSeq(1), {PutEntry(80, "k", "v")}});
  eras.record.OnDurable(kB, PersistSeq(3));
  VersionVector shown = Vector(1);
  shown.Raise(OriginId(2), OriginSeq(1));
  Tell(kB, 1, {}, shown);
  EXPECT_EQ(found(), "TOKEN-1");
}

TEST_F(EraChecks, AnEntryFarAheadOfTheDateIsNotTaken) {
  const Stamp late = FirstStampOf({Seconds(10).ns});
  Append(kA, 2, 1, PutEntry(late.value(), "k", "v"));
  // One that has just been agreed on is not held against a node.
  for (int step = 0; step < 2; ++step)
    eras.logs.OnClusterTime(kB, WallTime{Milliseconds(9499).ns}, MonoTime{});
  Append(kB, 2, 1, PutEntry(late.value(), "k", "v"));
  EXPECT_EQ(found(), "I-67");
}

TEST_F(EraChecks, WhatWasSaidToBeHeldIsHeldAfterARestart) {
  Make();
  eras.OnGossipLeft(kA, kCarts, {0, EraHave{.have = Vector(1)}});
  eras.OnCrash(kA, PersistSeq(2));
  Recovered recovered;
  recovered.groups.emplace_back().group = kCarts;
  recovered.groups.back().start.mode.mode = Mode::kEventual;
  eras.OnBoot(kA, recovered);
  EXPECT_EQ(found(), "SW-9");
}

TEST_F(EraChecks, AWriteForTwoIsNotAcknowledgedByOne) {
  AskPut(kA, 1, {}, Copies(2));
  Make();
  Tell(kA, 1, {}, Vector(1));
  EXPECT_EQ(found(), "SW-7");
}

TEST_F(EraChecks, AReadShowsTheMergeOfItsVector) {
  Make();
  const KvReply absent = ReplyToBatch({{.results = {{.status = OpStatus::kNotFound}}}});
  eras.clients.OnScanned(kA, {kCarts, 0}, Payload(GetTxn("k")), absent, Vector(1));
  EXPECT_EQ(found(), "SW-16");
}

TEST_F(EraChecks, NobodyIsShownLessThanItHasSeen) {
  Make();
  AskGet(kA, 1, {0, Vector(1)});
  Tell(kA, 1, {.status = OpStatus::kNotFound}, {});
  EXPECT_EQ(found(), "TOKEN-1");
}

TEST_F(EraChecks, AQuorumReadMissesNothingThatAMajorityHeld) {
  AskPut(kA, 1);
  Make();
  Append(kB, 2, 1, PutEntry(70, "k", "v"));
  eras.record.OnDurable(kB, PersistSeq(2));
  Tell(kA, 1, {}, Vector(1));
  AskGet(kB, 1, {}, ReadLevel::kQuorum);
  Tell(kB, 1, {.status = OpStatus::kNotFound}, {});
  EXPECT_EQ(found(), "TOKEN-2");
}

TEST_F(EraChecks, AWriteComesAfterWhatItsClientHasSeen) {
  Make();
  VersionVector two = Vector(1);
  two.Raise(OriginId(2), OriginSeq(1));
  eras.OnWrite(kB, PersistSeq(2),
               AppendOrigin{kCarts, 0, OriginId(2), OriginSeq(1), {PutEntry(60, "k", "v")}});
  eras.record.OnDurable(kB, PersistSeq(2));
  AskPut(kB, 1, {0, Vector(1)});
  Tell(kB, 1, {}, two);
  EXPECT_EQ(found(), "TOKEN-1");
}

TEST_F(EraChecks, ATokenForgetsNothing) {
  Make();
  Append(kB, 2, 1, PutEntry(70, "k", "v"));
  eras.OnWrite(kB, PersistSeq(3),
               AppendOrigin{kCarts, 0, OriginId(2), OriginSeq(1), {PutEntry(80, "k", "v")}});
  eras.record.OnDurable(kB, PersistSeq(3));
  AskPut(kB, 1, {0, Vector(1)});
  VersionVector own;
  own.Raise(OriginId(2), OriginSeq(1));
  Tell(kB, 1, {}, own);
  EXPECT_EQ(found(), "TOKEN-1");
}

TEST_F(EraChecks, EqualVectorsAreEqualStates) {
  Make();
  Append(kB, 2, 1, PutEntry(70, "k", "v"));
  eras.record.OnDurable(kB, PersistSeq(2));
  eras.OnState(kA, {kCarts, 0}, Vector(1), Index(3), Digest{5});
  eras.OnState(kB, {kCarts, 0}, Vector(1), Index(3), Digest{6});
  EXPECT_EQ(found(), "SW-16");
}

TEST_F(EraChecks, TombstonesStayWhileSomebodyLacksAnOlderEntry) {
  Make();
  Append(kB, 2, 1, PutEntry(70, "k", "v"));
  eras.record.OnDurable(kB, PersistSeq(2));
  eras.OnCollect(kA, kCarts, Encode(Collect{0, Stamp(69), Vector(1)}));
  EXPECT_EQ(found(), "");
  eras.OnCollect(kA, kCarts, Encode(Collect{0, Stamp(70), Vector(1)}));  // the third one lacks it
  EXPECT_EQ(found(), "SW-17");
}

TEST_F(EraChecks, NothingIsStampedWhereTombstonesAreGone) {
  eras.OnCollect(kA, kCarts, Encode(Collect{0, Stamp(70), {}}));
  Append(kA, 2, 1, PutEntry(71, "k", "v"));
  EXPECT_EQ(found(), "");
  eras.OnWrite(kB, PersistSeq(2),
               AppendOrigin{kCarts, 0, OriginId(2), OriginSeq(1), {PutEntry(70, "k", "w")}});
  EXPECT_EQ(found(), "SW-17");
}

TEST_F(EraChecks, EntriesAreKeptForWhoeverLacksThem) {
  Make();
  eras.OnWrite(kA, PersistSeq(3), DropOriginPrefix{kCarts, 0, kOne, {OriginSeq(1), Stamp(70), {}}});
  EXPECT_EQ(found(), "SW-17");
}

TEST_F(EraChecks, ALostMemberStaysLostAfterItsDiskIsWiped) {
  Make();
  eras.record.disks.OnLost(kA);
  eras.OnWiped(kA);
  eras.OnCollect(kB, kCarts, Encode(Collect{0, Stamp(70), {}}));
  EXPECT_EQ(found(), "");
}

TEST_F(EraChecks, WhoHasFoundItsRowsToBeOthersReadsNone) {
  const auto ask = [&](std::uint64_t id) {
    AskGet(kA, id);
    eras.clients.OnQuery(kA, RequestId(id), 0);
  };
  Make();
  eras.convergence.OnGossip(kA, kCarts, {0, EraHave{}});
  ask(1);
  EXPECT_EQ(found(), "");
  eras.convergence.OnGossip(kA, kCarts, {0, EraHave{.have = {}, .spoiled = true}});
  eras.convergence.OnStateChosen(kA, kCarts);
  ask(2);
  EXPECT_EQ(found(), "");
  eras.convergence.OnGossip(kA, kCarts, {0, EraHave{.have = {}, .spoiled = true}});
  ask(3);
  EXPECT_EQ(found(), "SW-16");
}

TEST_F(EraChecks, EntriesGoWhenTheyAreManyAndOneMajorityHoldsAllThatEverWent) {
  EraOptions options;
  options.keep_most = 1;
  EraCheckers strict(verdicts, options);
  const OriginId two(2);
  ResetLog born{kCarts, {}};
  born.start.configuration = ConfigurationOf({kA, kB, NodeId(3)});
  born.start.mode.mode = Mode::kEventual;
  const auto write = [&](NodeId node, const LogRecord& record) {
    strict.OnWrite(node, PersistSeq(1), record);
    strict.record.OnDurable(node, PersistSeq(1));
  };
  const auto drop = [&](OriginId origin) {
    write(kA, DropOriginPrefix{kCarts, 0, origin, {OriginSeq(1), Stamp(70), {}}});
  };
  for (const NodeId node : {kA, kB, NodeId(3)}) write(node, born);
  const AppendOrigin first{
      kCarts, 0, kOne, OriginSeq(1), {PutEntry(70, "k", "v"), PutEntry(71, "m", "w")}};
  const AppendOrigin second{
      kCarts, 0, two, OriginSeq(1), {PutEntry(70, "l", "v"), PutEntry(72, "n", "w")}};
  write(kA, first);
  write(kB, second);
  write(kA, second);
  write(NodeId(3), first);
  drop(kOne);  // it stands on A and C
  EXPECT_EQ(found(), "");
  drop(two);  // and this one on A and B
  EXPECT_EQ(found(), "SW-17");
}

TEST_F(EraChecks, WhoSkipsEntriesDoesNotSayThatItHoldsThem) {
  Make();
  const DropOriginPrefix skip{kCarts, 0, kOne, {OriginSeq(1), Stamp(70), {}}, true};
  eras.OnWrite(NodeId(3), PersistSeq(2), skip);
  eras.record.OnDurable(NodeId(3), PersistSeq(2));
  eras.OnGossipLeft(NodeId(3), kCarts, {0, EraHave{}});
  EXPECT_EQ(found(), "");
  eras.OnGossipLeft(NodeId(3), kCarts, {0, EraHave{.have = Vector(1)}});
  EXPECT_EQ(found(), "SW-20b");
}

}  // namespace
}  // namespace quorate::sim::check_eras_test
