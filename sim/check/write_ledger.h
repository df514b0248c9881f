// sim/check/write_ledger.h — every effect of a client's write has one request behind it.
//
// Model: bookkeeping by content, since equal requests cannot be told apart in a log. A submitted write permits one effect
//   in each form that it can take: as a logged transaction, and as values in
//   eventual or fallback entries. Its result withdraws the permits that it has not used; an unknown outcome withdraws none.
// Reported ids: CONN-3 more effects than permits.
// Cost: O(log n) a key; the commands that were logged are kept.
#pragma once
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "sim/check/eras/record.h"
#include "sim/check/rounds.h"
#include "sim/check/serial_check.h"
#include "sim/check/violation.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {

class FallbackCheck;

// A command that a strong era has applied, with the reference model's reply.
struct LoggedCommand {
  std::string batch;  // an encoded TxnBatch
  KvReply reply;
  Revision revision_before;
  bool results_were_evicted = false;  // a retry was answered without them
  // The transactions that results have been matched with.
  std::set<std::size_t> claimed = {};
  std::shared_ptr<const RoundRun> round = {};  // that it has committed
};

// What a write's result says became of it.
enum class WriteFate : std::uint8_t { kNoEffect, kTransaction, kEventual };

class WriteLedger {
 public:
  WriteLedger(Verdicts& verdicts, const SerialChecker& serial, const EraRecord& eras,
              const FallbackCheck* fallback)
      : verdicts_(verdicts), serial_(serial), eras_(eras), fallback_(fallback) {}

  void OnSubmitted(GroupId group, const Txn& txn);
  void OnRoundRun(const std::shared_ptr<const RoundRun>& run) {
    rounds_[{run->node, run->id}] = run;
  }
  // After the serial-point check was told.
  void OnCommitted(GroupId group, Index index, const Entry& entry);
  void OnSettled(GroupId group, const Txn& txn, WriteFate fate);
  void OnEnd();

  // nullptr: no command was applied there since the first write was submitted.
  LoggedCommand* Find(GroupId group, Index index);

 private:
  enum class Form : std::uint8_t { kTransaction, kValue };
  // The transaction without its compares, or the key and the value.
  using Content = std::tuple<GroupId, Form, std::string, std::string>;
  struct Account {
    std::size_t permits = 0;
    std::size_t effects = 0;  // eventual ones are counted by `EraCheckers`
  };

  static std::vector<Content> ContentsOf(GroupId group, const Txn& txn);
  void OnRoundCommitted(GroupId group, Index index, const Txn& commit);
  void AddEffect(const Content& content);
  void CheckAccount(const Content& content, const Account& account);

  Verdicts& verdicts_;
  const SerialChecker& serial_;
  const EraRecord& eras_;
  const FallbackCheck* const fallback_;  // may be nullptr
  std::map<Content, Account> accounts_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::shared_ptr<const RoundRun>> rounds_;
  std::map<std::pair<GroupId, Index>, LoggedCommand> logged_;
};

}  // namespace quorate::sim
