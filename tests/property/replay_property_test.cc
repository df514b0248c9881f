// A state store that crashes at any point, also during a switch, replays to the bytes that it would have without crashes.
//
// Model: a cluster plays the moves, and the ledger records its logs. A lone state machine over the store of `storage/` then
//   follows those logs, under further moves: it applies and merges in any order that the engine allows, and a crash takes any
//   suffix of its unsynced batches. The reference never crashes, and merges as late as it can.
#include "absl/strings/str_cat.h"
#include "storage/mem_kv.h"
#include "storage/state/map_store.h"
#include "tests/property/driver.h"
#include "tests/property/rows.h"

namespace quorate::property::replay_property_test {
namespace {

constexpr MapSpace kSpace{GroupId(1), Generation(1)};

// By "TABLE/KEY", without what each replica keeps for itself.
FakeMap::Rows StateOf(const MapPort& map, const StateMachine& machine) {
  RC_ASSERT(machine.RecomputeDigest().value().value == machine.digest().value);
  KvMeta meta = machine.meta();
  meta.coverage.lost_refresh = {};
  FakeMap::Rows rows = {{"meta", EncodeMeta(meta)}};
  for (const Table table : {Table::kRow, Table::kSession, Table::kSessionReply, Table::kTombstone,
                            Table::kExpiry, Table::kLate}) {
    const MapPage page = map.Scan(machine.space(), table, {}, {}, {100'000, 1 << 30}).value();
    for (const MapRow& row : page.rows)
      rows[absl::StrCat(static_cast<int>(table), "/", row.key)] = row.value;
  }
  return rows;
}

// A state machine that follows the ledger.
class Follower {
 public:
  Follower(Driver& driver, MapPort& map)
      : ledger_(driver.ledger()),
        machine_(StateMachine::Open(map, kSpace, driver.cluster().options().kv).value()) {}

  // At most so many entries, in one batch, after the merges that they wait for.
  std::vector<ApplyResult> Apply(std::size_t max_entries) {
    const Index first = Next(machine_.applied().index);
    const std::span rest = std::span(ledger_.raft_log()).subspan(first.value() - 1);
    std::vector<ApplyResult> results;
    if (rest.empty()) return results;
    if (const std::optional<VersionVector> needs = NeedsOf(rest.front())) MergeUpTo(*needs);
    std::size_t count = 1;
    while (count < std::min(max_entries, rest.size()) && !IsGated(rest[count].kind)) ++count;
    RC_ASSERT(machine_.Apply(first, rest.first(count), results).ok());
    return results;
  }

  // At most so many entries up to `end`, in one batch. A second merge (engine/eventual/coverage.h) comes first.
  bool Merge(OriginAt end, std::size_t max_entries) {
    if (machine_.mode().mode != Mode::kEventual) return false;
    const OriginSeq merged = machine_.merged().Of(end.origin);
    const OriginSeq redo = machine_.meta().coverage.RedoOf(end.origin);
    const OriginSeq first = redo == OriginSeq() ? Next(merged) : redo;
    const OriginSeq last = redo == OriginSeq() ? end.seq : merged;
    if (first > last) return false;
    const std::uint32_t era = machine_.mode().era;
    const auto entries = std::span(ledger_.origin_logs().at({era, end.origin}))
                             .first(last.value())
                             .subspan(first.value() - 1);
    const std::size_t count = std::min(max_entries, entries.size());
    RC_ASSERT(machine_.Merge(era, end.origin, first, entries.first(count)).ok());
    return true;
  }

  void MergeUpTo(const VersionVector& vector) {
    VersionVector all = machine_.merged();
    for (const OriginAt& at : vector.origins()) all.Raise(at.origin, at.seq);
    for (const OriginAt& at : all.origins()) {
      while (Merge(at, 1)) {
      }
    }
  }

  const StateMachine& machine() const { return machine_; }

 private:
  static bool IsGated(EntryKind kind) {
    return kind == EntryKind::kCollect || kind == EntryKind::kRelease ||
           kind == EntryKind::kSwitchStep;
  }

  // nullopt: the entry waits for no merge.
  std::optional<VersionVector> NeedsOf(const Entry& entry) const {
    const std::string_view bytes = entry.payload.bytes();
    const ModeState& mode = machine_.mode();
    if (entry.kind == EntryKind::kCollect && DecodeCollect(bytes)->era == mode.era)
      return DecodeCollect(bytes)->needs;
    if (entry.kind == EntryKind::kRelease && DecodeRelease(bytes)->era == mode.era)
      return DecodeRelease(bytes)->upto;
    if (entry.kind == EntryKind::kSwitchStep &&
        Follow(*DecodeSwitchStep(bytes), Next(machine_.applied().index), mode).era != mode.era)
      return DecodeSwitchStep(bytes)->upto;
    return std::nullopt;
  }

  const Ledger& ledger_;
  StateMachine machine_;
};

struct Reference {
  FakeMap::Rows state;
  std::map<Index, ApplyResult> results;
  std::map<std::uint32_t, VersionVector> ends;  // by era: all that was merged in it
};

// What a replica holds that has applied and merged as much as `like`.
Reference ReferenceFor(Driver& driver, const StateMachine& like) {
  FakeMap map;
  map.remember = false;
  Follower follower(driver, map);
  const StateMachine& machine = follower.machine();
  Reference reference;
  while (machine.applied().index < like.applied().index) {
    const std::uint32_t era = machine.mode().era;
    const Entry& entry = driver.ledger().raft_log()[machine.applied().index.value()];
    for (const ApplyResult& result : follower.Apply(1)) reference.results[result.index] = result;
    reference.ends[era].Join(machine.merged().Expanded());
    if (machine.mode().era != era && entry.kind == EntryKind::kSwitchStep) {
      const SwitchStep step = *DecodeSwitchStep(entry.payload.bytes());
      for (const OriginAt& at : step.upto.origins()) reference.ends[era].Raise(at.origin, at.seq);
    }
  }
  follower.MergeUpTo(like.merged());
  reference.ends[machine.mode().era].Join(machine.merged().Expanded());
  reference.state = StateOf(map, machine);
  return reference;
}

class CrashingReplica {
 public:
  CrashingReplica(Driver& driver, const StateMachine& goal)
      : driver_(driver), goal_(goal), reference_(ReferenceFor(driver, goal)) {
    Open();
  }

  void Play(const Move& move) {
    const auto amount = static_cast<std::size_t>(move.amount);
    if (move.kind == Kind::kWork) Apply(amount);
    if (move.kind == Kind::kDeliver) {
      const auto& ends = reference_.ends[machine().mode().era].origins();
      if (!ends.empty()) follower_->Merge(ends[move.node.value() % ends.size()], amount);
    }
    if (move.kind == Kind::kSync)
      RC_ASSERT(kv_.SyncUpTo(std::min(kv_.durable() + amount, kv_.written())).ok());
    if (move.kind == Kind::kCrash) Crash(kv_.unsynced() * amount / 3);
  }

  void Crash(std::uint64_t kept_batches) {
    const KvMeta before = machine().meta();
    kv_.Crash(kept_batches);
    Open();
    const ModeState& mode = machine().mode();
    SOMETIMES(mode.era < before.mode.era, "replay.back_over_a_switch");
    SOMETIMES(mode.phase != Phase::kSteady && mode != before.mode, "replay.back_within_a_switch");
    SOMETIMES(mode.era == before.mode.era && machine().merged() != before.merged,
              "replay.merges_again");
    follower_->MergeUpTo({});
    RC_ASSERT_ROWS("the replica that crashed", StateOf(*map_, machine()),
                   ReferenceFor(driver_, machine()).state);
  }

  void CatchUp() {
    while (machine().applied().index < goal_.applied().index) Apply(3);
    follower_->MergeUpTo(goal_.merged());
    RC_ASSERT_ROWS("the replica that caught up", StateOf(*map_, machine()), reference_.state);
  }

  const Reference& reference() const { return reference_; }

 private:
  const StateMachine& machine() const { return follower_->machine(); }
  void Open() {
    map_.emplace(MapStore::Open(kv_, {.cluster = 1, .node = NodeId(1), .incarnation = {}}).value());
    follower_.emplace(driver_, *map_);
  }
  void Apply(std::size_t max_entries) {
    for (const ApplyResult& result : follower_->Apply(max_entries)) {
      RC_ASSERT(result == reference_.results.at(result.index));
      SOMETIMES(result.took_effect < result.index, "replay.retry");
    }
  }

  Driver& driver_;
  const StateMachine& goal_;
  Reference reference_;
  MemKv kv_;
  std::optional<MapStore> map_;
  std::optional<Follower> follower_;
};

TEST(Replay, LeavesWhatIsThereWithoutACrash) {
  Check({"txn.strong", "txn.eventual", "applied.seal", "applied.switch_to_strong", "mode.given_up",
         "era.tombstones_collected", "replay.back_over_a_switch", "replay.back_within_a_switch",
         "replay.merges_again", "replay.retry"},
        [] {
          Driver driver(*AnyShape(2, 3), Mode::kStrong);
          const Mix more = {{Kind::kRestart, 5}, {Kind::kHeal, 6}, {Kind::kDuplicate, 6}};
          driver.Play(kRequests + kSteps + kSwitches + more);
          driver.Heal();
          driver.Play(
              {.kind = Kind::kRun, .amount = 700});  // time to seal logs and collect tombstones
          driver.Heal();
          const NodeId node = driver.members().front();
          CrashingReplica replica(driver, driver.state(node));
          RC_ASSERT_ROWS("the cluster", StateOf(driver.cluster().map(node), driver.state(node)),
                         replica.reference().state);

          const Mix mix = {
              {Kind::kWork, 12}, {Kind::kDeliver, 12}, {Kind::kSync, 2}, {Kind::kCrash, 1}};
          for (const Move& move : *AnyMoves(mix, 12, 80)) replica.Play(move);
          replica.CatchUp();
          replica.Play({.kind = Kind::kCrash, .amount = *rc::gen::element(0, 1, 2)});
          replica.CatchUp();
        });
}

}  // namespace
}  // namespace quorate::property::replay_property_test
