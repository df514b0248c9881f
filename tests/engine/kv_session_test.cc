#include <gtest/gtest.h>

#include "tests/engine/kv_testing.h"

namespace quorate::kv_session_test {
namespace {

using S = ReplyStatus;

KvLimits Small() {
  KvLimits limits;
  limits.max_sessions = 3;
  limits.session_window = 4;
  limits.session_window_bytes = 100;
  return limits;
}

TEST(KvSession, IsNamedByTheIndexOfTheEntryThatOpenedIt) {
  Bed bed;
  bed.Do(PutTxn("a", "1"));
  const ApplyResult opened = bed.ApplyOne(OpenEntry());
  EXPECT_EQ(opened.index, Index(2));
  EXPECT_EQ(opened.took_effect, Index(2));
  EXPECT_TRUE(opened.reply.empty());
  EXPECT_EQ(bed.machine.session_count(), 1u);
  EXPECT_EQ(bed.Do(PutTxn("a", "2"), 2, 1).status, S::kOk);
  EXPECT_EQ(bed.Do(PutTxn("a", "3"), 1, 1).status, S::kSessionUnknown);
}

// Adds one to "n", for a node that knew `since` to be committed.
Entry Named(std::uint64_t name, std::uint64_t seq, std::uint64_t since) {
  return {Term(1), EntryKind::kCommand,
          Payload(EncodeEnvelope(SessionId(kFirstNamedSession.value() + name), SessionSeq(seq),
                                 IncrementTxn("n", 1), 0, Index(since)))};
}
S StatusOf(Bed& bed, const Entry& entry) { return TxnResultOf(bed.ApplyOne(entry).reply).status; }

TEST(KvNamedSession, BeginsWithItsFirstCommandAndOutlivesARestart) {
  Bed bed(Small());
  const std::vector<ApplyResult> both = bed.ApplyAll({Named(7, 50, 0), Named(7, 50, 0)});
  EXPECT_EQ(both[1].took_effect, Index(1));
  bed.Reopen();
  EXPECT_EQ(bed.ApplyOne(Named(7, 50, 2)).reply, both[0].reply);
  EXPECT_EQ(StatusOf(bed, Named(7, 46, 3)), S::kSessionUnknown);
  EXPECT_EQ(StatusOf(bed, Named(8, 0, 4)), S::kSessionUnknown);
  EXPECT_EQ(bed.Read("n").value, "1");
  bed.ExpectDigestFromScratch();
}

TEST(KvNamedSession, PushesNoOpenedOneOut) {
  Bed bed(Small());
  const std::uint64_t opened = bed.OpenSession();
  for (std::uint64_t name = 1; name < 10; ++name)
    EXPECT_EQ(StatusOf(bed, Named(name, 1, name)), S::kOk);
  EXPECT_EQ(bed.machine.session_count(), 4u);
  EXPECT_EQ(bed.Do(PutTxn("a", "1"), opened, 1).status, S::kOk);
}

TEST(KvNamedSession, ANodesCopyIsRefusedAfterTheEvictionThoughTheNameIsBack) {
  Bed bed(Small());
  for (std::uint64_t name = 1; name <= 4; ++name)
    EXPECT_EQ(StatusOf(bed, Named(name, 1, 0)), S::kOk);
  EXPECT_EQ(StatusOf(bed, Named(1, 1, 0)), S::kSessionUnknown);
  EXPECT_EQ(StatusOf(bed, Named(1, 2, 5)), S::kOk);
  bed.Reopen();
  EXPECT_EQ(StatusOf(bed, Named(1, 1, 0)), S::kSessionUnknown);
  EXPECT_EQ(bed.Read("n").value, "5");
}

TEST(KvNamedSession, GoesAndComesBackWithinOneBatch) {
  Bed at_once(Small());
  Bed one_by_one(Small());
  std::vector<Entry> entries;
  for (std::uint64_t i = 0; i < 10; ++i)
    one_by_one.ApplyOne(entries.emplace_back(Named(i % 4, i + 1, i)));
  at_once.ApplyAll(entries);
  EXPECT_EQ(at_once.machine.digest(), one_by_one.machine.digest());
  at_once.ExpectDigestFromScratch();
}

TEST(KvSessionOpening, ACopyOfItIsAnsweredAsTheFirstOneAndOpensNothing) {
  Bed bed;
  const ApplyResult first = bed.ApplyOne(OpenEntry(1, 1, 1));
  EXPECT_EQ(first.took_effect, Index(1));
  bed.Do(PutTxn("a", "1"), 1, 1);
  const Digest digest = bed.machine.digest();
  const ApplyResult again = bed.ApplyOne(OpenEntry(1, 1, 1));
  EXPECT_EQ(again.index, Index(3));
  EXPECT_EQ(again.took_effect, Index(1));
  EXPECT_TRUE(again.reply.empty());
  EXPECT_EQ(bed.machine.session_count(), 1u);
  EXPECT_EQ(bed.machine.digest(), digest);
  bed.Reopen();
  EXPECT_EQ(bed.ApplyOne(OpenEntry(1, 1, 1)).took_effect, Index(1));
  EXPECT_EQ(bed.ApplyOne(OpenEntry(2, 1, 1)).took_effect, Index(5));
  EXPECT_EQ(bed.ApplyOne(OpenEntry(1, 1, 2)).took_effect, Index(6));
  bed.ExpectDigestFromScratch();
}

TEST(KvSessionOpening, ACopyInTheSameBatchOpensNothing) {
  Bed bed;
  const std::vector<ApplyResult> results =
      bed.ApplyAll({OpenEntry(1, 1, 1), OpenEntry(1, 1, 1), OpenEntry(1, 1, 2)});
  EXPECT_EQ(results[1].took_effect, Index(1));
  EXPECT_EQ(results[2].took_effect, Index(3));
  EXPECT_EQ(bed.machine.session_count(), 2u);
  bed.ExpectDigestFromScratch();
}

TEST(KvSessionOpening, ACopyOfOneThatWasEvictedSinceDoesNotOpenASecondOne) {
  Bed bed(Small());
  bed.ApplyOne(OpenEntry(1, 1, 1));
  for (int i = 0; i < 3; ++i) bed.OpenSession();
  EXPECT_EQ(bed.Do(PutTxn("a", "1"), 1, 1).status, S::kSessionUnknown);
  EXPECT_EQ(bed.ApplyOne(OpenEntry(1, 1, 1)).took_effect, Index(1));
  EXPECT_EQ(bed.Do(PutTxn("a", "1"), 1, 1).status, S::kSessionUnknown);
}

TEST(KvSessionOpening, WhatComesFromBehindTheWindowOrFromAFormerLifeIsRefused) {
  KvLimits limits;
  limits.nonce_window = 2;
  Bed bed(limits);
  const auto open = [&](std::uint64_t boot, std::uint64_t seq) {
    const ApplyResult result = bed.ApplyOne(OpenEntry(1, boot, seq));
    return result.reply.empty() ? result.took_effect.value() : 0;
  };
  EXPECT_EQ(open(1, 3), 1u);  // window: 2, 3
  EXPECT_EQ(open(1, 1), 0u);
  EXPECT_EQ(open(1, 2), 3u);  // its first copy comes late
  EXPECT_EQ(open(1, 2), 3u);
  EXPECT_EQ(open(2, 1), 5u);  // the next life
  EXPECT_EQ(open(1, 4), 0u);
  bed.Reopen();
  EXPECT_EQ(open(1, 3), 0u);
  EXPECT_EQ(open(2, 1), 5u);
  EXPECT_EQ(bed.machine.session_count(), 3u);
  const ApplyResult refused = bed.ApplyOne(OpenEntry(1, 1, 9));
  EXPECT_EQ(TxnResultOf(refused.reply).status, S::kSessionUnknown);
  bed.ExpectDigestFromScratch();
}

TEST(KvSessionOpening, TheNodeThatWasSilentLongestIsForgottenBeyondTheLimit) {
  Bed bed;
  const auto most = static_cast<std::uint32_t>(kDefaultKvLimits.max_nonce_nodes);
  for (std::uint32_t node = 1; node <= most; ++node) bed.ApplyOne(OpenEntry(node, 1, 1));
  bed.ApplyOne(OpenEntry(1, 1, 2));
  bed.ApplyAll({OpenEntry(most + 1, 1, 1), OpenEntry(1, 1, 3)});
  EXPECT_EQ(bed.map.Raw(kTestSpace, Table::kSession).size(),
            bed.machine.session_count() + kDefaultKvLimits.max_nonce_nodes);
  EXPECT_EQ(bed.ApplyOne(OpenEntry(1, 1, 1)).took_effect, Index(1));
  const ApplyResult forgotten = bed.ApplyOne(OpenEntry(2, 1, 1));
  EXPECT_EQ(forgotten.took_effect, forgotten.index);
  bed.ExpectDigestFromScratch();
  bed.Reopen();
}

Entry ImplicitOpening(std::uint32_t node, std::uint32_t incarnation, std::uint64_t boot,
                      std::uint64_t seq) {
  const Nonce nonce{NodeId(node), Incarnation(incarnation), BootNumber(boot), SessionSeq(seq)};
  return {Term(1), EntryKind::kOpenSession, Payload(EncodeNonce(nonce, kImplicitSessionTag))};
}

TEST(KvImplicitSession, IsClosedByALaterBootOfItsNodeOnly) {
  Bed bed;
  bed.ApplyAll({ImplicitOpening(1, 1, 1, 1), ImplicitOpening(1, 1, 1, 2), OpenEntry(1, 1, 3),
                ImplicitOpening(2, 1, 1, 1)});
  for (std::uint64_t session = 1; session <= 4; ++session)
    EXPECT_EQ(bed.Do(IncrementTxn("n", 1), session, 1).status, S::kOk);
  bed.Reopen();
  bed.ApplyOne(ImplicitOpening(1, 1, 2, 1));
  EXPECT_EQ(bed.machine.session_count(), 3u);
  EXPECT_EQ(bed.map.Raw(kTestSpace, Table::kSessionReply).size(), 2u);
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1), 1, 1).status, S::kSessionUnknown);
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1), 2, 2).status, S::kSessionUnknown);
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1), 3, 1).status, S::kOk);  // a client's session
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1), 4, 1).status, S::kOk);  // another node's
  EXPECT_EQ(bed.Read("n").value, "4");
  bed.ExpectDigestFromScratch();
}

TEST(KvImplicitSession, IsClosedByANewIncarnationInTheSameBatch) {
  Bed bed;
  bed.ApplyAll({ImplicitOpening(1, 1, 9, 1), CommandEntry(PutTxn("a", "1"), 1, 1),
                ImplicitOpening(1, 2, 1, 1), ImplicitOpening(1, 1, 9, 2)});
  bed.ExpectDigestFromScratch();
  bed.Reopen();
  EXPECT_EQ(bed.machine.session_count(), 1u);
  EXPECT_TRUE(bed.map.Raw(kTestSpace, Table::kSessionReply).empty());
  EXPECT_EQ(bed.Do(PutTxn("a", "2"), 3, 1).status, S::kOk);
}

TEST(KvSession, ARetryIsNotAppliedAndGetsTheVeryBytesOfTheFirstReply) {
  Bed bed;
  const std::uint64_t session = bed.OpenSession();
  const ApplyResult first = bed.ApplyOne(CommandEntry(IncrementTxn("n", 1), session, 1));
  bed.Do(PutTxn("n", "100"));
  const ApplyResult retry = bed.ApplyOne(CommandEntry(IncrementTxn("n", 1), session, 1));
  EXPECT_EQ(retry.took_effect, first.index);
  EXPECT_EQ(retry.index, Index(4));
  EXPECT_EQ(retry.reply.bytes(), first.reply.bytes());
  EXPECT_EQ(bed.Ask(GetTxn("n")), ReplyOf(S::kOk, 2, Found(3, "100")));
}

TEST(KvSession, ARetryInTheSameBatchGetsTheReplyThatIsNotInTheMapYet) {
  Bed bed;
  const std::uint64_t session = bed.OpenSession();
  const Entry add = CommandEntry(IncrementTxn("n", 1), session, 1);
  const std::vector<ApplyResult> results = bed.ApplyAll(
      {CommandEntry(PutTxn("n", "5")), {Term(1), EntryKind::kBarrier, {}}, add, add, add});
  ASSERT_EQ(results.size(), 4u);
  EXPECT_EQ(TxnResultOf(results[1].reply), Written(2, 4, 6));
  for (const std::size_t i : {2u, 3u}) {
    EXPECT_EQ(results[i].took_effect, Index(4));
    EXPECT_EQ(results[i].reply, results[1].reply);
  }
}

TEST(KvSession, ARetryAfterARestartIsStillARetry) {
  Bed bed;
  const std::uint64_t session = bed.OpenSession();
  const ApplyResult first = bed.ApplyOne(CommandEntry(IncrementTxn("n", 1), session, 1));
  bed.Reopen();
  const ApplyResult retry = bed.ApplyOne(CommandEntry(IncrementTxn("n", 1), session, 1));
  EXPECT_EQ(retry.took_effect, first.index);
  EXPECT_EQ(retry.reply, first.reply);
  EXPECT_EQ(bed.Ask(GetTxn("n")), ReplyOf(S::kOk, 1, Found(2, "1")));
}

TEST(KvSession, RefusedCommandsAreRememberedToo) {
  // Else a compare-and-set that failed could succeed when its answer was lost and it is sent again.
  Bed bed;
  const std::uint64_t session = bed.OpenSession();
  const TxnResult first = bed.Do(PutIfTxn(IfValue("a", "1"), "2"), session, 1);
  EXPECT_EQ(first.status, S::kConditionFailed);
  bed.Do(PutTxn("a", "1"));
  EXPECT_EQ(bed.Do(PutIfTxn(IfValue("a", "1"), "2"), session, 1), first);
  EXPECT_EQ(bed.Read("a").value, "1");
}

TEST(KvSession, SequenceNumbersMayComeOutOfOrderWithinTheWindowAndNotBehindIt) {
  Bed bed(Small());
  const std::uint64_t session = bed.OpenSession();
  EXPECT_EQ(bed.Do(PutTxn("a", "6"), session, 6).status, S::kOk);  // window: 3..6
  EXPECT_EQ(bed.Do(PutTxn("a", "4"), session, 4).status, S::kOk);
  EXPECT_EQ(bed.Do(PutTxn("a", "3"), session, 3).status, S::kOk);
  EXPECT_EQ(bed.Do(PutTxn("a", "2"), session, 2).status, S::kSessionUnknown);
  EXPECT_EQ(bed.Do(PutTxn("a", "7"), session, 7).status, S::kOk);  // window: 4..7
  EXPECT_EQ(bed.Do(PutTxn("a", "3"), session, 3).status, S::kSessionUnknown);
  EXPECT_EQ(bed.ApplyOne(CommandEntry(PutTxn("a", "4"), session, 4)).took_effect, Index(3));
  EXPECT_EQ(bed.Do(PutTxn("a", "5"), session, 5), Written(5, 9));
  EXPECT_EQ(bed.map.Raw(kTestSpace, Table::kSessionReply).size(), 4u);
  EXPECT_EQ(bed.Do(PutTxn("a", "0"), session, 0).status, S::kSessionUnknown);
  bed.ExpectDigestFromScratch();
}

TEST(KvSession, AGreatLeapInSequenceNumbersForgetsAllBeforeIt) {
  Bed bed(Small());
  const std::uint64_t session = bed.OpenSession();
  bed.Do(PutTxn("a", "1"), session, 1);
  EXPECT_EQ(bed.Do(PutTxn("a", "2"), session, ~0ull).status, S::kOk);
  EXPECT_EQ(bed.Do(PutTxn("a", "1"), session, 1).status, S::kSessionUnknown);
  EXPECT_EQ(bed.Do(PutTxn("a", "3"), session, ~0ull - 3).status, S::kOk);
  EXPECT_EQ(bed.Do(PutTxn("a", "3"), session, ~0ull - 4).status, S::kSessionUnknown);
  bed.Reopen();
  EXPECT_EQ(bed.ApplyOne(CommandEntry(PutTxn("a", "2"), session, ~0ull)).took_effect, Index(3));
}

TEST(KvSession, TheOldestRepliesLoseTheirResultsWhenTheyTakeTooMuchRoom) {
  Bed bed(Small());
  const std::uint64_t session = bed.OpenSession();
  bed.Do(PutTxn("a", std::string(60, 'v')));
  const std::string big = PutIfTxn(IfAbsent("a"), "");  // its reply has the 60 bytes found
  const ApplyResult first = bed.ApplyOne(CommandEntry(big, session, 1));
  bed.Do(big, session, 2);
  // How it went is still told, and so is where.
  const ApplyResult retry = bed.ApplyOne(CommandEntry(big, session, 1));
  EXPECT_EQ(retry.took_effect, first.index);
  EXPECT_EQ(TxnResultOf(retry.reply), ReplyOf(S::kConditionFailed, 1));
  EXPECT_EQ(bed.Do(big, session, 2).results.size(), 1u);
  EXPECT_EQ(bed.map.Raw(kTestSpace, Table::kSessionReply).size(), 2u);
  bed.ExpectDigestFromScratch();
  // One that alone is too large keeps its results until the next.
  bed.Do(PutTxn("a", std::string(200, 'v')));
  bed.Do(big, session, 3);
  EXPECT_EQ(bed.Do(big, session, 3).results.size(), 1u);
  bed.Reopen();
  EXPECT_EQ(bed.Do(big, session, 3).results.size(), 1u);
  EXPECT_TRUE(bed.Do(big, session, 2).results.empty());
  bed.Do(PutTxn("b", ""), session, 4);
  EXPECT_EQ(bed.Do(big, session, 3), ReplyOf(S::kConditionFailed, 2));
  bed.ExpectDigestFromScratch();
  bed.Reopen();
  EXPECT_EQ(bed.Do(big, session, 3), ReplyOf(S::kConditionFailed, 2));
}

TEST(KvSession, ALargeReplyNeverRefusesWhatIsStillUnderWay) {
  KvLimits limits = Small();
  limits.session_window_bytes = 10;
  Bed bed(limits);
  const std::uint64_t session = bed.OpenSession();
  bed.Do(PutTxn("a", std::string(500, 'v')));
  const std::string big = PutIfTxn(IfAbsent("a"), "");
  // 4 overtakes 1, 2 and 3, and its reply is far larger than all that the window may hold.
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1), session, 2), Written(2, 3, 1));
  EXPECT_EQ(bed.Do(big, session, 4).status, S::kConditionFailed);
  const ApplyResult retry = bed.ApplyOne(CommandEntry(IncrementTxn("n", 1), session, 2));
  EXPECT_EQ(retry.took_effect, Index(3));
  EXPECT_EQ(TxnResultOf(retry.reply), ReplyOf(S::kOk, 2));
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1), session, 1), Written(3, 6, 2));
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1), session, 3), Written(4, 7, 3));
  bed.ExpectDigestFromScratch();
}

TEST(KvSession, ARetryIsAnsweredAlikeHoweverTheEntriesWereBatched) {
  // The results are lost within the batch in which they were written: whoever takes them from there would answer
  // otherwise than a node that applies one entry at a time.
  KvLimits limits = Small();
  limits.session_window_bytes = 10;
  const std::vector<Entry> entries = {OpenEntry(), CommandEntry(PutTxn("a", std::string(50, 'v'))),
                                      CommandEntry(PutIfTxn(IfAbsent("a"), ""), 1, 1),
                                      CommandEntry(PutTxn("b", "1"), 1, 2),
                                      CommandEntry(PutIfTxn(IfAbsent("a"), ""), 1, 1)};
  Bed one(limits);
  Bed all(limits);
  std::vector<ApplyResult> singly;
  for (const Entry& entry : entries) {
    const std::vector<ApplyResult> results = one.ApplyAll({entry});
    singly.insert(singly.end(), results.begin(), results.end());
  }
  const std::vector<ApplyResult> at_once = all.ApplyAll(entries);
  ASSERT_EQ(at_once.size(), singly.size());
  for (std::size_t i = 0; i < singly.size(); ++i) {
    EXPECT_EQ(at_once[i].reply, singly[i].reply) << i;
    EXPECT_EQ(at_once[i].took_effect, singly[i].took_effect) << i;
  }
  EXPECT_TRUE(TxnResultOf(singly.back().reply).results.empty());
  EXPECT_EQ(one.machine.digest(), all.machine.digest());
}

TEST(KvSession, AnUnknownOneChangesNothingButApplied) {
  Bed bed(Small());
  const std::uint64_t session = bed.OpenSession();
  bed.Do(PutTxn("a", "1"), session, 9);
  const Digest digest = bed.machine.digest();
  EXPECT_EQ(bed.Do(PutTxn("a", "2"), 77, 1), ReplyOf(S::kSessionUnknown, 1));
  EXPECT_EQ(bed.Do(PutTxn("a", "2"), session, 5), ReplyOf(S::kSessionUnknown, 1));
  const std::string junk = EncodeEnvelope(SessionId(session), SessionSeq(10), "junk");
  EXPECT_EQ(TxnResultOf(bed.ApplyOne({Term(1), EntryKind::kCommand, Payload(junk)}).reply),
            ReplyOf(S::kMalformed, 1));
  EXPECT_EQ(bed.machine.digest(), digest);
  EXPECT_EQ(bed.machine.applied().index, Index(5));
}

TEST(KvSession, TheLeastRecentlyUsedOneGoesWhenThereAreTooMany) {
  Bed bed(Small());
  const std::uint64_t a = bed.OpenSession();
  const std::uint64_t b = bed.OpenSession();
  const std::uint64_t c = bed.OpenSession();
  bed.Do(PutTxn("k", "1"), a, 1);
  bed.Do(PutTxn("k", "2"), b, 1);
  bed.Do(PutTxn("k", "1"), a, 1);  // a retry is a use
  const std::uint64_t d = bed.OpenSession();
  EXPECT_EQ(bed.Do(PutTxn("k", "3"), c, 1).status, S::kSessionUnknown);
  bed.Reopen();  // the order of use is in the map
  const std::uint64_t e = bed.OpenSession();
  EXPECT_EQ(bed.Do(PutTxn("k", "3"), b, 2).status, S::kSessionUnknown);
  for (const std::uint64_t session : {a, d, e}) {
    EXPECT_EQ(bed.Do(PutTxn("k", "3"), session, 2).status, S::kOk);
  }
  EXPECT_EQ(bed.machine.session_count(), 3u);
  EXPECT_EQ(bed.map.Raw(kTestSpace, Table::kSession).size(), 3u);
  EXPECT_EQ(bed.map.Raw(kTestSpace, Table::kSessionReply).size(), 4u);
  bed.ExpectDigestFromScratch();
}

TEST(KvSession, OneOpenedUsedAndEvictedInOneBatchLeavesNothing) {
  KvLimits limits = Small();
  limits.max_sessions = 1;
  Bed bed(limits);
  bed.ApplyAll({OpenEntry(), CommandEntry(PutTxn("a", "1"), 1, 1), OpenEntry()});
  EXPECT_EQ(bed.machine.session_count(), 1u);
  EXPECT_EQ(bed.map.Raw(kTestSpace, Table::kSession).size(), 1u);
  EXPECT_TRUE(bed.map.Raw(kTestSpace, Table::kSessionReply).empty());
  bed.ExpectDigestFromScratch();
  bed.Reopen();
  EXPECT_EQ(bed.Do(PutTxn("a", "1"), 1, 1).status, S::kSessionUnknown);
  EXPECT_EQ(bed.Do(PutTxn("a", "1"), 3, 1).status, S::kOk);
}

TEST(KvSession, NoSessionMeansNoMemory) {
  Bed bed;
  bed.Do(IncrementTxn("n", 1), 0, 1);
  EXPECT_EQ(bed.Do(IncrementTxn("n", 1), 0, 1), Written(2, 2, 2));
  EXPECT_TRUE(bed.map.Raw(kTestSpace, Table::kSessionReply).empty());
}

TEST(KvSession, ACommandWritesAsMuchHoweverFullTheWindowIs) {
  Bed bed;
  const std::uint64_t session = bed.OpenSession();
  const auto changes_of = [&](std::uint64_t seq) {
    const FakeMap::Tables before = bed.map.AllOf(kTestSpace);
    bed.Do(PutTxn("a", "1"), session, seq);
    std::size_t changed = 0;
    for (const auto& [table, rows] : bed.map.AllOf(kTestSpace)) {
      const auto old = before.find(table);
      for (const auto& [key, value] : rows) {
        const bool same = old != before.end() && old->second.contains(key) &&
                          old->second.find(key)->second == value;
        changed += same ? 0 : 1;
      }
    }
    return changed;
  };
  EXPECT_EQ(changes_of(1), 3u);  // row, reply, meta
  for (std::uint64_t seq = 2; seq < 200; ++seq) EXPECT_EQ(changes_of(seq), 3u);
  EXPECT_EQ(bed.map.Raw(kTestSpace, Table::kSessionReply).size(), 64u);
}

TEST(KvSession, CopiesOfAMachineGoTheirOwnWays) {
  Bed bed;
  const std::uint64_t session = bed.OpenSession();
  StateMachine copy = bed.machine;
  bed.Do(PutTxn("a", "1"), session, 1);
  EXPECT_EQ(copy.applied().index, Index(1));
  EXPECT_NE(copy.digest(), bed.machine.digest());
  const StateMachine moved = std::move(copy);
  EXPECT_EQ(moved.session_count(), 1u);
}

TEST(KvSession, StoredSessionsThatAreNotWhatTheirDigestSaysAreDataLoss) {
  Bed bed;
  bed.Do(PutTxn("a", "1"), bed.OpenSession(), 1);
  bed.map.Raw(kTestSpace, Table::kSessionReply).clear();
  EXPECT_EQ(StateMachine::Open(bed.map, kTestSpace, {}).status().code(),
            absl::StatusCode::kDataLoss);
}

}  // namespace
}  // namespace quorate::kv_session_test
