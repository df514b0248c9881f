// sim/check/eras.h — eventual namespaces: what replicas write, say and show, against every entry that was ever made.
//
// Model: the checkers' own account of each writer's log: an entry is *made* when its writer writes it, and given up when
//   a crash takes it from the only disk that had it. Beside it, what each node's disk holds of each log, written and
//   durable. A vector names a set of entries, so it says what a state must be: the merge of exactly these, which is
//   computed here from the writes, key by key, by code of its own (the codec is the engine's).
// A log may go on behind entries that it never had, once the namespace's log has released them: its node lacks them until its map is
//   one that stands for them, and says nothing of that origin meanwhile.
// When an era ends, all that was acknowledged or said to be held in it is in its cut: that is the state that the next one
//   begins with. Only what the absentees of its switch hold may be missing (late_writes.h), and never a quorum write.
// Reported ids: SW-3 (fences.h) · SW-7 an acknowledged write is an entry, on as many disks as it was to be, and stays on one · I-81 one that
//   was certainly not applied never is one · SW-9 what a
//   node has said it holds it holds, over restarts too · SW-16 what is shown is the merge of exactly what the vector
//   beside it names, and equal vectors are equal states · SW-17 entries go once every member holds them, or when they
//   are many and one majority holds all that ever went, of every origin; tombstones go up to a stamp only when every
//   member holds all entries up to there, and none is made there afterwards · EXP-2 no row is shown that is over by the
//   date of the read, or by what was let go of · SW-20 a dot is bound to one payload, an
//   origin's stamps rise, and what it writes finds what it wrote before · I-67 nobody takes an entry that is stamped far
//   ahead of its date, but for what a cut names · SW-20b nothing is shown or sent that is not durable at its node · TOKEN-1 nobody is shown less
//   than it has seen, and writes come after what their client has seen, and find it · TOKEN-2 a quorum read misses
//   nothing that a majority held when it came in · CONN-6 transactions reply and write what follows from the rows that
//   their node had.
// Members may change while an era goes on: what all of them or a majority must hold, those of one configuration since it began must.
//   Whose disk was given up for lost may have been the only one to hold something.
// A row that was changed behind a replica's back is nobody's fault: its node is not held to SW-16 until its map is another
//   one, or nobody once it has passed its state on. But without such a row none asks for another state.
// A node that was restored from an old disk has forgotten entries. Those that no other disk holds are lost; all other checks stay.
//   Its own writes may be below the horizon (era_coverage.h), or beyond the cut (late_writes.h). FORK-1 no log forks · FORK-2 a log
//   is deleted only once it is sealed.
// Order: as in invariants.h; an entry is told by `OnWrite` before it may be durable.
// Cost: O(what is written); a read O(writes of the keys that it asks for).
// Threads: one. Errors: violations go to `Verdicts`.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "engine/effect.h"
#include "engine/eventual/token.h"
#include "engine/input.h"
#include "engine/kv/reply.h"
#include "engine/record.h"
#include "sim/check/era_coverage.h"
#include "sim/check/eventual_txns.h"
#include "sim/check/fences.h"
#include "sim/check/violation.h"
#include "sim/history/reference_txn.h"

namespace quorate::sim {

// One eventual era of a namespace.
struct EraId {
  GroupId group;
  std::uint32_t era = 0;
  friend constexpr auto operator<=>(const EraId&, const EraId&) = default;
};

class Eras {
 public:
  explicit Eras(Verdicts& verdicts, const EraOptions& options = {}, const KvLimits& limits = {})
      : verdicts_(verdicts),
        limits_(limits),
        bound_(options.clock.bound),
        keep_most_(options.keep_most),
        fences_(verdicts) {}

  // The namespace was switched to that era by the entry at `at`, with these rows. Told before any node acts in it.
  // Rows that were to be over by `date_ms` are.
  void OnBegun(EraId era, const Configuration& now, Index at, const std::vector<ReplyRow>& rows,
               std::uint64_t date_ms = 0);
  // The namespace leaves it by the entry at `at`, with the merge of `cut`. Returns that merge.
  EraOutcome OnEnded(EraId era, Index at, const VersionVector& cut);
  // From now on entries that a member lacks may be dropped for their size, however few they are.
  void OnLogsLarge() { keep_most_ = 0; }
  bool IsKnown(EraId era) const { return groups_.contains(era); }
  // Whether it was ever in one.
  bool IsEventual(GroupId group) const { return Latest(group) != nullptr; }
  // Whether its state at that index is that of an eventual era.
  bool IsEventualAt(GroupId group, Index index) const;

  void OnBoot(NodeId node, const Recovered& recovered);
  // By which date a node went at the end of the step whose writes follow. Without it, none is held against them.
  void OnDate(NodeId node, WallTime date, MonoTime now);
  void OnWrite(NodeId node, PersistSeq seq, const LogRecord& record);
  void OnDurable(NodeId node, PersistSeq upto);
  void OnCrash(NodeId node, PersistSeq surviving);
  void OnWiped(NodeId node);
  // Whether each other restored node has fetched again what it had lost of the namespace.
  bool HaveRestoresCaughtUp(NodeId node, GroupId group) const;
  // The stopped node's origin logs of the namespace are those of an old copy, whose state has applied this much.
  void OnRestored(NodeId node, GroupId group, const std::vector<RecoveredOrigin>& logs,
                  Index applied);
  bool WasRestored(NodeId node, EraId era) const;
  // The restored node serves or links, and does not know yet that it has forgotten anything.
  void OnActedUnaware(NodeId node);
  bool HasActedUnaware(NodeId node, EraId era) const;
  // Whether the node that has made the log has.
  bool IsOfUnawareNode(EraId era, WriterId writer) const;
  // Whether any node was restored.
  bool HasRestore(EraId era) const { return IsKnown(era) && !groups_.at(era).restored.empty(); }
  // Whether the node that has made the log was. Its entries may then appear at any time.
  bool IsOfRestoredNode(EraId era, WriterId writer) const;
  // nullptr: the era is not tracked or has ended.
  const CreatedLogs* PlainLogsOf(EraId era) const;
  // `mode`: that of the committed log at this entry, which is applied by itself.
  void OnCommitted(GroupId group, const ModeState& mode, Index index, const Entry& entry);
  // With each writer that its seal stands for. All vectors of this class are like that.
  VersionVector Expand(EraId era, const VersionVector& vector) const;
  // false: it is malformed.
  bool DecodeToken(GroupId group, std::string_view bytes, Token& token) const;
  // All that committed entries have named. Requires: IsKnown.
  const VersionVector& Needed(EraId era) const { return groups_.at(era).coverage.needed(); }
  VersionVector SealedAt(EraId era, Index index) const;
  // A row of this namespace is another one than it was, on that disk.
  void OnSpoiled(NodeId node, GroupId group);
  void OnMapReplaced(NodeId node, GroupId group);
  // It says something in this step, of its map as that is now. Who has other rows than most reads none of them.
  void OnSaying(NodeId node, GroupId group, const EraGossip& gossip);
  // These are committed from now on.
  void OnMembers(GroupId group, const Configuration& now);
  // Nobody waits for what this node holds.
  void OnLost(NodeId node) { nodes_[node].lost = true; }
  bool IsLost(NodeId node) const {
    const auto found = nodes_.find(node);
    return found != nodes_.end() && found->second.lost;
  }
  // From this step on another map is asked.
  void OnMapChosen(NodeId node, GroupId group) { nodes_[node].stalled.erase(group); }
  // The node's state store was deleted or replaced by an old copy: it may ask for any state.
  void OnMapLost(NodeId node) { nodes_[node].lost_map = true; }
  bool HasLostMap(NodeId node) { return nodes_[node].lost_map; }
  void OnStrongStateSent(NodeId node, GroupId group) {
    if (IsSpoiled(node, group)) passed_on_.insert(group);
  }
  void OnStateAsked(NodeId node, GroupId group);
  // Somebody was given the state of a node whose row it was.
  bool IsPassedOn(GroupId group) const { return passed_on_.contains(group); }
  // Whether no member of the era is sure to have the right rows.
  bool IsSpoiledEverywhere(EraId era) const;
  // Whether the node may hold a row that a fault changed.
  bool IsSpoiled(NodeId node, GroupId group) const;
  void OnLeft(NodeId node, GroupId group, const EraGossip& gossip);
  // Of an eventual namespace.
  void OnRequest(NodeId node, const ClientRequest& request);
  // The node's namespace is not eventual, but may be by the time of the reply.
  void OnWriteBeforeEra(NodeId node, const ClientRequest& request);
  // Its state is read by that date: rows that are over are left out.
  void OnQuery(NodeId node, RequestId request, std::uint64_t date_ms);
  void OnReply(NodeId node, RequestId request, const Outcome& outcome);
  // A node has come to this mode of the namespace, and to so many members, as it applies its log.
  void OnMode(NodeId node, GroupId group, const ModeState& mode, const Configuration& now);
  // A state of an eventual era has left its sender.
  void OnStateSent(NodeId node, EraId era, const VersionVector& merged);
  // The node has offered its rows to one that rebuilds its state.
  void OnRowsSent(NodeId node, GroupId group);
  // The namespace's log names what everybody is to fetch before the era ends.
  void OnCut(GroupId group, std::string_view payload);
  // A replica lets go of tombstones as this entry of the namespace's log says.
  void OnCollect(NodeId node, GroupId group, std::string_view payload);
  void OnStrip(GroupId group, std::string_view payload);
  // A state machine that has merged and applied so much has this digest.
  void OnState(NodeId node, EraId era, const VersionVector& merged, Index applied, Digest state);
  // A state machine that has merged so much, and applied all that was committed, answers a query so. Rows that were to be
  // over by `date_ms` are, by what is committed.
  void OnShown(NodeId node, EraId era, Payload query, const KvReply& reply,
               const VersionVector& merged, std::uint64_t date_ms = 0);
  // The run is over.
  void OnEnd();

  // ---- for the checker of late writes
  struct Owed {
    OriginAt dot;
    OriginEntry entry;
    NodeId maker;
    NodeSet holders;
  };
  // The acknowledged entries that the era has ended without, and the absentees and restored nodes that hold them.
  std::vector<Owed> OutsideCut(EraId era) const;
  // nullptr: it is no eventual era that has ended.
  const VersionVector* CutOf(EraId era) const;
  bool IsOnDiskOf(NodeId node, EraId era, OriginAt dot) const;
  bool WasCreated(EraId era, OriginAt dot, const OriginEntry& entry) const;
  // Whether the era's latest switch leaves the node out.
  bool IsAbsent(NodeId node, EraId era) const;
  // The origin logs of this strong era are not checked here.
  void OnFallbackAllowed(EraId era) { with_fallback_.insert(era); }
  bool HasFallback(EraId era) const { return with_fallback_.contains(era); }

  // ---- for the checkers of connections
  using Write = CreatedWrite;
  // It has begun, and its namespace was not dropped. The functions below that name an era require this.
  bool IsTracked(EraId era) const { return IsKnown(era) && !groups_.at(era).dropped; }
  // All writes that were made, by key. nullptr: it is not tracked.
  const std::map<std::string, std::vector<Write>>* WritesOf(EraId era) const {
    return IsTracked(era) ? &groups_.at(era).writes : nullptr;
  }
  // The log index at which it ended.
  std::optional<Index> EndOf(EraId era) const { return groups_.at(era).ended; }
  // The entry of the write that the node acknowledged with this token.
  std::optional<OriginAt> DotOf(EraId era, NodeId node, const VersionVector& token) const {
    return AckedBy(groups_.at(era), node, token);
  }
  // nullptr: the entry does not write the key.
  const Write* WriteIn(EraId era, OriginAt dot, const std::string& key) const;
  // The row that the merge of `seen` has under the key, perhaps an expired one; nullptr: none. After a restore, it
  // may depend on the applied index, so there is one for each.
  std::vector<const Write*> RowsAt(EraId era, const VersionVector& seen,
                                   const std::string& key) const;
  // The write that stands there at this index, perhaps a delete; nullptr: none.
  const Write* LatestAt(EraId era, const VersionVector& seen, Index applied,
                        const std::string& key) const;
  // How many entries of all eras of the namespace put this value under this key.
  std::size_t EntriesThatPut(GroupId group, const std::string& key, const std::string& value) const;
  // Whether its disk holds the entry, or was wiped or restored and may have held it.
  bool HoldsOrLost(NodeId node, EraId era, OriginAt dot) const;
  // Of what a client has seen, what can be shown to it still.
  VersionVector StillThere(EraId era, const VersionVector& seen) const;
  VersionVector OwedToClient(EraId era, const VersionVector& seen) const;

 private:
  static constexpr Index kAllApplied{~std::uint64_t{0}};
  using Made = CreatedEntry;
  struct Acked {
    OriginAt dot;
    std::size_t copies;
    bool needs_quorum = false;
  };
  struct Group {
    Index began;  // 0: with the namespace
    std::optional<Index> ended;
    VersionVector cut;                   // then
    VersionVector due;                   // by cuts that were decided: taken whatever its time
    std::vector<Configuration> members;  // each since it began, in order
    bool dropped = false;                // by some node: what it did is of no concern any more
    bool expires = false;                // some row of it will be over one day
    bool has_wrong_refresh = false;      // it repeats a value that a fault has changed
    std::map<WriterId, NodeId> makers;
    CreatedLogs logs;
    EraCoverage coverage;
    NodeSet restored;
    NodeSet unaware;  // of these
    ModeState latest_mode;
    std::map<std::string, std::vector<Write>> writes;
    std::map<std::pair<std::uint64_t, Index>, absl::InlinedVector<Digest, 1>>
        states;                        // by digest of the vector, applied
    Stamp horizon;                     // no entry is made up to there any more
    std::uint64_t date_ms = 0;         // rows that were to be over by then are, everywhere,
    std::uint64_t latest_date_ms = 0;  // or by then at some node
    std::vector<Acked> acked;
    VersionVector acked_by_majority;
  };
  struct Written {  // to a node's disk, and not durable yet
    PersistSeq seq;
    EraId era;
    WriterId origin;
    OriginSeq last;  // 0: the logs were dropped
  };
  struct Asked {
    ClientRequest request;
    EraId era;
    VersionVector floor;  // what a quorum read is owed
    std::uint64_t date_ms = 0;
    Check check_of_rows = Check::kEventualResult;
  };
  struct Skipped {  // entries that a node's log does not have, nor its map
    OriginSeq from;
    OriginSeq to;
    bool lacked = false;  // no state stands for them yet
  };
  struct Node {
    std::map<EraId, VersionVector> written;
    std::map<EraId, VersionVector> durable;
    std::map<EraId, VersionVector> dropped;
    std::map<EraId, std::map<WriterId, Skipped>> skipped;
    std::map<EraId, VersionVector> promised;   // said to be durable
    std::map<EraId, VersionVector> forgotten;  // what it held before it was restored
    std::map<EraId, std::map<WriterId, OriginSeq>>
        ends;  // of its logs; `written` also has the sealed ones
    std::map<EraId, VersionVector> held_when_wiped;
    std::set<std::pair<EraId, WriterId>> writing;  // the logs that this boot has made entries of
    std::deque<Written> pending;
    std::map<RequestId, Asked> asked;
    std::map<RequestId, std::pair<GroupId, Payload>> early_writes;
    std::set<GroupId> spoiled;
    std::set<GroupId> copied;  // it has installed a state since a spoiled one was sent
    bool lost_map = false;
    std::set<GroupId> stalled;     // it has found out itself
    Duration offset{};             // of the date from the monotonic clock
    std::optional<WallTime> date;  // in this step
    bool booted = false;
    bool wiped = false;
    bool lost = false;  // says whoever runs the cluster
  };

  void OnAppend(NodeId node, PersistSeq seq, const AppendOrigin& append);
  void OnDropPrefix(NodeId node, PersistSeq seq, const DropOriginPrefix& prefix);
  void OnDelete(NodeId node, const DeleteOrigin& deletion);
  // The node's state has applied this much, so it stands for all that is sealed by then.
  void OnLogStart(NodeId node, PersistSeq seq, GroupId group, const LogStart& start);
  // The furthest entry of the log that some member's disk holds.
  OriginSeq HeldByAnyMember(EraId era, WriterId writer) const;
  // Peers may still count on it.
  static bool HeldBefore(const Node& node, EraId era, OriginAt dot);
  bool IsOnSomeDisk(EraId era, OriginAt dot) const;
  // After a member has left.
  void CheckHandover(EraId era);
  void OnRepair(NodeId id, const RepairOrigin& repair);
  void OnSkip(NodeId node, PersistSeq seq, const DropOriginPrefix& prefix);
  // Held by a majority of voters: all that any node has ever dropped of the era.
  bool IsKept(EraId era) const;
  void Make(NodeId node, std::uint32_t era, Group& group, OriginAt dot, const OriginEntry& entry);
  const EraId* Latest(GroupId group) const;
  void GiveUp(Group& group, WriterId origin, OriginSeq from);
  void MarkRetimed(NodeId node, GroupId number, const Payload& command, const Outcome& outcome);
  void CheckWrite(Group& group, NodeId node, const Asked& asked, const KvReply& reply,
                  const VersionVector& seen);
  void CheckTxnWrites(Group& group, NodeId node, const Asked& asked, const KvReply& reply,
                      OriginAt dot);
  void CheckTxnReads(const Group& group, NodeId node, const Asked& asked, const KvReply& reply,
                     const VersionVector& seen, Index applied);
  void LookForOldWrites(const Node& node, EraId era, OriginAt dot, const OriginEntry& entry);
  void CheckRead(const Group& group, NodeId node, const Asked& asked, const KvReply& reply,
                 const VersionVector& seen);
  // The write that a node acknowledges with this token: the latest of its own that the token covers.
  static std::optional<OriginAt> AckedBy(const Group& group, NodeId node,
                                         const VersionVector& token);
  // The first entry that it lacks of this origin, less one.
  static OriginSeq HoldsUpTo(const Node& node, EraId era, WriterId origin);
  static bool Holds(const Node& node, EraId era, OriginAt dot);
  std::size_t HoldersOf(EraId era, OriginAt dot) const;
  // All members of some configuration, or a majority of its voters; those whose disks were wiped may have held it when they said so.
  bool AllHold(EraId era, OriginAt dot) const;
  bool MajorityHolds(EraId era, OriginAt dot) const;
  bool VotersHold(EraId era, OriginAt dot, std::size_t count) const;
  // Of those who vote now, and hold it now.
  bool MajorityHoldsNow(EraId era, OriginAt dot) const;
  // A lost node has made it, and none of the members holds it.
  bool StandsOnlyWithLost(EraId era, OriginAt dot) const;
  std::size_t Wiped() const;
  // A write finds another one of its key that its node has, unless that was deleted and let go of.
  static bool Finds(const Group& group, const Write& write, const Write& other);
  using KeyWrites = std::pair<const std::string, std::vector<Write>>;
  // The latest write of a key once exactly the entries within `seen` are merged; nullptr: there is none.
  static const Write* Latest(const Group& group, const KeyWrites& key, const VersionVector& seen,
                             Index applied = kAllApplied);
  // The same; nullptr: nothing stands there.
  static const Write* Winner(const Group& group, const KeyWrites& key, const VersionVector& seen,
                             Index applied);
  static std::string Where(NodeId node, EraId era);

  Verdicts& verdicts_;
  const KvLimits limits_;
  const Duration bound_;  // how far ahead of its date a node takes entries
  std::uint64_t keep_most_;
  Fences fences_;
  std::map<EraId, Group> groups_;
  std::map<NodeId, Node> nodes_;
  std::set<GroupId> ever_spoiled_;
  std::set<GroupId> ever_lacked_;
  std::set<GroupId> passed_on_;
  std::set<EraId> with_fallback_;
};

}  // namespace quorate::sim
