// tests/fuzz/command_fuzz.cc — bytes from clients, and what stands in log entries and session windows.
//
// Promises: refused or understood; what is understood comes back as the same value after encoding. As a log entry, any
//   bytes get a valid reply, which a retry repeats, and leave a state that matches its digest.
#include "absl/strings/escaping.h"
#include "engine/catalogue.h"
#include "engine/kv/envelope.h"
#include "engine/kv/owned_txn.h"
#include "engine/kv/state_machine.h"
#include "engine/kv/txn.h"
#include "engine/raft/codec.h"
#include "tests/engine/fake_map.h"
#include "tests/engine/txn_testing.h"
#include "tests/fuzz/fuzz.h"

namespace quorate::fuzz {
namespace {

// Applies the bytes twice in one session. Returns whether they are a command.
bool ApplyAsEntry(std::string_view bytes) {
  const auto entry_of = [](std::uint64_t seq, std::string_view command) {
    return Entry{Term(1), EntryKind::kCommand,
                 Payload(EncodeEnvelope(SessionId(1), SessionSeq(seq), command))};
  };
  static const std::string kFirstRows = OpsTxn({PutOp{"key", "old"}, PutOp{"counter", "7"}});
  const Entry entries[] = {{Term(1), EntryKind::kOpenSession, Payload("nonce")},
                           entry_of(1, kFirstRows),
                           entry_of(2, bytes),
                           entry_of(2, bytes)};
  FakeMap map;
  map.remember = false;
  StateMachine machine = StateMachine::Open(map, {GroupId(3), Generation(1)}, {}).value();
  std::vector<ApplyResult> results;
  REQUIRE(machine.Apply(Index(1), entries, results).ok());
  REQUIRE(results.at(2).reply == results.at(3).reply);
  REQUIRE(machine.RecomputeDigest().value() == machine.digest());
  return DecodeReply(results.at(2).reply.bytes()).value().status != ReplyStatus::kMalformed;
}

}  // namespace

std::vector<std::string> Examples() {
  const Version version{0, 17, 0};
  std::vector<std::string> examples;
  // The commands of release 0.1.0, which old logs hold: each tag, and each form of a condition.
  for (const char* const hex :
       {"01036b65790576616c756500", "01036b65790576616c756580d095ffbc31", "02036b65790000",
        "03036b6579", "04036b657900036e657700", "04036b657901036f6c64036e657700",
        "05036b6579000200036e657700", "0607636f756e746572fbffffffffffffff",
        "0703016100016201000000036b657902036f6c6402016101013100016200", "08036b657980d095ffbc31"})
    examples.push_back(absl::HexStringToBytes(hex));
  TxnBatchWriter batch({1'700'000'000'000, -5});
  batch.Add(Txn{
      .compares = {{.key = "a", .test = TxnCompare::Test::kVersion, .version = version}},
      .then = {GuardOp{{.key = "a"}}, PutOp{"a", "1", {Ttl::Kind::kRelative, 9}}, ExpireOp{"a"}},
      .otherwise = {RangeOp{"a", "z"}}});
  examples.push_back(std::move(batch).Finish());
  TxnBatchWriter of_version4({});
  for (const TxnOp& op : {TxnOp(BatchOp{true, 300}), TxnOp(LeasedPutOp{"a", "1", 7}),
                          TxnOp(VersionOp{}), HistoryOpOf(history::Write{"a", "1", 7})})
    of_version4.Add(op);
  examples.push_back(std::move(of_version4).Finish());
  TxnBatchWriter of_version8({});
  for (const TxnOp& op :
       {TxnOp(ChangeFieldsOp{"a", false, false, "\1f\1v"}), TxnOp(GetFieldsOp{"a", false, "\1f"}),
        TxnOp(RenameOp{"a", "b"}), TxnOp(AppendOp{"b", "1", true})})
    of_version8.Add(op);
  examples.push_back(std::move(of_version8).Finish());
  KvReply with_results;
  AppendResult(
      {.results = {{.number = 1, .version = version, .value = "1", .rows = {{"a", version, "1"}}}}},
      with_results.results);
  AppendResult({.status = ReplyStatus::kLeaseFull}, with_results.results);
  examples.push_back(EncodeReply(with_results));
  examples.push_back(EncodeReply(
      {ReplyStatus::kOk,
       Revision(9),
       {{"a", version, "value"}, {"b", Version(), std::nullopt}, {"c", version, "value", 17}},
       "next"}));
  examples.push_back(EncodeCatalogueCommand(CreateNamespace{"orders", Mode::kStrong}));
  examples.push_back(EncodeCatalogueCommand(DropNamespace{GroupId(4)}));
  examples.push_back(EncodeCatalogueReply({CatalogueStatus::kCreated, GroupId(4)}));
  Catalogue catalogue = Catalogue::Bootstrap(ConfigurationOf({NodeId(1), NodeId(2), NodeId(3)}));
  const Nonce nonce{NodeId(2), Incarnation(1), BootNumber(3), SessionSeq(4)};
  const CatalogueCommand create = CreateNamespace{"orders", Mode::kStrong};
  catalogue.ApplyEntry(Index(5), EncodeNonce(nonce, EncodeCatalogueCommand(create)),
                       ConfigurationOf({NodeId(1), NodeId(2), NodeId(3)}), kDefaultKvLimits);
  examples.push_back(catalogue.Encode());
  Encode(ConfigurationOf({NodeId(1), NodeId(2), NodeId(3)}), examples.emplace_back());
  return examples;
}

bool Try(std::string_view bytes) {
  bool understood = ApplyAsEntry(bytes);
  if (TxnBatch batch; DecodeTxnBatch(TxnBatchOf(bytes).value_or(""), batch)) {
    for (const Txn& txn : batch.txns) {
      const std::string encoded = EncodeTxn(txn);
      REQUIRE(encoded.size() == EncodedSize(txn));
      REQUIRE(!Render(txn).empty());
      Txn again;
      REQUIRE(DecodeTxn(encoded, again));
      REQUIRE(EncodeTxn(*OwnedTxn(again)) == encoded);
    }
  }
  if (const auto reply = DecodeReply(bytes); reply.ok()) {
    understood = true;
    const auto again = DecodeReply(EncodeReply(*reply));
    REQUIRE(again.ok() && *again == *reply);
    std::vector<TxnResult> results;
    if (!DecodeTxnResults(reply->results, results)) results.clear();
    for (const TxnResult& result : results) REQUIRE(!Render(result).empty());
  }
  if (const auto command = DecodeCatalogueCommand(bytes); command.ok()) {
    understood = true;
    const auto again = DecodeCatalogueCommand(EncodeCatalogueCommand(*command));
    REQUIRE(again.ok() && *again == *command);
  }
  if (const auto reply = DecodeCatalogueReply(bytes); reply.ok()) {
    understood = true;
    const auto again = DecodeCatalogueReply(EncodeCatalogueReply(*reply));
    REQUIRE(again.ok() && *again == *reply);
  }
  if (const auto catalogue = Catalogue::Decode(bytes); catalogue.ok()) {
    understood = true;
    const auto again = Catalogue::Decode(catalogue->Encode());
    REQUIRE(again.ok() && *again == *catalogue);
  }
  if (const auto configuration = DecodeConfiguration(bytes); configuration.ok()) {
    understood = true;
    // The one of nobody stands where there is none yet.
    REQUIRE(configuration->IsValid() || *configuration == Configuration());
    std::string again;
    Encode(*configuration, again);
    REQUIRE(again == bytes);
  }
  return understood;
}

}  // namespace quorate::fuzz
