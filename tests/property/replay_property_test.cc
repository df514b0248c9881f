// A crash at any point of a namespace's life, switches included, and replay: a legal state.
//
// Model: a *script* is the namespace's log and the logs of its origins, era by era, as a schedule of moves makes them: commands
//   with and without sessions, copies of them, switches to and fro with all their steps, entries of origins, collections.
//   One replica follows it over the map in memory of `storage/`. A crash takes any suffix of the map's unsynced batches;
//   the state machine is opened anew, and what is missing is applied and merged again, in whatever order is allowed.
// What precedes what, as `Era` and `Replica` see to it: entries of an era are merged in that era alone; a collection waits for
//   what it needs, and the end of an era for all that it names.
// Expected: at each opening, and in the end, the map holds to the byte what it holds where nothing ever crashed and the same is
//   applied and merged; each entry is answered as it was the first time.
#include <algorithm>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "engine/eventual/collect.h"
#include "engine/kv/envelope.h"
#include "engine/kv/expire.h"
#include "engine/kv/state_machine.h"
#include "engine/kv/v1/command.h"
#include "engine/mode/switch.h"
#include "storage/mem_kv.h"
#include "storage/state/map_store.h"
#include "tests/engine/fake_map.h"
#include "tests/property/rows.h"
#include "tests/property/throwing.h"

namespace quorate::replay_property_test {
namespace {

constexpr MapSpace kSpace{GroupId(1), Generation(1)};
constexpr std::uint16_t kOrigins = 3;

KvLimits Limits() {
  KvLimits limits;
  limits.max_sessions = 2;
  limits.session_window = 3;
  limits.session_window_bytes = 64;
  limits.max_expired_rows = 2;
  return limits;
}

// What the schedules came to, over all of them: a test that never gets there proves nothing.
struct Reached {
  std::uint64_t became_eventual = 0;
  std::uint64_t became_strong = 0;
  std::uint64_t given_up = 0;
  std::uint64_t crashes = 0;
  std::uint64_t back_over_a_switch = 0;
  std::uint64_t back_within_a_switch = 0;
  std::uint64_t merges_again = 0;
  std::uint64_t retries = 0;
  std::uint64_t refused = 0;
};
Reached reached;

// ---- the state at a place ------------------------------------------------------------------------------------------

using Rows = FakeMap::Rows;  // by "TABLE/KEY"

// Of all that is state. The meta row has mode, revision, digests, applied index and vector.
Rows RowsOf(const MapPort& map) {
  Rows rows;
  for (const Table table : {Table::kMeta, Table::kRow, Table::kSession, Table::kSessionReply,
                            Table::kTombstone, Table::kExpiry}) {
    const auto page =
        map.Scan(kSpace, table, {}, std::nullopt, {.rows = 100'000, .bytes = 1 << 30});
    RC_ASSERT(page.ok() && !page->more);
    for (const MapRow& row : page->rows)
      rows[absl::StrCat(static_cast<int>(table), "/", row.key)] = row.value;
  }
  return rows;
}

void ExpectDigestFromScratch(const StateMachine& machine) {
  const absl::StatusOr<Digest> scratch = machine.RecomputeDigest();
  RC_ASSERT(scratch.ok());
  RC_ASSERT(scratch->value == machine.digest().value);
}

// ---- the script ----------------------------------------------------------------------------------------------------

using Log = std::vector<OriginEntry>;

class Script {
 public:
  Script() {
    map_.remember = false;
    machine_ = *StateMachine::Open(map_, kSpace, Limits());
  }

  const std::vector<Entry>& log() const { return log_; }
  const Log& LogOf(std::uint32_t era, WriterId origin) { return origins_[{era, origin}]; }
  const ApplyResult* ResultAt(Index index) const {
    const auto found = results_.find(index);
    return found == results_.end() ? nullptr : &found->second;
  }
  const ModeState& mode() const { return machine_.mode(); }
  // What the map holds where all there is was applied and merged.
  Rows Everything() const { return RowsOf(map_); }

  void Append(EntryKind kind, std::string payload) {
    log_.push_back({Term(1), kind, Payload(std::move(payload))});
    const ModeState before = mode();
    const VersionVector merged = machine_.merged();
    std::vector<ApplyResult> results;
    RC_ASSERT(machine_.Apply(Index(log_.size()), std::span(&log_.back(), 1), results).ok());
    for (const ApplyResult& result : results) results_[result.index] = result;
    reached.refused += kind == EntryKind::kCommand && before.mode == Mode::kEventual;
    if (before.mode == Mode::kEventual && mode().era != before.era)
      ends_[before.era] = {Index(log_.size()), merged};
    reached.became_eventual += before.mode == Mode::kStrong && mode().mode == Mode::kEventual;
    reached.became_strong += before.mode == Mode::kEventual && mode().mode == Mode::kStrong;
    reached.given_up += before.phase != Phase::kSteady && before.era == mode().era &&
                        mode().phase == Phase::kSteady;
  }

  void Write(std::uint8_t origin_pick, std::uint8_t pick) {
    // An origin may hear of a fence late, but all have before there is a cut.
    if (mode().mode != Mode::kEventual || mode().phase == Phase::kDraining) return;
    const OriginId origin(static_cast<std::uint16_t>(1 + origin_pick % kOrigins));
    std::uint64_t& last_ms = last_ms_[origin];
    last_ms = std::max(last_ms, horizon_ms_) + 1 + pick % 5;
    now_ms_ = std::max(now_ms_, last_ms);
    EventualWrites writes;
    const std::string key = KeyOf(pick);
    if (pick % 7 != 0) {  // else a promise
      EventualWrite& write = writes.emplace_back();
      write.key = key;
      if (pick % 3 != 0) write.value = "e";
      if (pick % 3 == 2) write.expiry_ms = last_ms + pick % 11;
    }
    Log& log = origins_[{mode().era, origin}];
    log.push_back({Stamp(last_ms << kCounterBits), Payload(EncodeWrites(writes))});
    const OriginSeq seq(log.size());
    RC_ASSERT(machine_.Merge(mode().era, origin, seq, std::span(&log.back(), 1)).ok());
  }

  // Of what every origin has come past: now and then of an era that is over, and then of no effect.
  void Collect(std::uint8_t pick) {
    quorate::Collect collect{.era = mode().era, .upto = {}, .needs = {}};
    const std::uint64_t date_ms = horizon_ms_ + pick % 8;
    collect.upto = Stamp(date_ms << kCounterBits);
    for (std::uint16_t i = 1; i <= kOrigins; ++i) {
      const Log& log = origins_[{mode().era, OriginId(i)}];
      const auto later = std::partition_point(log.begin(), log.end(), [&](const OriginEntry& one) {
        return one.stamp <= collect.upto;
      });
      collect.needs.Raise(OriginId(i), OriginSeq(static_cast<std::uint64_t>(later - log.begin())));
    }
    if (pick % 16 == 15 && collect.era > 0) --collect.era;
    horizon_ms_ = date_ms;
    now_ms_ = std::max(now_ms_, date_ms);
    Append(EntryKind::kCollect, Encode(collect));
  }

  void Ask(Mode to, std::uint8_t pick) {
    const std::uint32_t epoch = mode().epoch;
    const bool stale = pick % 8 == 7 && epoch > 0;
    Append(EntryKind::kSwitchMode, Encode(SwitchMode{to, stale ? epoch - 1 : epoch}));
  }
  void Step(StepKind kind, std::uint8_t pick) {
    SwitchStep step{.kind = kind, .change = mode().change, .upto = {}};
    if (pick % 8 == 7) step.change = Index(pick);  // of another switch
    if (kind == StepKind::kCut || kind == StepKind::kComplete) step.upto = machine_.merged();
    if (kind == StepKind::kComplete) step.date_ms = now_ms_;
    if (kind == StepKind::kAbort) step.why = GivenUp::kMemberAway;
    Append(EntryKind::kSwitchStep, Encode(step));
  }

  // In a session or without one; every now and then a copy of an earlier command, or one of a former era.
  void Do(const Command& command, std::uint8_t pick) {
    if (pick % 5 == 4 && !commands_.empty())
      return Append(EntryKind::kCommand, commands_[pick % commands_.size()]);
    const SessionId session = sessions_.empty() || pick % 3 == 0
                                  ? SessionId(0)
                                  : SessionId(sessions_[pick % sessions_.size()]);
    const SessionSeq seq(session == SessionId(0) ? 0 : ++last_seq_[session]);
    const std::uint32_t era = pick % 11 == 10 && mode().era > 0 ? mode().era - 1 : mode().era;
    commands_.push_back(EncodeEnvelope(session, seq, EncodeCommand(command), era));
    Append(EntryKind::kCommand, commands_.back());
  }
  void OpenSession() {
    const Nonce nonce{NodeId(1), Incarnation(1), BootNumber(1), SessionSeq(++openings_)};
    Append(EntryKind::kOpenSession, EncodeNonce(nonce));
    sessions_.push_back(log_.size());
  }
  void Expire(std::uint8_t pick) {
    now_ms_ += pick % 6;
    Append(EntryKind::kExpire, Encode(quorate::Expire{now_ms_}));
  }
  std::uint64_t now_ms() const { return now_ms_; }

  static std::string KeyOf(std::uint8_t pick) {
    return std::string(1, static_cast<char>('a' + pick / 16 % 4));
  }

  // What the map holds where this much was applied and merged, one after the other, and nothing ever crashed.
  Rows Straight(Index applied, const VersionVector& merged) {
    FakeMap map;
    map.remember = false;
    StateMachine machine = *StateMachine::Open(map, kSpace, Limits());
    const auto merge_all = [&](const VersionVector& upto) {
      for (const OriginAt& at : upto.origins()) {
        const Log& log = origins_[{machine.mode().era, at.origin}];
        for (std::uint64_t seq = machine.merged().Of(at.origin).value(); seq < at.seq.value();
             ++seq)
          RC_ASSERT(machine
                        .Merge(machine.mode().era, at.origin, OriginSeq(seq + 1),
                               std::span(&log.at(seq), 1))
                        .ok());
      }
    };
    std::vector<ApplyResult> results;
    while (true) {
      const Index next = Next(machine.applied().index);
      // Of the last era what is asked for; of another one what it ended with, which nothing there was without.
      if (machine.mode().mode == Mode::kEventual) {
        const auto end = ends_.find(machine.mode().era);
        const bool last = end == ends_.end() || end->second.first > applied;
        merge_all(last ? merged : end->second.second);
      }
      if (next > applied) return RowsOf(map);
      RC_ASSERT(machine.Apply(next, std::span(&log_[next.value() - 1], 1), results).ok());
    }
  }

 private:
  FakeMap map_;
  StateMachine machine_;  // has always applied and merged all there is
  std::vector<Entry> log_;
  std::map<std::pair<std::uint32_t, WriterId>, Log> origins_;
  std::map<std::uint32_t, std::pair<Index, VersionVector>>
      ends_;  // of eventual eras: where, and with what
  std::map<Index, ApplyResult> results_;
  std::vector<std::string> commands_;
  std::vector<std::uint64_t> sessions_;
  std::map<SessionId, std::uint64_t> last_seq_;
  std::map<WriterId, std::uint64_t> last_ms_;
  std::uint64_t openings_ = 0;
  std::uint64_t now_ms_ = 10;
  std::uint64_t horizon_ms_ = 0;
};

// ---- who follows it, and crashes -----------------------------------------------------------------------------------

class Replica {
 public:
  explicit Replica(Script& script) : script_(script) { Open(); }

  // Up to so many entries in one batch.
  bool Apply(std::size_t most) {
    const std::vector<Entry>& log = script_.log();
    const Index first = Next(machine_.applied().index);
    std::size_t count = 0;
    while (count < most && first.value() - 1 + count < log.size()) {
      const Entry& entry = log[first.value() - 1 + count];
      const bool waits = entry.kind == EntryKind::kCollect || entry.kind == EntryKind::kSwitchStep;
      if (waits && (count > 0 || !MayApply(first, entry))) break;
      ++count;
    }
    if (count == 0) return false;
    std::vector<ApplyResult> results;
    RC_ASSERT(machine_.Apply(first, std::span(&log[first.value() - 1], count), results).ok());
    for (const ApplyResult& result : results) {
      RC_ASSERT(*script_.ResultAt(result.index) == result);
      reached.retries += result.took_effect < result.index;
    }
    return true;
  }
  bool Merge(std::uint8_t origin_pick, std::size_t most) {
    if (machine_.mode().mode != Mode::kEventual) return false;
    const std::uint32_t era = machine_.mode().era;
    const OriginId origin(static_cast<std::uint16_t>(1 + origin_pick % kOrigins));
    const Log& log = script_.LogOf(era, origin);
    const std::uint64_t merged = machine_.merged().Of(origin).value();
    const std::size_t count = std::min(most, log.size() - merged);
    if (count == 0) return false;
    RC_ASSERT(
        machine_.Merge(era, origin, OriginSeq(merged + 1), std::span(&log[merged], count)).ok());
    return true;
  }
  void Sync(std::uint64_t short_of) {
    RC_ASSERT(
        kv_.SyncUpTo(std::max(kv_.durable(), kv_.written() - std::min(short_of, kv_.written())))
            .ok());
  }
  void Crash(std::uint64_t keep) {
    const ModeState before = machine_.mode();
    const VersionVector merged = machine_.merged();
    kv_.Crash(std::min(keep, kv_.unsynced()));
    Open();
    const ModeState& now = machine_.mode();
    ++reached.crashes;
    reached.back_over_a_switch += now.era < before.era;
    reached.back_within_a_switch += now.phase != Phase::kSteady && now != before;
    reached.merges_again += now.era == before.era && machine_.merged() != merged;
  }
  void CatchUp() {
    for (bool moves = true; moves;) {
      moves = Apply(3);
      for (std::uint8_t i = 0; i < kOrigins; ++i) moves |= Merge(i, 2);
    }
    RC_ASSERT(machine_.applied().index.value() == script_.log().size());
    Expect(script_.Everything());
  }

 private:
  void Open() {
    map_.emplace(*MapStore::Open(kv_, {.cluster = 1, .node = NodeId(1), .incarnation = {}}));
    const absl::StatusOr<StateMachine> opened = StateMachine::Open(*map_, kSpace, Limits());
    RC_ASSERT(opened.ok());
    machine_ = *opened;
    Expect(script_.Straight(machine_.applied().index, machine_.merged()));
  }
  void Expect(const Rows& rows) {
    RC_ASSERT_ROWS("the replica that crashed", RowsOf(*map_), rows);
    ExpectDigestFromScratch(machine_);
  }
  // Whether what has to be merged before is.
  bool MayApply(Index index, const Entry& entry) const {
    const ModeState& mode = machine_.mode();
    if (mode.mode != Mode::kEventual) return true;
    if (entry.kind == EntryKind::kCollect) {
      const Collect collect = *DecodeCollect(entry.payload.bytes());
      return collect.era != mode.era || machine_.merged().Covers(collect.needs);
    }
    const SwitchStep step = *DecodeSwitchStep(entry.payload.bytes());
    return Follow(step, index, mode).era == mode.era || machine_.merged() == step.upto;
  }

  Script& script_;
  MemKv kv_;
  std::optional<MapStore> map_;
  StateMachine machine_;
};

// ---- schedules -----------------------------------------------------------------------------------------------------

enum class Act {
  kPut,
  kDelete,
  kIncrement,
  kPutIfAbsent,
  kOpenSession,
  kExpire,
  kAskEventual,
  kAskStrong,
  kFence,
  kCut,
  kComplete,
  kAbort,
  kCollect,
  kWrite,
  kApply,
  kMerge,
  kSync,
  kCrash,
};
struct Move {
  Act act;
  std::uint8_t pick;
  std::uint8_t more;
};
std::ostream& operator<<(std::ostream& out, const Move& move) {
  static constexpr const char* kNames[] = {
      "put",          "delete",     "increment", "put_if_absent", "open_session", "expire",
      "ask_eventual", "ask_strong", "fence",     "cut",           "complete",     "abort",
      "collect",      "write",      "apply",     "merge",         "sync",         "crash"};
  return out << kNames[static_cast<int>(move.act)] << "(" << int{move.pick} << "," << int{move.more}
             << ")";
}

rc::Gen<Move> AnyMove() {
  return rc::gen::build<Move>(
      rc::gen::set(&Move::act, rc::gen::weightedElement<Act>({{8, Act::kPut},
                                                              {4, Act::kDelete},
                                                              {4, Act::kIncrement},
                                                              {3, Act::kPutIfAbsent},
                                                              {2, Act::kOpenSession},
                                                              {2, Act::kExpire},
                                                              {4, Act::kAskEventual},
                                                              {4, Act::kAskStrong},
                                                              {4, Act::kFence},
                                                              {2, Act::kCut},
                                                              {4, Act::kComplete},
                                                              {1, Act::kAbort},
                                                              {3, Act::kCollect},
                                                              {16, Act::kWrite},
                                                              {14, Act::kApply},
                                                              {14, Act::kMerge},
                                                              {1, Act::kSync},
                                                              {3, Act::kCrash}})),
      rc::gen::set(&Move::pick, rc::gen::inRange<std::uint8_t>(0, 64)),
      rc::gen::set(&Move::more, rc::gen::inRange<std::uint8_t>(0, 64)));
}

void Do(Script& script, Replica& replica, const Move& move) {
  const std::string key = Script::KeyOf(move.pick);
  const std::uint64_t expiry_ms = move.more % 4 == 0 ? script.now_ms() + move.pick % 9 : 0;
  switch (move.act) {
    case Act::kPut:
      return script.Do(Put{key, "s", expiry_ms}, move.more);
    case Act::kDelete:
      return script.Do(Delete{key}, move.more);
    case Act::kIncrement:
      return script.Do(Increment{key, 1}, move.more);
    case Act::kPutIfAbsent:
      return script.Do(PutIfAbsent{key, "7", expiry_ms}, move.more);
    case Act::kOpenSession:
      return script.OpenSession();
    case Act::kExpire:
      return script.Expire(move.pick);
    case Act::kAskEventual:
      return script.Ask(Mode::kEventual, move.pick);
    case Act::kAskStrong:
      return script.Ask(Mode::kStrong, move.pick);
    case Act::kFence:
      return script.Step(StepKind::kFence, move.pick);
    case Act::kCut:
      return script.Step(StepKind::kCut, move.pick);
    case Act::kComplete:
      return script.Step(StepKind::kComplete, move.pick);
    case Act::kAbort:
      return script.Step(StepKind::kAbort, move.pick);
    case Act::kCollect:
      return script.Collect(move.pick);
    case Act::kWrite:
      return script.Write(move.more, move.pick);
    case Act::kApply:
      replica.Apply(1 + move.pick % 4);
      return;
    case Act::kMerge:
      replica.Merge(move.more, 1 + move.pick % 4);
      return;
    case Act::kSync:
      return replica.Sync(move.pick % 8);
    case Act::kCrash:
      return replica.Crash(move.pick);
  }
}

RC_GTEST_PROP(Replay, LeavesWhatIsThereWithoutACrash, ()) {
  const Throwing throwing;
  const auto moves = *rc::gen::scale(8.0, rc::gen::container<std::vector<Move>>(AnyMove()));
  Script script;
  Replica replica(script);
  for (const Move& move : moves) Do(script, replica, move);
  replica.CatchUp();
  // And once more from wherever the map may have fallen back to.
  replica.Crash(*rc::gen::inRange<std::uint64_t>(0, 64));
  replica.CatchUp();
}

TEST(Replay, TheSchedulesGetEverywhere) {
  ASSERT_GT(reached.crashes, 0u) << "the schedules did not run, or reached nothing";
  EXPECT_GT(reached.became_eventual, 0u);
  EXPECT_GT(reached.became_strong, 0u);
  EXPECT_GT(reached.given_up, 0u);
  EXPECT_GT(reached.back_over_a_switch, 0u);
  EXPECT_GT(reached.back_within_a_switch, 0u);
  EXPECT_GT(reached.merges_again, 0u);
  EXPECT_GT(reached.retries, 0u);
  EXPECT_GT(reached.refused, 0u);
}

}  // namespace
}  // namespace quorate::replay_property_test
