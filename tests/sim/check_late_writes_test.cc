// The reference model decides late writes by the stated rule, and their checkers report each broken promise.
#include <gtest/gtest.h>

#include "engine/kv/expire.h"
#include "sim/check/connections.h"
#include "sim/check/eras/checkers.h"
#include "sim/check/late_writes.h"
#include "sim/check/own_writes.h"
#include "sim/history/reference_model.h"

namespace quorate::sim::check_late_writes_test {
namespace {

constexpr GroupId kGroup = kDefaultNamespace;
constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};

OriginId OriginOfNode(NodeId node) { return OriginId(static_cast<std::uint16_t>(node.value())); }

// Index 1 allows fallback. All writes are of the key "k".
class LateWriteChecks : public ::testing::Test {
 protected:
  LateWriteChecks() { CommitLate(SetFallback{{.is_allowed = true}}); }

  const ReferenceModel& model() const { return *serial.model(kGroup); }
  std::string found() const { return verdicts.first().value_or(Violation()).id; }
  std::string Shown() const {
    return model().Answer({.key = "k"}, index).rows.front().value.value_or("absent");
  }
  std::string Listed() const {
    std::string values;
    for (const auto& record : model().late().ListAt(index))
      values += record.second.value.value_or("delete");
    return values;
  }

  void Commit(EntryKind kind, std::string payload) {
    const Entry entry{Term(1), kind, Payload(std::move(payload))};
    serial.OnCommitted(kGroup, index = Next(index), entry);
    connections.OnCommitted(kGroup, index, entry);
    check.OnCommitted(kGroup, model());
    if (own_writes) own_writes->OnCommitted(kGroup, index, entry, model());
  }
  void CommitLate(const LateEntry& entry) { Commit(EntryKind::kLate, EncodeLateEntry(entry)); }
  void CommitOp(const TxnOp& op) {
    TxnBatchWriter batch({});
    batch.Add({{}, {op}, {}});
    Commit(EntryKind::kCommand, EncodeEnvelope({}, {}, std::move(batch).Finish()));
  }
  void Log(NodeId node, const LogRecord& record, Index flushed = {}) {
    check.OnRecord(node, write_seq = Next(write_seq), record, [&](GroupId) { return flushed; });
  }

  // Returns the entry that submits it.
  LateWrites Append(NodeId node, std::optional<std::string_view> value, std::uint64_t base) {
    const EventualWrite write{.key = "k", .value = value, .replaced = FallbackBase(0, Index(base))};
    const OriginEntry entry{Stamp(100 + write_seq.value()),
                            Payload(EncodeWrites(std::span(&write, 1)))};
    const OriginPlace before = last[node];
    last[node] = {Next(before.seq), entry.stamp, ChainOf(before.chain, Next(before.seq), entry)};
    Log(node, AppendOrigin{kGroup, 0, OriginOfNode(node), last[node].seq, {entry}});
    return {0, OriginOfNode(node), {}, before, last[node], 0, {entry}};
  }
  Outcome ByFallback(NodeId node, std::uint64_t applied) {
    Outcome outcome{OutcomeKind::kDone, Refusal::kNone, Index(applied), {}};
    Token token;
    token.seen.Raise(OriginOfNode(node), last[node].seq);
    outcome.token = Payload(Encode(token));
    outcome.by_fallback = true;
    return outcome;
  }
  void Acknowledge(NodeId node, std::uint64_t applied) {
    check.fallback().OnReply(node, kGroup, RequestKind::kFallbackWrite, ByFallback(node, applied),
                             model());
    verdicts.set_event(verdicts.event() + 2);
  }
  LateWrites Accept(NodeId node, std::optional<std::string_view> value, std::uint64_t base) {
    LateWrites late = Append(node, value, base);
    check.fallback().OnDurable(node, write_seq);
    Acknowledge(node, base);
    return late;
  }
  // A request to kA, on a connection of its own.
  void Serve(const ConnectionRequest& request, const Outcome& outcome, const OpResult& op = {}) {
    connections.OnSubmitted(++client, {.request = request, .node = kA, .group = kGroup});
    const service::Result result{.outcome = outcome, .body = TxnResult{.results = {op}}};
    connections.OnResults(client, std::span(&result, 1), {});
  }

  const std::string get = EncodedTxn({GetOp{"k"}});
  Index index;
  PersistSeq write_seq;
  std::uint32_t client = 0;
  std::map<NodeId, OriginPlace> last;
  Verdicts verdicts;
  SerialChecker serial{KvLimits{}, verdicts};
  EraCheckers eras{verdicts};
  LateWriteCheck check{verdicts, eras.record};
  ConnectionCheck connections{verdicts, serial, eras.record, {.nodes = 3, .late = &check}};
  std::optional<OwnWritesCheck> own_writes;
};

TEST_F(LateWriteChecks, WritesWithoutARivalAreAppliedOnceAndInOrder) {
  CommitOp(PutOp{"k", "seen"});
  const LateWrites first = Accept(kA, "a", 2);
  const LateWrites second = Accept(kA, "b", 2);
  for (const LateWrites& late : {second, first, second, first}) CommitLate(late);
  EXPECT_EQ(Shown(), "b");
  EXPECT_EQ(Listed(), "");
  EXPECT_EQ(model().late().now().applied, 2U);
  check.OnEnd();
  EXPECT_EQ(found(), "");
}

TEST_F(LateWriteChecks, AWriteLosesToEveryStrongChangeThatItHasNotSeen) {
  for (const TxnOp& op : TxnOps{DeleteOp{"k"}, DeleteRangeOp{"a", "z"}, PutOp{"k", "strong"}}) {
    const LateWrites late = Accept(kA, "a", index.value());
    CommitOp(op);
    CommitLate(late);
    EXPECT_NE(Shown(), "a");
  }
  EXPECT_EQ(Listed(), "aaa");
  CommitLate(ClearLateList{2});
  EXPECT_EQ(Listed(), "aaa");
  CommitLate(ClearLateList{3});
  EXPECT_EQ(Listed(), "");
}

TEST_F(LateWriteChecks, AnExpiredKeyKeepsTheRankOfItsWrite) {
  CommitOp(PutOp{"k", "strong", {Ttl::Kind::kClusterTime, 50}});
  Commit(EntryKind::kExpire, Encode(Expire{60}));
  CommitLate(Accept(kA, "earlier", 1));
  EXPECT_EQ(Shown(), "absent");
  CommitLate(Accept(kB, "later", 2));
  EXPECT_EQ(Shown(), "later");
  EXPECT_EQ(Listed(), "earlier");
}

TEST_F(LateWriteChecks, TheLaterBaseWinsAndWhatItDisplacesIsListed) {
  CommitOp(PutOp{"other", "x"});
  const LateWrites winner = Accept(kA, "a", 2);
  CommitLate(Accept(kB, std::nullopt, 1));
  CommitLate(winner);
  CommitLate(Accept(kC, "c", 1));
  EXPECT_EQ(Shown(), "a");
  EXPECT_EQ(Listed(), "deletec");
}

TEST_F(LateWriteChecks, OnlyDurableEntriesAreSubmitted) {
  CommitLate(Append(kA, "a", 1));
  EXPECT_EQ(found(), "LATE-1");
}

TEST_F(LateWriteChecks, AnEntryIsNotDecidedUnderASecondCursor) {
  LateWrites late = Accept(kA, "a", 1);
  CommitLate(late);
  EXPECT_EQ(found(), "");
  late.branch = kA;
  CommitLate(late);
  EXPECT_EQ(found(), "LATE-1");
}

TEST_F(LateWriteChecks, AReplicaListsALoserWithItsValue) {
  CommitOp(PutOp{"k", "strong"});
  CommitLate(Accept(kA, "a", 1));
  LateState state;
  state.fallback.is_allowed = true;
  state.listed = 1;
  LateModel::List list = {{{{0, 100, 1}, "k"}, {"k", "a"}}};
  check.OnState(kB, kGroup, index, state, list);
  EXPECT_EQ(found(), "");
  list.begin()->second.value = "";
  check.OnState(kB, kGroup, index, state, list);
  EXPECT_EQ(found(), "LATE-2");
}

TEST_F(LateWriteChecks, ALogIsTrimmedOnlyOnceTheVerdictIsFlushed) {
  CommitLate(Accept(kA, "a", 1));
  const DropOriginPrefix trim{kGroup, 0, OriginOfNode(kA), last[kA]};
  Log(kA, trim, Index(2));
  EXPECT_EQ(found(), "");
  Log(kA, trim, Index(1));
  EXPECT_EQ(found(), "LATE-3");
}

TEST_F(LateWriteChecks, OnlyALostNodeIsFreedBeforeItHasDrained) {
  Accept(kA, "a", 1);
  Accept(kB, "b", 1);
  CommitLate(SetFallback{{}, 1, {kA, kB, kC}});
  EXPECT_EQ(check.Unsettled(kC, kGroup), "group 0: n3 has not settled era 0");
  CommitLate(SettleDebt{0, kC, Index(2)});
  EXPECT_EQ(check.Unsettled(kC, kGroup), std::nullopt);
  eras.record.disks.OnLost(kB);
  CommitLate(CancelDebts{kB});
  check.OnEnd();
  EXPECT_EQ(found(), "");
  CommitLate(SettleDebt{0, kA, Index(2)});
  EXPECT_EQ(found(), "LATE-3");
}

TEST_F(LateWriteChecks, AWriteThatNoNodeOwesIsLost) {
  Accept(kA, "a", 1);
  CommitLate(SetFallback{{}, 1, {kB, kC}});
  check.OnEnd();
  EXPECT_EQ(found(), "LATE-3");
}

TEST_F(LateWriteChecks, OnlyPinnedRequestsOvertakeTheDrain) {
  Accept(kA, "a", 1);
  const Outcome strong{OutcomeKind::kDone, Refusal::kNone, index, {}};
  Serve({.txn = get, .required_mode = Mode::kStrong}, strong, {.status = OpStatus::kNotFound});
  EXPECT_EQ(found(), "");
  Serve({.txn = get}, strong, {.status = OpStatus::kNotFound});
  EXPECT_EQ(found(), "LATE-4");
}

TEST_F(LateWriteChecks, OnlyRequestsForItsKeysWaitForTheDrain) {
  Accept(kA, "a", 1);
  const Outcome waited{OutcomeKind::kNotApplied, Refusal::kLatePending, {}, {}};
  Serve({.txn = get}, waited);
  EXPECT_EQ(found(), "");
  const std::string other = EncodedTxn({GetOp{"other"}});
  Serve({.txn = other}, waited);
  EXPECT_EQ(found(), "LATE-6");
}

TEST_F(LateWriteChecks, AWriteInDoubtUndoesNoLaterFallbackWrite) {
  own_writes.emplace(verdicts, check);
  TxnBatchWriter batch({});
  batch.Add({{}, {PutOp{"k", "in doubt"}}, {}});
  ClientRequest request{};
  request.id = RequestId(1);
  request.group = kGroup;
  request.kind = RequestKind::kWrite;
  request.payload = Payload(std::move(batch).Finish());
  verdicts.set_event(1);
  own_writes->OnRequest(kA, request, index);
  own_writes->OnReply(kA, request.id);
  verdicts.set_event(2);
  CommitLate(Accept(kA, "later", 1));
  EXPECT_EQ(found(), "");
  CommitOp(PutOp{"k", "in doubt"});
  EXPECT_EQ(found(), "LATE-5");
}

TEST_F(LateWriteChecks, FallbackServesOnlyPlainUnpinnedRequests) {
  using Kind = ConnectionRequest::Kind;
  const PutOp put{"k", "a"};
  const std::vector<ConnectionRequest> requests = {
      {.txn = EncodedTxn({GuardOp{{"k"}}, put})},
      {.txn =
           EncodedTxn({ExpireOp{.key = "k", .ttl = {Ttl::Kind::kRelative, 5}, .if_later = true}})},
      {.txn = EncodedTxn({GetOp{"k"}, put})},
      {.txn = EncodedTxn({RangeOp{"a", "z", 1}})},
      {.txn = get, .required_mode = Mode::kStrong},
      {.kind = Kind::kRead, .txn = get, .level = ConnectionRequest::Level::kLinearizable},
      {.kind = Kind::kWrite, .txn = EncodedTxn({put}), .count = 2}};
  for (const ConnectionRequest& request : requests) {
    verdicts = {};
    Serve(request, ByFallback(kA, 1));
    EXPECT_EQ(found(), "FALLBACK-1") << Render(request);
  }
}

TEST_F(LateWriteChecks, ANodeThatHasAppliedADenialServesNothing) {
  CommitLate(SetFallback{{}, 1, {kA, kB}});
  Accept(kA, "a", 1);
  EXPECT_EQ(found(), "");
  Accept(kB, "b", 2);
  EXPECT_EQ(found(), "FALLBACK-1");
}

TEST_F(LateWriteChecks, ANodeShowsItsWriteUntilItHasAppliedTheVerdict) {
  CommitLate(Accept(kA, "a", 1));
  Serve({.txn = get}, ByFallback(kA, 1),
        {.number = 1, .version = FallbackBase(0, Index(1)), .value = "a"});
  EXPECT_EQ(found(), "");
  Serve({.txn = get}, ByFallback(kA, 1), {.status = OpStatus::kNotFound});
  EXPECT_EQ(found(), "FALLBACK-2");
}

TEST_F(LateWriteChecks, AnEmptyWriteMayOvertakeOnlyAConcurrentReadOfOtherKeys) {
  CommitOp(DeleteOp{"absent"});
  const std::string refresh =
      EncodedTxn({ExpireOp{.key = "other", .ttl = {Ttl::Kind::kRelative, 5}}});
  const auto submit = [&](const std::string& txn) {
    connections.OnSubmitted(client, {.request = {.txn = txn}, .node = kA, .group = kGroup});
    verdicts.set_event(verdicts.event() + 1);
  };
  const auto answer = [&](const Outcome& outcome) {
    const service::Result result{.outcome = outcome,
                                 .body = TxnResult{.results = {{.status = OpStatus::kNotFound}}}};
    connections.OnResults(client, std::span(&result, 1), {});
  };
  const Outcome strong{OutcomeKind::kDone, Refusal::kNone, index, {}};
  submit(get);
  submit(refresh);
  answer(strong);
  answer(ByFallback(kA, 1));
  EXPECT_EQ(found(), "");
  submit(refresh);
  answer(ByFallback(kA, 1));
  EXPECT_EQ(found(), "CONN-4");
}

TEST_F(LateWriteChecks, AnAcknowledgedWriteIsDurable) {
  Append(kA, "a", 1);
  Acknowledge(kA, 1);
  EXPECT_EQ(found(), "FALLBACK-2");
}

TEST_F(LateWriteChecks, AnEntryHoldsTheLastValueOfItsBatch) {
  TxnBatchWriter batch({});
  KvReply reply;
  for (const char* const value : {"a", "b"}) {
    batch.Add({{}, {PutOp{"k", value}}, {}});
    AppendResult({.results = {OpResult()}}, reply.results);
  }
  ClientRequest request;
  request.group = kGroup;
  request.kind = RequestKind::kFallbackWrite;
  request.payload = Payload(std::move(batch).Finish());
  FallbackContentCheck contents(verdicts, check.fallback());
  for (const std::string_view stored : {"b", "a"}) {
    contents.OnRequests(kA, {{request}});
    Accept(kA, stored, 1);
    Outcome outcome = ByFallback(kA, 1);
    outcome.result = Payload(EncodeReply(reply));
    contents.OnReply(kA, request.id, outcome, [this](GroupId) { return &model(); });
    EXPECT_EQ(found(), stored == "b" ? "" : "FALLBACK-2");
  }
}

TEST_F(LateWriteChecks, AKeyInTheOverlayKeepsItsBase) {
  Accept(kA, "a", 1);
  CommitOp(PutOp{"k", "lock"});
  EXPECT_EQ(found(), "");
  Accept(kA, "b", 2);
  EXPECT_EQ(found(), "FALLBACK-3");
}

TEST_F(LateWriteChecks, AFallbackWriteIsNotInTheRaftLogAsWell) {
  Accept(kA, "a", 1);
  Serve({.txn = EncodedTxn({PutOp{"k", "a"}})}, ByFallback(kA, 1));
  EXPECT_EQ(found(), "");
  CommitOp(PutOp{"k", "a"});
  EXPECT_EQ(found(), "CONN-3");
}

// Each of `reporters` has merged the empty cut behind the fence.
std::string EndEraWithout(const NodeSet& absent, const NodeSet& reporters) {
  Verdicts verdicts;
  EraCheckers eras(verdicts);
  const Configuration members = ConfigurationOf({kA, kB, kC});
  ModeState mode{Mode::kEventual, 0, 2, Phase::kFenced, Index(1), Index(2)};
  mode.absent = absent;
  eras.record.history.OnBegun({kGroup, 0}, members, {}, {});
  eras.OnMode(kA, kGroup, mode, members);
  EraHave report;
  report.fence = mode.fence;
  report.still = true;
  for (const NodeId node : reporters) eras.OnGossipLeft(node, kGroup, {0, report});
  eras.OnEnded({kGroup, 0}, Index(3), {});
  return verdicts.first().value_or(Violation()).id;
}

TEST(AbsenteeChecks, AllOtherMembersReportAndAreAMajority) {
  EXPECT_EQ(EndEraWithout({kC}, {kA, kB}), "");
  EXPECT_EQ(EndEraWithout({}, {kA, kB}), "SW-3");
  EXPECT_EQ(EndEraWithout({kC}, {kA, kC}), "SW-3");
  EXPECT_EQ(EndEraWithout({kB, kC}, {kA}), IdOf(Check::kCut));
}

}  // namespace
}  // namespace quorate::sim::check_late_writes_test
