// Eventual namespaces over real hosts: writable under partition, equal afterwards, and honest about what they refuse.
#include <gtest/gtest.h>

#include <algorithm>

#include "engine/eventual/era_members.h"
#include "engine/eventual/token.h"
#include "engine/kv/owned_txn.h"
#include "tests/cluster/cluster.h"

namespace quorate::eventual_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};

class Eventual : public testing::Test {
 protected:
  explicit Eventual(const Options& options = Cluster::TestOptions()) : cluster(3, options) {
    cluster.Run(Seconds(1));
    const RequestId created =
        cluster.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                    EncodeCatalogueCommand(CreateNamespace{"carts", Mode::kEventual}));
    cluster.Run(Seconds(1));
    const CatalogueReply reply =
        DecodeCatalogueReply(cluster.AnswerTo(created)->outcome.result.bytes()).value();
    EXPECT_EQ(reply.status, CatalogueStatus::kCreated);
    carts = reply.number;
  }

  ClientRequest Write(const std::string& command) const {
    ClientRequest request;
    request.group = carts;
    request.kind = RequestKind::kWrite;
    request.payload = Payload(command);
    return request;
  }
  ClientRequest Read(std::string_view key) const {
    ClientRequest request;
    request.group = carts;
    request.kind = RequestKind::kRead;
    request.payload = Payload(GetTxn(key));
    return request;
  }
  Outcome Done(RequestId request) {
    const Cluster::Answer* answer = cluster.AnswerTo(request);
    return answer == nullptr ? Outcome{} : answer->outcome;
  }
  Outcome Do(NodeId node, const ClientRequest& request) {
    const RequestId id = cluster.Ask(node, request);
    cluster.Settle();
    return Done(id);
  }
  std::optional<std::string> ValueAt(NodeId node, std::string_view key) {
    const Outcome outcome = Do(node, Read(key));
    EXPECT_EQ(outcome.kind, OutcomeKind::kDone);
    return ValueIn(outcome.result);
  }

  WriterId WriterOf(NodeId node) { return cluster.host(node)->replica().writer(); }

  // The digest of a state without any row is 0.
  bool HoldsNothing(NodeId node) {
    return cluster.host(node)->machine(carts)->digest() == Digest{};
  }

  Cluster cluster;
  GroupId carts;
};

TEST_F(Eventual, AWriteAtOneNodeIsSeenAtAll) {
  const Outcome written = Do(kB, Write(PutTxn("k", "v")));
  ASSERT_EQ(written.kind, OutcomeKind::kDone);
  const TxnResult reply = TxnResultOf(written.result);
  EXPECT_EQ(reply.status, ReplyStatus::kOk);
  EXPECT_EQ(reply.results.at(1).version.origin, 2);
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(ValueAt(node, "k"), "v");
}

TEST_F(Eventual, WhoIsCutOffGoesOnAndAllAreEqualAfterwards) {
  cluster.Isolate(kA);
  EXPECT_EQ(Do(kA, Write(PutTxn("a", "1"))).kind, OutcomeKind::kDone);
  EXPECT_EQ(Do(kB, Write(PutTxn("b", "2"))).kind, OutcomeKind::kDone);
  EXPECT_EQ(Do(kC, Write(DeleteTxn("b"))).kind, OutcomeKind::kDone);
  EXPECT_EQ(ValueAt(kA, "b"), std::nullopt);
  EXPECT_EQ(ValueAt(kB, "a"), std::nullopt);
  cluster.Heal();
  cluster.Run(Seconds(3));
  const Digest digest = cluster.host(kA)->machine(carts)->digest();
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_EQ(ValueAt(node, "a"), "1");
    EXPECT_EQ(ValueAt(node, "b"), std::nullopt);
    EXPECT_EQ(cluster.host(node)->machine(carts)->digest(), digest);
  }
}

TEST_F(Eventual, AWriteForAQuorumIsUnknownWhereThereIsNone) {
  cluster.Isolate(kA);
  ClientRequest request = Write(PutTxn("k", "v"));
  request.copies = kQuorumOfCopies;
  const RequestId asked = cluster.Ask(kA, request);
  cluster.Settle();
  EXPECT_EQ(cluster.AnswerTo(asked), nullptr);
  cluster.Run(Seconds(3));
  EXPECT_EQ(Done(asked).kind, OutcomeKind::kUnknown);
  cluster.Heal();
  cluster.Run(Seconds(3));
  EXPECT_EQ(ValueAt(kC, "k"), "v") << "what is unknown may spread, and does";
  EXPECT_EQ(Do(kA, request).kind, OutcomeKind::kDone);
}

TEST_F(Eventual, WhatAsksWhatStandsThereIsRefusedWithTheReason) {
  for (const std::string& command :
       {PutIfTxn(IfValue("k", "old"), "v"), PutIfTxn(IfAbsent("k"), "v"), IncrementTxn("k", 1),
        PutIfTxn(IfVersion("k", {}), "v"),
        OpsTxn({ExpireOp{.key = "k", .ttl = TtlUntil(1), .if_later = true}}),
        OpsTxn({PutOp{"k", "v"}}, {IfAbsent("k")})}) {
    const Outcome outcome = Do(kA, Write(command));
    EXPECT_EQ(outcome.kind, OutcomeKind::kNotApplied);
    EXPECT_EQ(outcome.refusal, Refusal::kWrongMode);
  }
  ClientRequest opening;
  opening.group = carts;
  opening.kind = RequestKind::kOpenSession;
  EXPECT_EQ(Do(kA, opening).refusal, Refusal::kWrongMode);
  EXPECT_EQ(ValueAt(kA, "k"), std::nullopt);
}

TEST_F(Eventual, ABatchTakesEffectAtOnce) {
  Do(kA, Write(PutTxn("b", "old")));
  const Outcome outcome =
      Do(kA, Write(OpsTxn({PutOp{"a", "1"}, DeleteOp{"b"}, PutOp{"a", "2"}, PutOp{"c", "3"}})));
  ASSERT_EQ(outcome.kind, OutcomeKind::kDone);
  EXPECT_EQ(TxnResultOf(outcome.result).results.size(), 4u);
  EXPECT_EQ(ValueAt(kC, "a"), "2");
  EXPECT_EQ(ValueAt(kC, "b"), std::nullopt);
  EXPECT_EQ(ValueAt(kC, "c"), "3");
}

TEST_F(Eventual, ATokenWaitsForWhatItsClientHasSeen) {
  cluster.Cut(kA, kB);
  cluster.Cut(kA, kC);
  const Outcome written = Do(kA, Write(PutTxn("k", "v")));
  ClientRequest read = Read("k");
  read.token = written.token;
  const RequestId asked = cluster.Ask(kB, read);
  cluster.Settle();
  EXPECT_EQ(cluster.AnswerTo(asked), nullptr) << "it has not come there";
  cluster.Heal();
  cluster.Run(Seconds(1));
  EXPECT_EQ(ValueIn(Done(asked).result), "v");
  Token seen;
  ASSERT_TRUE(Decode(Done(asked).token.bytes(), seen));
  EXPECT_EQ(seen.seen.Of(WriterOf(kA)), OriginSeq(1));
}

TEST_F(Eventual, TheTokenOfAWriteHoldsWhatItsClientHadSeen) {
  const Outcome first = Do(kA, Write(PutTxn("k", "v")));
  ClientRequest write = Write(PutTxn("k", "w"));
  write.token = first.token;
  Token seen;
  ASSERT_TRUE(Decode(Do(kB, write).token.bytes(), seen));
  EXPECT_EQ(seen.seen.Of(WriterOf(kA)), OriginSeq(1));
  EXPECT_EQ(seen.seen.Of(WriterOf(kB)), OriginSeq(1));
}

TEST_F(Eventual, ARangeOverWhatWasDeletedEndsWhereItGotTo) {
  const std::size_t most = KvLimits{}.max_range_rows;
  OwnedTxn all;
  for (std::size_t i = 0; i <= most; ++i) {
    all.Add(DeleteOp{"k" + std::to_string(100'000 + i)});
    if (all->then.size() < 100 && i < most) continue;
    ASSERT_EQ(Do(kA, Write(EncodeTxns({*all}))).kind, OutcomeKind::kDone);
    all.Clear();
  }
  Do(kA, Write(PutTxn("l", "v")));
  ClientRequest range = Read("");
  range.payload = Payload(RangeTxn("", "", 1));
  const OpResult first = TxnResultOf(Do(kA, range).result).results.at(0);
  EXPECT_TRUE(first.rows.empty());
  ASSERT_TRUE(first.value.has_value());
  range.payload = Payload(RangeTxn(*first.value, "", 1));
  const OpResult second = TxnResultOf(Do(kA, range).result).results.at(0);
  ASSERT_EQ(second.rows.size(), 1u);
  EXPECT_EQ(second.rows[0].value, "v");
}

TEST_F(Eventual, ATokenThatIsNotReachedInTimeIsTold) {
  ClientRequest read = Read("k");
  read.token = Payload(Encode(Token{0, [this] {
                                      VersionVector vector;
                                      vector.Raise(WriterOf(kC), OriginSeq(7));
                                      return vector;
                                    }()}));
  const RequestId asked = cluster.Ask(kA, read);
  cluster.Run(Seconds(3));
  EXPECT_EQ(Done(asked).kind, OutcomeKind::kNotApplied);
  EXPECT_EQ(Done(asked).refusal, Refusal::kBehind);
}

TEST_F(Eventual, AQuorumReadSeesWhatAQuorumHolds) {
  cluster.Isolate(kC);
  ClientRequest write = Write(PutTxn("k", "v"));
  write.copies = Copies(2);
  ASSERT_EQ(Do(kA, write).kind, OutcomeKind::kDone);
  cluster.Heal();
  EXPECT_EQ(ValueAt(kC, "k"), std::nullopt) << "nobody has told it yet";
  ClientRequest read = Read("k");
  read.read_level = ReadLevel::kQuorum;
  const RequestId asked = cluster.Ask(kC, read);
  cluster.Run(Seconds(1));
  EXPECT_EQ(ValueIn(Done(asked).result), "v");
}

TEST_F(Eventual, AcknowledgedWritesOutliveTheirNode) {
  Do(kA, Write(PutTxn("a", "1")));
  cluster.Isolate(kA);
  ASSERT_EQ(Do(kA, Write(PutTxn("b", "2"))).kind, OutcomeKind::kDone);
  cluster.Restart(kA);
  cluster.Heal();
  cluster.Run(Seconds(2));
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_EQ(ValueAt(node, "a"), "1");
    EXPECT_EQ(ValueAt(node, "b"), "2");
  }
}

TEST_F(Eventual, WhatWasDeletedLeavesNothingBehind) {
  Do(kA, Write(PutTxn("k", "v")));
  Do(kB, Write(DeleteTxn("k")));
  for (const NodeId node : {kA, kB, kC}) EXPECT_FALSE(HoldsNothing(node));
  cluster.Run(Seconds(30));
  for (const NodeId node : {kA, kB, kC}) EXPECT_TRUE(HoldsNothing(node));
}

// After a restart nobody knows whether something is left. One entry says that nothing is, and all stop looking.
TEST_F(Eventual, WhoWasRestartedLearnsFromTheLogThatNothingIsLeft) {
  Do(kA, Write(PutTxn("k", "v")));
  Do(kB, Write(DeleteTxn("k")));
  cluster.Run(Seconds(30));
  const Stamp deleted = cluster.host(kA)->replica().era(carts)->collector().horizon();
  EXPECT_GT(deleted, Stamp());
  for (const NodeId node : {kA, kB, kC}) cluster.Restart(node);
  cluster.Run(Seconds(30));
  for (const NodeId node : {kA, kB, kC})
    EXPECT_GE(cluster.host(node)->replica().era(carts)->collector().horizon(), deleted);
}

class EventualInParts : public Eventual {
 protected:
  EventualInParts() : Eventual(Small()) {}
  static Options Small() {
    Options options = Cluster::TestOptions();
    options.era.collect_most = 2;
    return options;
  }
};

TEST_F(EventualInParts, MuchThatWasDeletedGoesInPartsWithoutAPause) {
  const auto key = [](int i) { return "k" + std::to_string(i); };
  for (int i = 0; i < 20; ++i) Do(kA, Write(PutTxn(key(i), "v")));
  for (int i = 0; i < 20; ++i) {
    Do(kA, Write(DeleteTxn(key(i))));
    cluster.Run(Milliseconds(10));
  }
  cluster.Run(Seconds(16));  // it is looked at every five, and the third look finds all stable
  for (const NodeId node : {kA, kB, kC}) EXPECT_TRUE(HoldsNothing(node));
}

class EventualShortLogs : public Eventual {
 protected:
  EventualShortLogs() : Eventual(Short()) {}
  static Options Short() {
    Options options = Cluster::TestOptions();
    options.era.drop_every = 2;
    options.era.keep_most = 5;
    return options;
  }
  static std::string Key(int i) { return "k" + std::to_string(i); }
  const Era& EraAt(NodeId at) { return *cluster.host(at)->replica().era(carts); }
  const OriginLog& LogOf(WriterId origin, NodeId at) { return EraAt(at).logs().at(origin); }
  // Node C is away, and writes, while the others write so much that they do not keep it all.
  void MissMuch() {
    Do(kC, Write(PutTxn("early", "v")));
    cluster.Isolate(kC);
    Do(kC, Write(PutTxn("own", "before")));
    for (int i = 0; i < 20; ++i) {
      Do(kA, Write(PutTxn(Key(i), "v")));
      cluster.Run(Seconds(1));
    }
    cluster.Run(Seconds(10));
    ASSERT_GT(LogOf(WriterOf(kA), kA).dropped().seq, OriginSeq(5));
    ASSERT_GT(LogOf(WriterOf(kA), kB).dropped().seq, OriginSeq(5));
    ASSERT_LT(LogOf(WriterOf(kA), kB).dropped().seq, OriginSeq(16));
    Do(kC, Write(PutTxn("own", "meanwhile")));
  }
  void ExpectAllEverywhere() {
    const VersionVector all = EraAt(kA).logs().have();
    for (const NodeId node : {kA, kB, kC}) {
      EXPECT_EQ(EraAt(node).logs().have(), all);
      EXPECT_EQ(EraAt(node).logs().durable(), all);
      EXPECT_EQ(ValueAt(node, Key(0)), "v");
      EXPECT_EQ(ValueAt(node, Key(19)), "v");
      EXPECT_EQ(ValueAt(node, "own"), "meanwhile");
    }
  }
};

TEST_F(EventualShortLogs, WhoIsAwayForLongFillsNoLogsAndIsSentAStateWhenItIsBack) {
  MissMuch();
  cluster.Heal();
  cluster.Run(Seconds(5));
  ExpectAllEverywhere();
  Do(kC, Write(PutTxn("late", "v")));
  Do(kA, Write(PutTxn("late too", "v")));
  EXPECT_EQ(ValueAt(kA, "late"), "v");
  EXPECT_EQ(ValueAt(kC, "late too"), "v");
}

// It has forgotten by then what it had merged, and knows from its log alone that a state is to stand for what it lacks.
TEST_F(EventualShortLogs, WhoWaitsForAStateWaitsForItAfterARestart) {
  MissMuch();
  cluster.Heal();
  while (EraAt(kC).logs().have().Of(WriterOf(kA)) == OriginSeq()) cluster.Run(Milliseconds(1));
  EXPECT_EQ(EraAt(kC).logs().durable().Of(WriterOf(kA)), OriginSeq());
  EXPECT_EQ(ValueAt(kC, "own"), "meanwhile");  // it goes on with what it has
  cluster.Run(Milliseconds(1));
  cluster.Restart(kC);
  cluster.Run(Seconds(5));
  ExpectAllEverywhere();
}

// What it has missed it does not know, be it that something was deleted.
TEST_F(EventualShortLogs, WhoWasAwayPromisesForDeletesThatItHasMissed) {
  Do(kC, Write(PutTxn("k", "v")));
  cluster.Isolate(kC);
  Do(kA, Write(DeleteTxn("k")));
  const Stamp deleted = EraAt(kA).clock().last();
  for (int i = 0; i < 20; ++i) {
    Do(kA, Write(PutTxn(Key(i), "v")));
    cluster.Run(Seconds(1));
  }
  cluster.Heal();
  cluster.Run(Seconds(30));
  for (const NodeId node : {kA, kB, kC}) EXPECT_GE(EraAt(node).collector().horizon(), deleted);
}

TEST_F(EventualShortLogs, WhoIsAwayShortlyIsCaughtUpByEntries) {
  cluster.Isolate(kC);
  for (int i = 0; i < 4; ++i) Do(kA, Write(PutTxn(Key(i), "v")));
  cluster.Run(Seconds(20));
  EXPECT_EQ(LogOf(WriterOf(kA), kA).dropped().seq, OriginSeq());
  cluster.Heal();
  cluster.Run(Seconds(1));
  EXPECT_EQ(ValueAt(kC, Key(3)), "v");
  EXPECT_EQ(LogOf(WriterOf(kA), kC).dropped().seq, OriginSeq());
}

TEST_F(Eventual, AnOlderWriteOfWhoWasAwayBringsNothingBack) {
  cluster.Isolate(kC);
  Do(kC, Write(PutTxn("k", "old")));
  cluster.Run(Milliseconds(100));
  Do(kA, Write(PutTxn("k", "new")));
  Do(kA, Write(DeleteTxn("k")));
  cluster.Run(Seconds(30));
  EXPECT_FALSE(HoldsNothing(kA));  // what C may have written is not known
  cluster.Heal();
  cluster.Run(Seconds(30));
  for (const NodeId node : {kA, kB, kC}) {
    EXPECT_EQ(ValueAt(node, "k"), std::nullopt);
    EXPECT_TRUE(HoldsNothing(node));
  }
}

TEST_F(Eventual, WhereNothingIsDeletedNothingIsSaid) {
  Do(kA, Write(PutTxn("k", "v")));
  cluster.Run(Seconds(30));
  const VersionVector& held = cluster.host(kB)->replica().era(carts)->logs().have();
  EXPECT_EQ(held.origins().size(), 1u);  // no promises
  EXPECT_EQ(held.origins()[0].seq, OriginSeq(1));
}

TEST_F(Eventual, MoreReplicasThanThereAreIsRefused) {
  ClientRequest write = Write(PutTxn("k", "v"));
  write.copies = Copies(4);
  EXPECT_EQ(Do(kA, write).refusal, Refusal::kTooFew);
}

TEST_F(Eventual, WhoeverWaitsIsToldWhenTheNamespaceGoes) {
  cluster.Isolate(kA);
  ClientRequest write = Write(PutTxn("k", "v"));
  write.copies = kAllCopies;
  const RequestId waits = cluster.Ask(kB, write);
  cluster.Settle();
  ASSERT_EQ(cluster.AnswerTo(waits), nullptr);
  cluster.Ask(kB, RequestKind::kCatalogue, kSystemGroup,
              EncodeCatalogueCommand(DropNamespace{carts}));
  cluster.Run(Seconds(1));
  EXPECT_EQ(Done(waits).kind, OutcomeKind::kUnknown);
  EXPECT_EQ(Do(kB, Read("k")).refusal, Refusal::kNoSuchNamespace);
}

// An era without a replica around it: one call of it, and what it asks for by the end of the step.
struct LoneEra {
  template <class Act>
  EraOut Step(bool verified, const Act& act) {
    std::vector<OriginId> writers;
    for (const NodeId member : members)
      writers.push_back(OriginId(static_cast<OriginId::rep>(member.value())));
    EraOut out;
    EraContext context{.now = now,
                       .date = WallTime{1'700'000'000'000'000'000},
                       .verified = verified,
                       .options = options,
                       .members = members,
                       .voters = members,
                       .writers = writers,
                       .members_epoch = 0,
                       .write = PersistSeq(1),
                       .has_space = true,
                       .out = out};
    act(context);
    era.Finish(context);
    return out;
  }
  // As a node does that finds a tombstone at boot, and then meets node B.
  void StartWithTombstone() {
    era.Recover({}, true);
    Step(false, [&](EraContext& context) {
      era.Start(context);
      era.OnLinkUp(context, kB);
      era.OnMessage(context, kB, EraHave{.have = {}});
    });
  }
  EraOut Look(bool verified) {
    now = now + options.collect_every;
    return Step(verified, [&](EraContext& context) { era.OnTimer(context); });
  }

  Era era;
  NodeSet members;
  EraOptions options = {};
  MonoTime now{1};
};

// After an unnoticed restore, two leaders of one term can have sealed different logs at one index.
TEST(EraAlone, ALogThatAPeerListsDespiteAnEqualSealIsSealedAgain) {
  const WriterId writer(OriginId(2));
  const auto sealed_at = [&](Index index, bool has_writer) {
    LogEnds ends;
    if (has_writer) ends.Set(writer, {OriginSeq(7), Stamp(7), {}});
    return VersionVector(std::make_shared<const SealedLogs>(SealedLogs{index, ends}));
  };
  const auto seals_after = [&](Index seal_of_peer, OriginSeq listed) {
    LoneEra lone{.era = Era(kA, OriginId(1), 0, {}, Stamp()), .members = {kA, kB}};
    lone.Step(true, [&](EraContext& context) { lone.era.Start(context); });
    lone.era.OnCoverage({.covered = sealed_at(Index(9), true)});
    VersionVector have = sealed_at(seal_of_peer, false);
    have.Raise(writer, listed);
    std::string bytes;
    Encoder encoder(bytes);
    Encode(have, encoder);
    Decoder decoder(bytes);
    const EraOut out = lone.Step(true, [&](EraContext& context) {
      context.leads = true;
      lone.era.OnLinkUp(context, kB);
      lone.era.OnMessage(context, kB, EraHave{.have = DecodeVector(decoder)});
    });
    return out.release ? out.release->seals.size() : 0;
  };
  EXPECT_EQ(seals_after(Index(9), OriginSeq(7)), 1U);
  EXPECT_EQ(seals_after(Index(9), OriginSeq()), 0U);
  EXPECT_EQ(seals_after(Index(8), OriginSeq(7)), 0U) << "it has yet to apply the seal";
}

// What stands with one majority for one origin, and with another one for the other, is all with nobody but this node.
TEST(EraAlone, ReleasesWhatOneMajorityHoldsOfEveryOrigin) {
  EraOptions options;
  options.keep_most = 1;
  options.drop_every = 2;
  const auto log = [](OriginId origin) {
    return RecoveredOrigin{.origin = origin,
                           .dropped = {},
                           .last = {OriginSeq(10), Stamp(7), {}},
                           .merged = OriginSeq(10)};
  };
  const auto holds = [](std::uint64_t second, std::uint64_t third) {
    VersionVector have;
    have.Raise(OriginId(2), OriginSeq(second));
    have.Raise(OriginId(3), OriginSeq(third));
    return have;
  };
  const auto released = [&](Index applied_at_b) {
    LoneEra lone{.era = Era(kA, OriginId(1), 0, {log(OriginId(2)), log(OriginId(3))}, Stamp()),
                 .members = {kA, kB, kC},
                 .options = options};
    lone.Step(true, [&](EraContext& context) { lone.era.Start(context); });
    lone.era.NoteRows(Digest{1}, Index(5));
    lone.Step(true, [&](EraContext& context) {
      lone.era.OnMessage(context, kB, EraHave{.have = holds(10, 2), .applied = applied_at_b});
      lone.era.OnMessage(context, kC, EraHave{.have = holds(3, 9), .applied = Index(5)});
    });
    const std::optional<Release> release = lone.Look(true).release;
    return release ? release->upto : VersionVector();
  };
  EXPECT_EQ(released(Index(5)), holds(9, 2));
  // It may lack what was released by an entry that it has not come to.
  EXPECT_EQ(released(Index(4)), holds(3, 9));
}

// A release can commit even if its proposer crashes and loses its unsynced entries.
TEST(EraAlone, CountsOnlyDurableEntriesAsRetained) {
  const RecoveredOrigin own{.origin = OriginId(1),
                            .dropped = {},
                            .last = {OriginSeq(10), Stamp(7), {}},
                            .merged = OriginSeq(10)};
  LoneEra lone{.era = Era(kA, own.origin, 0, {own}, Stamp()), .members = {kA, kB, kC}};
  lone.options.keep_most = 3;
  lone.options.drop_every = 2;
  lone.Step(true, [&](EraContext& context) { lone.era.Start(context); });
  const EraOut out = lone.Step(true, [&](EraContext& context) {
    lone.era.OnMessage(context, kB, EraHave{.have = lone.era.logs().durable()});
    lone.era.OnWrite(context,
                     {.request = RequestId(1), .command = {}, .seen = {}, .deadline = kNever});
  });
  ASSERT_EQ(out.prepares.size(), 1u);
  lone.Step(true, [&](EraContext& context) {
    lone.era.OnPrepared(context, out.prepares[0].stamp, Payload(EncodeWrites({})), {});
  });
  ASSERT_EQ(lone.era.logs().have().Of(own.origin), OriginSeq(11));
  const auto released = [&] { return lone.Look(true).release.value().upto.Of(own.origin); };
  EXPECT_EQ(released(), OriginSeq(7));
  lone.era.OnPersisted(PersistSeq(1));
  EXPECT_EQ(released(), OriginSeq(8));
}

// Nobody asked for a promise. One by a wall clock that runs ahead would keep the node from writing until that date.
TEST(EraAlone, PromisesOnlyByADateThatAMajorityAgreesOn) {
  const RecoveredOrigin other{.origin = OriginId(2),
                              .dropped = {},
                              .last = {OriginSeq(1), Stamp(7), {}},
                              .merged = OriginSeq(1)};
  LoneEra lone{.era = Era(kA, OriginId(1), 0, {other}, Stamp()), .members = {kA, kB}};
  lone.StartWithTombstone();
  EXPECT_EQ(lone.Look(false).appends.size(), 0u);
  EXPECT_EQ(lone.Look(true).appends.size(), 1u);
}

TEST(EraAlone, PromisesNothingDuringAReplay) {
  const RecoveredOrigin other{.origin = OriginId(2),
                              .dropped = {},
                              .last = {OriginSeq(1), Stamp(7), {}},
                              .merged = OriginSeq(1)};
  LoneEra lone{.era = Era(kA, OriginId(1), 0, {other}, Stamp()), .members = {kA, kB}};
  lone.StartWithTombstone();
  lone.now = lone.now + lone.options.collect_every;
  const EraOut out = lone.Step(true, [&](EraContext& context) {
    context.only_wanted = true;
    lone.era.OnTimer(context);
  });
  EXPECT_TRUE(out.appends.empty());
  EXPECT_EQ(lone.Look(true).appends.size(), 1u);
}

// It was told by another member that nothing of these is kept any more, and says nothing of this origin until a state stands for
// them: it acknowledges none of what is pushed, and has to ask for what follows.
TEST(EraAlone, ServesItsOwnEntriesToWhoSaysThatItHoldsLessThanItDoes) {
  LoneEra lone{.era = Era(kA, OriginId(1), 0, {}, Stamp()), .members = {kA, kB}};
  lone.Step(true, [&](EraContext& context) { lone.era.Start(context); });
  for (std::uint64_t i = 1; i <= 10; ++i) {
    const EraOut out = lone.Step(true, [&](EraContext& context) {
      lone.era.OnWrite(context,
                       {.request = RequestId(i), .command = {}, .seen = {}, .deadline = kNever});
    });
    ASSERT_EQ(out.prepares.size(), 1u);
    lone.Step(true, [&](EraContext& context) {
      lone.era.OnPrepared(context, out.prepares[0].stamp, Payload(EncodeWrites({})), {});
    });
  }
  const auto up_to = [](std::uint64_t seq) {
    VersionVector have;
    have.Raise(OriginId(1), OriginSeq(seq));
    return have;
  };
  lone.Step(true, [&](EraContext& context) {
    lone.era.OnMessage(context, kB, EraHave{.have = up_to(3)});
    lone.era.OnLinkUp(context, kB);
  });
  const EraOut out = lone.Step(true, [&](EraContext& context) {
    lone.era.OnMessage(context, kB, EraHave{.have = up_to(3)});
    lone.era.OnMessage(context, kB, EraPull{up_to(8)});
  });
  const bool served = std::any_of(out.tells.begin(), out.tells.end(), [](const auto& tell) {
    const auto* entries = std::get_if<EraEntries>(&tell.message);
    return entries != nullptr && entries->before.seq == OriginSeq(8);
  });
  EXPECT_TRUE(served);
}

// A snapshot can seal the own log of a restored node while its entries are in flight.
TEST(EraAlone, CancelsTheResendTimerForAPeerThatIsAheadOfTheOwnLog) {
  LoneEra lone{.era = Era(kA, OriginId(1), 0, {}, Stamp()), .members = {kA, kB}};
  lone.StartWithTombstone();
  EraCore core = lone.era.core();
  EraHave report;
  report.have.Raise(OriginId(1), OriginSeq(5));
  core.reports.Record(kB, report);
  EntrySender sender;
  sender.SetPeers({kB});
  sender.window(kB).OnSent(lone.now, OriginSeq(1));
  ASSERT_NE(sender.window(kB).resend_at(), kNever);
  lone.Step(true, [&](EraContext& context) { sender.Send(context, core, *core.reports.Find(kB)); });
  EXPECT_EQ(sender.window(kB).resend_at(), kNever);
}

TEST(EraAlone, ASkipIsPassedOnOnlyAfterItsWrite) {
  LoneEra lone{.era = Era(kA, OriginId(1), 0, {}, Stamp()), .members = {kA, kB, kC}};
  lone.Step(true, [&](EraContext& context) {
    lone.era.Start(context);
    for (const NodeId peer : {kB, kC}) lone.era.OnLinkUp(context, peer);
  });
  const OriginPlace oldest{OriginSeq(5), Stamp(7), {}};
  const EraOut out = lone.Step(true, [&](EraContext& context) {
    lone.era.OnMessage(context, kB, EraEntries{OriginId(2), oldest, {}, true});
    lone.era.OnMessage(context, kC, EraPull{});
  });
  const auto passed_on = std::ranges::find_if(out.tells, [&](const auto& tell) {
    const auto* entries = std::get_if<EraEntries>(&tell.message);
    return entries != nullptr && entries->before == oldest;
  });
  ASSERT_NE(passed_on, out.tells.end());
  EXPECT_EQ(passed_on->after, PersistSeq(1));
}

// A log may go on behind entries that are not kept any more. Whoever sends what follows them holds none of them for it: a
// release that counted on them would leave them with this node alone.
TEST(EraAlone, WhoSendsEntriesHoldsOnlyThoseBeforeThemThatItSaidItHolds) {
  const RecoveredOrigin other{.origin = OriginId(2),
                              .dropped = {},
                              .last = {OriginSeq(10), Stamp(7), {}},
                              .merged = OriginSeq(10)};
  LoneEra lone{.era = Era(kA, OriginId(1), 0, {other}, Stamp()), .members = {kA, kB}};
  lone.Step(true, [&](EraContext& context) { lone.era.Start(context); });
  const auto held_after = [&](std::uint64_t said) {
    VersionVector have;
    have.Raise(OriginId(2), OriginSeq(said));
    lone.Step(true, [&](EraContext& context) {
      lone.era.OnMessage(context, kB, EraHave{.have = have});
      const OriginEntry entry{Stamp(8 + said), Payload(EncodeWrites({}))};
      lone.era.OnMessage(
          context, kB,
          EraEntries{OriginId(2), lone.era.logs().at(OriginId(2)).last(), {entry}, false});
    });
    return HeldTogether(lone.era.core(), {kB}, 0)->Of(OriginId(2));
  };
  EXPECT_EQ(held_after(3), OriginSeq(3));
  EXPECT_EQ(held_after(11), OriginSeq(12));
}

}  // namespace
}  // namespace quorate::eventual_test
