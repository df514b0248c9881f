// The cluster version, and the size limits that version 2 logs with each command.
#include <gtest/gtest.h>

#include "engine/service/legacy_write.h"
#include "engine/service/write_budget.h"
#include "engine/version.h"
#include "tests/cluster/cluster.h"

namespace quorate::cluster_version_test {
namespace {

constexpr NodeId kA{1};
constexpr NodeId kB{2};
constexpr NodeId kC{3};

Options OfVersion1() {
  Options options = Cluster::TestOptions();
  options.max_cluster_version = kClusterVersion1;
  options.kv.max_value_bytes = 10;
  options.kv.version1_sizes = options.kv.sizes();
  return options;
}

class Upgrade : public testing::Test {
 protected:
  Upgrade() { cluster_.Run(Seconds(2)); }

  void RestartWith(NodeId node, ClusterVersion version, std::size_t max_value_bytes = 10) {
    cluster_.options().max_cluster_version = version;
    cluster_.options().kv.max_value_bytes = max_value_bytes;
    cluster_.Restart(node);
    cluster_.Run(Seconds(2));
  }
  void UpgradeAll() {
    for (const NodeId node : {kA, kB, kC}) RestartWith(node, kClusterVersion2);
  }
  ClusterVersion VersionAt(NodeId node) { return cluster_.host(node)->replica().cluster_version(); }
  std::string ResultOf(RequestId id) {
    cluster_.Run(Milliseconds(500));
    const Cluster::Answer* answer = cluster_.AnswerTo(id);
    return answer == nullptr ? "" : std::string(answer->outcome.result.bytes());
  }
  ReplyStatus PutBytes(NodeId node, std::size_t bytes) {
    return DecodeReply(ResultOf(cluster_.AskPut(node, "k", std::string(bytes, 'x'))))
        .value()
        .status;
  }
  std::size_t BytesAt(NodeId node) {
    return DecodeReply(ResultOf(cluster_.AskGet(node, "k")))
        .value()
        .rows.at(0)
        .value.value_or("")
        .size();
  }

  Cluster cluster_{3, OfVersion1()};
};

TEST_F(Upgrade, TheVersionRisesWithTheLastMember) {
  RestartWith(kA, kClusterVersion2);
  RestartWith(kB, kClusterVersion2);
  EXPECT_EQ(VersionAt(kA), kClusterVersion1);
  RestartWith(kC, kClusterVersion2);
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(VersionAt(node), kClusterVersion2);
}

TEST_F(Upgrade, AMemberThatWentBackOrIsDownHoldsTheVersion) {
  RestartWith(kA, kClusterVersion2);
  RestartWith(kA, kClusterVersion1);
  RestartWith(kB, kClusterVersion2);
  RestartWith(kC, kClusterVersion2);
  EXPECT_EQ(VersionAt(kB), kClusterVersion1);
  cluster_.Crash(kC);
  RestartWith(kA, kClusterVersion2);
  EXPECT_EQ(VersionAt(kB), kClusterVersion1);
}

TEST_F(Upgrade, TheVersionNeverFalls) {
  UpgradeAll();
  for (const NodeId node : {kA, kB, kC}) RestartWith(node, kClusterVersion1);
  EXPECT_EQ(VersionAt(kA), kClusterVersion2);
}

TEST_F(Upgrade, TheCatalogueKeepsItsFormatUntilTheVersionRises) {
  const auto set_calendar = [&] {
    const RequestId id = cluster_.Ask(kA, RequestKind::kCatalogue, kSystemGroup,
                                      EncodeCatalogueCommand(SetCalendar{-5, 7}));
    return DecodeCatalogueReply(ResultOf(id)).value().status;
  };
  EXPECT_EQ(set_calendar(), CatalogueStatus::kMalformed);
  EXPECT_EQ(cluster_.host(kA)->replica().catalogue().Encode().front(), 4);
  UpgradeAll();
  EXPECT_EQ(set_calendar(), CatalogueStatus::kCalendarSet);
  const Catalogue& catalogue = cluster_.host(kB)->replica().catalogue();
  EXPECT_EQ(catalogue.Encode().front(), 5);
  EXPECT_EQ(catalogue.calendar(), (SetCalendar{-5, 7}));
  EXPECT_EQ(Catalogue::Decode(catalogue.Encode()).value(), catalogue);
}

TEST_F(Upgrade, TheLimitsOfTheAcceptingNodeDecideOnEveryReplicaAndInReplay) {
  UpgradeAll();
  RestartWith(kA, kClusterVersion2, 100);
  EXPECT_EQ(PutBytes(kA, 50), ReplyStatus::kOk);
  EXPECT_EQ(PutBytes(kB, 60), ReplyStatus::kTooBig);
  RestartWith(kA, kClusterVersion2, 5);
  RestartWith(kB, kClusterVersion2, 100);
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(BytesAt(node), 50u);
}

TEST_F(Upgrade, ACommandRefusedAtVersion1StaysRefusedWhenTheLimitIsRaised) {
  EXPECT_EQ(PutBytes(kA, 3), ReplyStatus::kOk);
  EXPECT_EQ(PutBytes(kA, 50), ReplyStatus::kTooBig);
  for (const NodeId node : {kA, kB, kC}) RestartWith(node, kClusterVersion2, 100);
  for (const NodeId node : {kA, kB, kC}) EXPECT_EQ(BytesAt(node), 3u);
}

struct UnusedSink final : service::ResultSink {
  void Finish(service::Ticket /*ticket*/, service::Result&& /*result*/) override {}
  void Defer(service::Ticket /*ticket*/) override {}
  void Rewind(service::Ticket /*ticket*/, Restart /*restart*/) override {}
};

TEST_F(Upgrade, AnOptimisticWriteReportsNoVersionThatItsReplyLacks) {
  const service::Limits limits;
  service::EngineQueue engine;
  UnusedSink sink;
  service::WriteBudget budget;
  const service::Acknowledged acknowledged;
  const service::Context context{
      *cluster_.host(kA), cluster_.options(), limits, {}, {}, engine, sink, budget, acknowledged};
  const auto done = [](std::string reply) {
    return Outcome{
        .kind = OutcomeKind::kDone, .serial = Index(5), .result = Payload(std::move(reply))};
  };
  // The result of `ops` on an absent key, if a retry is answered without rows.
  const auto result_of = [&](std::initializer_list<TxnOp> ops) {
    service::LegacyWrite write(kDefaultNamespace, {.compares = {}, .then = ops, .otherwise = {}},
                               false);
    write.Start(context);
    std::string read;
    AppendResult({.results = {{.status = OpStatus::kNotFound}}}, read);
    write.OnReply(context,
                  done(ReplyWriter(ReplyStatus::kOk, Revision(1)).FinishWithResults(read)));
    return std::get<service::Result>(
        write.OnReply(context, done(EncodeReplyHead({ReplyStatus::kOk, Revision(2)}))));
  };
  EXPECT_EQ(result_of({AppendOp{"k", "x"}}).outcome.kind, OutcomeKind::kDone);
  const service::Result lost = result_of({AppendOp{"k", "x"}, VersionOp{}});
  EXPECT_EQ(lost.outcome.kind, OutcomeKind::kUnknown);
  EXPECT_EQ(lost.failure, service::Failure::kResultLost);
}

}  // namespace
}  // namespace quorate::cluster_version_test
