// tests/engine/kv_testing.h — a state machine on a map of its own, fed entry by entry.
#pragma once
#include <ostream>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "engine/base/prf.h"
#include "engine/kv/envelope.h"
#include "engine/kv/state_machine.h"
#include "tests/engine/fake_map.h"
#include "tests/engine/txn_testing.h"

namespace quorate {

inline constexpr MapSpace kTestSpace{GroupId(3), Generation(1)};

inline Entry CommandEntry(std::string_view command, std::uint64_t session = 0,
                          std::uint64_t seq = 0, std::uint64_t term = 1) {
  return {Term(term), EntryKind::kCommand,
          Payload(EncodeEnvelope(SessionId(session), SessionSeq(seq), command))};
}
inline Entry OpenEntry() { return {Term(1), EntryKind::kOpenSession, Payload("nonce")}; }

// The opening that node `node`, in its life `boot`, asked for as its `seq`-th.
inline Entry OpenEntry(std::uint32_t node, std::uint64_t boot, std::uint64_t seq) {
  const Nonce nonce{NodeId(node), Incarnation(1), BootNumber(boot), SessionSeq(seq)};
  return {Term(1), EntryKind::kOpenSession, Payload(EncodeNonce(nonce))};
}

inline void PrintTo(const TxnResult& result, std::ostream* out) { *out << Render(result); }

inline Version At(std::uint64_t index) { return {.era = 0, .ord = index, .origin = 0}; }
inline OpResult Absent() { return {.status = OpStatus::kNotFound}; }
inline OpResult Found(std::uint64_t index, const std::string& value, std::uint64_t expiry_ms = 0) {
  return {
      .number = std::ssize(value), .version = At(index), .expiry_ms = expiry_ms, .value = value};
}
inline TxnResult ReplyOf(ReplyStatus status, std::uint64_t revision, const auto&... results) {
  return {status, Revision(revision), {results...}};
}
// Of a put or an increment that the entry at `index` has applied.
inline TxnResult Written(std::uint64_t revision, std::uint64_t index, std::int64_t sum = 0) {
  return ReplyOf(ReplyStatus::kOk, revision, OpResult{.number = sum},
                 OpResult{.version = At(index)});
}

struct Bed {
  explicit Bed(const KvLimits& kv_limits = {}) : limits(kv_limits) { Reopen(); }

  void Reopen() {
    absl::StatusOr<StateMachine> opened = StateMachine::Open(map, kTestSpace, limits);
    ASSERT_TRUE(opened.ok()) << opened.status();
    machine = *std::move(opened);
  }
  std::uint64_t next() const { return machine.applied().index.value() + 1; }
  std::vector<ApplyResult> ApplyAll(const std::vector<Entry>& entries) {
    std::vector<ApplyResult> results;
    const absl::Status applied = machine.Apply(Index(next()), entries, results);
    EXPECT_TRUE(applied.ok()) << applied;
    return results;
  }
  ApplyResult ApplyOne(const Entry& entry) {
    const std::vector<ApplyResult> results = ApplyAll({entry});
    EXPECT_EQ(results.size(), 1u);
    return results.empty() ? ApplyResult{} : results.front();
  }
  TxnResult Do(std::string_view command, std::uint64_t session = 0, std::uint64_t seq = 0) {
    return TxnResultOf(ApplyOne(CommandEntry(command, session, seq)).reply);
  }
  std::uint64_t OpenSession() { return ApplyOne(OpenEntry()).index.value(); }
  TxnResult Ask(std::string_view query) const { return TxnResultOf(machine.Answer(query).value()); }
  OpResult Read(std::string_view key) const { return Ask(GetTxn(key)).results.at(0); }
  OpResult Scan(std::string_view from = "", std::string_view to = "",
                std::uint64_t limit = 0) const {
    return Ask(RangeTxn(from, to, limit)).results.at(0);
  }
  void ExpectDigestFromScratch() const {
    const absl::StatusOr<Digest> scratch = machine.RecomputeDigest();
    ASSERT_TRUE(scratch.ok()) << scratch.status();
    ASSERT_EQ(*scratch, machine.digest());
  }

  KvLimits limits;
  FakeMap map;
  StateMachine machine;
};

// Numbers from one seed, the same everywhere.
class Dice {
 public:
  explicit Dice(std::uint64_t seed) : seed_(seed) {}
  std::uint64_t Roll(std::uint64_t sides) { return Below(Prf(seed_, 1, 2, k_++), sides); }
  bool OneIn(std::uint64_t n) { return Roll(n) == 0; }
  std::string Text(std::uint64_t max_bytes) {
    std::string text(Roll(max_bytes + 1), '\0');
    for (char& c : text) c = static_cast<char>(Roll(256));
    return text;
  }

 private:
  std::uint64_t seed_;
  std::uint64_t k_ = 0;
};

}  // namespace quorate
