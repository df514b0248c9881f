// engine/eventual/era.h — one namespace's eventual era at one node.
//
// Model: a value that steps. The node's own writes are stamped, numbered and logged here; entries of other
//   origins come in from any peer that has them. What the node knows is a vector; catching up is sending what
//   lies behind a vector. Whatever is appended is merged into the map in the order of its origin.
//     own write:  stamp → Prepare (what does it replace?) → number, append → durable → peers, client, map
//     others':    Entries → append → durable → Have (the acknowledgement), map
// Who sends what: an origin pushes its own entries to every peer; whoever finds that it still lacks something
//   another peer has shown asks that peer for it (`Pull`) and is sent it once. What is lost is offered again.
// Deletes: tombstones go when no older write of their key can come any more. Who has entries that delete, and has made
//   none since, makes a promise; what every member holds of every origin is then *stable*, and the leader of the
//   namespace's group proposes to let go of tombstones up to there (collect.h).
// Expiry: a row that is over by the date is shown to nobody. It goes as a tombstone does, once the time of its end is
//   stable. While the members compare what they hold, the date of reads stands still: what any of them has left out is over
//   by the date with which the next era begins.
// Entries go, too, once every member holds them durably and the own map does. Where a member is away for too long the namespace's
//   log releases what a majority holds (collect.h). Who asks for such entries is told what is the oldest that there is: its log
//   *skips* what it lacks, and a state is to stand for that. Until this has come the node goes on with the map that it has, and
//   says nothing of what it holds of that origin.
// Reads: of the map, once it holds what the client has seen, or all that a majority held when the read came in. Writes
//   wait for what their client has seen, too: else a write could be stamped below what it answers to.
// Majorities are of the members that vote: they are those without whom nothing else goes on either.
// Damage: replicas that have merged the same have the same rows. One that finds most members to agree on others than its own
//   shows nothing any more and asks for another map; its logs are as good as any.
// Base: an era builds upon a state. Who has not got that yet, since it lags, holds and passes on what the others write, and
//   merges and shows nothing.
// Members: may change while the era goes on (engine/replica/membership_driver.h), one voter at a time, so that majorities of one
//   configuration and the next share a member. Who goes by an older one counts nothing that others say who go by a later one, and
//   nobody goes on to the next before all hold what any of them held in this one. Only voters write: who is to go writes no more,
//   and is there until the others have what it has written.
// Forks: the era finds them (forks.h), and engine/repair/fork_repair.h resolves them.
// Invariants: `have` falls only by `Adopt`; nothing leaves before the write it rests on is durable (`after`), no dot before
//   it is synced; before the map holds what the logs held at boot, no vector leaves and no write is taken.
// Time: monotonic for timers; the date (cluster_clock.h) for stamps only.
// Errors: what a peer sends is never asserted on.
// Source: our own, over per-origin logs and version vectors; docs/internals/eventual.md.
#pragma once
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <utility>
#include <variant>
#include <vector>

#include <map>
#include <set>
#include "absl/functional/function_ref.h"
#include "engine/base/time.h"
#include "engine/eventual/clock.h"
#include "engine/eventual/collect.h"
#include "engine/eventual/entry.h"
#include "engine/eventual/figures.h"
#include "engine/eventual/forks.h"
#include "engine/eventual/lag_tracker.h"
#include "engine/eventual/message.h"
#include "engine/eventual/options.h"
#include "engine/eventual/origin_log.h"
#include "engine/eventual/vector.h"
#include "engine/mode/mode.h"
#include "engine/raft/configuration.h"
#include "engine/record.h"

namespace quorate {

// ---- what clients ask ----------------------------------------------------------------------------------

struct EraWrite {
  RequestId request;
  Payload command;
  Copies copies = kOneCopy;
  VersionVector seen;  // by the client: the write is stamped behind all of it, and finds it
  MonoTime deadline;
  // Of a command with a refresh: what was durable here when it arrived, and has to be merged first.
  std::optional<VersionVector> refresh_floor = {};
  friend bool operator==(const EraWrite&, const EraWrite&) = default;
};
struct EraRead {
  RequestId request;
  Payload query;
  ReadLevel level = ReadLevel::kLocal;
  VersionVector seen;  // by the client: no less is shown to it
  MonoTime deadline;
  friend bool operator==(const EraRead&, const EraRead&) = default;
};

enum class EraRefusal : std::uint8_t {
  kNone,
  kNotReady,  // the map is still being brought up to what the logs hold
  kBusy,      // a limit
  kClock,     // this node's stamps stand too far ahead of the date
  kTooFew,    // there are not so many replicas
  kBehind,    // what the client has seen did not come here in time
  kTimeout,  // of a write: too few replicas in time, it is there and will spread; of a read: no majority answered
  kEnded,    // the namespace is gone
  kSwitching,  // the namespace is about to leave the era: certainly not written
  kSwitched,   // it has left it
  kOverQuota,  // the namespace may not grow so far: certainly not written
  kNoVoter,    // this replica takes no writes
  kStopped,    // the node has stopped
};

// ---- what a step asks for ------------------------------------------------------------------------------

struct EraOut {
  struct Append {  // part of this step's write
    OriginId origin;
    OriginSeq first;
    std::vector<OriginEntry> entries;
  };
  // What does this command write, and which versions does it replace? Answered in order, by `OnPrepared` or `OnOverQuota`.
  struct Prepare {
    Stamp stamp;
    Payload command;
  };
  struct Merge {  // answered by `OnMerged`
    OriginId origin;
    OriginSeq first;
    std::vector<OriginEntry> entries;
    PersistSeq after;
  };
  struct Query {  // the map holds what it asks for; answered by `OnAnswered`
    RequestId request;
    Payload query;
    std::uint64_t date_ms = 0;  // rows that are over by then are left out
  };
  struct Read {  // entries first.. <= last from the log; answered by `OnLogRead`
    OriginId origin;
    OriginSeq first;
    OriginSeq last;
  };
  struct Tell {
    NodeId to;
    PersistSeq after;
    EraMessage message;
  };
  struct Answer {
    RequestId request;
    PersistSeq after;
    EraRefusal refusal = EraRefusal::kNone;
    bool unknown = false;  // a write that may stand, or will
    Version version;       // of what was written
    VersionVector token;   // covers it, and what its client had seen
    bool verified = true;  // its stamp comes from a date that a majority agreed on
    Payload reply;         // as it was prepared
  };
  std::vector<Append> appends;
  std::vector<Prepare> prepares;
  std::vector<Merge> merges;
  std::vector<Query> queries;
  std::vector<Read> reads;
  std::vector<Tell> tells;
  std::vector<Answer> answers;
  struct Drop {  // part of this step's write, before what is appended
    OriginId origin;
    OriginPlace upto;
    bool skips = false;  // what was not here, too
  };
  std::vector<Drop> drops;
  std::vector<Drop> adoptions;      // part of this step's write
  bool flush = false;               // the map is to be made durable: entries are to be dropped
  std::optional<Collect> collect;   // for the namespace's log, if this node leads it; no end yet
  std::uint64_t collect_rows = 0;   // how many it may take
  std::optional<Release> release;   // the same, if nothing stands in that log that was not applied
  Index ready_for;                  // the entry of that log that `OnCollect` had told of; 0: none
  std::uint64_t refused_ahead = 0;  // entries stamped too far ahead of the date
  std::uint64_t refused_space = 0;  // messages whose entries found no space
  std::uint64_t malformed = 0;      // messages that make no sense
  std::vector<OriginId> forked;     // a peer has another branch, or more of the own log
  bool needs_state =
      false;  // the map is to be replaced: it lacks something, or most members have other rows
  bool confirmed = false;  // most have the same
};

struct EraContext {
  MonoTime now;
  WallTime date;
  bool verified;  // a majority agreed on the date
  const EraOptions& options;
  const NodeSet& members;
  const NodeSet& voters;  // of the members
  // Every origin that may make entries, starting with one for each voter, in their order; 0 = not known yet.
  const std::vector<OriginId>& writers;
  std::uint64_t members_epoch;  // of the configuration that says so
  PersistSeq write;             // the number of this step's write, if it makes one
  bool has_space;               // on the disk: for entries of others
  // What the node had said before it was restarted is not known again: of others it takes only what a state stands for.
  bool only_wanted = false;
  bool may_skip = true;  // no state is about to become this node's that was looked at before
  NodeId rows_of = {};   // whose witness this node is for its rows; 0: its own
  std::uint64_t next_expiry_ms = 0;  // the first that a row in the map has; 0 = none has one
  std::uint64_t read_time_ms = 0;    // reads hide keys that expired by then; 0 = none
  Duration date_lag = {};            // ClusterClock::lag
  EraOut& out;
  bool takes_deletes = false;  // also without `has_space`
  bool relays_progress = false;
  // The catalogue's origin for this node. nullopt: the catalogue is being replayed. 0: the one that the era has.
  std::optional<OriginId> own = OriginId();
  bool sends_tips = false;
  bool awaits_state =
      false;  // the node applies no entry of the namespace's log until it has a new state
};

class Era {
 public:
  // `promised`: durably, by this origin. Of `found` what is of this era counts. `based`: the map is in it.
  Era(NodeId self, OriginId own, std::uint32_t era, const std::vector<RecoveredOrigin>& found,
      Stamp promised, bool based = true);

  // Once, before anything else.
  void Start(EraContext& context);
  // The map is in this era from now on, or another one has taken its place; so much of the era is in it.
  void Begin(EraContext& context, const VersionVector& merged);
  // The map is unreadable, and answers nothing that is in flight. The era keeps its logs until `Begin`.
  void DiscardBase(EraContext& context);
  // ---- inputs
  void OnWrite(EraContext& context, EraWrite write);
  // `writes`: as they are to stand in the entry; `reply`: what the client is told.
  void OnPrepared(EraContext& context, Stamp stamp, Payload writes, Payload reply);
  void OnOverQuota(EraContext& context, Stamp stamp);
  void OnRead(EraContext& context, EraRead read);
  // The map has answered a query. false: its client was told already that it took too long.
  bool OnAnswered(RequestId request);
  void OnMessage(EraContext& context, NodeId from, const EraMessage& message);
  void OnPersisted(PersistSeq upto);
  // `rows`: the digest of all of them, then.
  void OnMerged(EraContext& context, OriginId origin, OriginSeq upto, Digest rows);
  // `before`: the place before the first of `entries`.
  void OnLogRead(EraContext& context, OriginId origin, const OriginPlace& before,
                 const std::vector<OriginEntry>& entries);
  void OnLinkUp(EraContext& context, NodeId peer);
  void OnLinkDown(NodeId peer);
  void OnTimer(EraContext& context);
  // A flush of the map begins, has ended.
  void OnFlushStarted();
  void OnMapFlushed(EraContext& context);
  // The namespace's log has come to this entry, which waits until `ready_for` names it.
  void OnCollect(EraContext& context, Index index, const Collect& collect);
  // That log has come to a Strip entry, which waits for nothing.
  void OnStrip();
  void OnRelease(EraContext& context, Index index, const Release& release);
  // The same of the entry that ends the era: it waits until the map is the merge of exactly `base`, and has these rows (nullopt:
  // nobody is there who could give it others).
  void OnComplete(EraContext& context, Index index, const VersionVector& base,
                  std::optional<Digest> rows);
  // They are others than they were.
  void OnMembers(EraContext& context);
  // What these hold together; nullopt: one of them has not said yet that it goes by the members as they are now.
  std::optional<VersionVector> HeldBy(const NodeSet& nodes, std::uint64_t members_epoch) const;
  // Everybody goes by the same members, so that nobody takes anything from who is none, and holds the same of those who do not write.
  bool AreOthersComplete(const EraContext& context) const;
  // Of the entries here that no majority of these voters is known to hold. Requires: there are voters.
  std::uint64_t BytesWithoutMajority(const NodeSet& voters) const;
  // The members, this node included, that are known to hold an entry with a timestamp after `time`.
  NodeSet HoldersAfter(WallTime time) const;
  // Those of them that lack some of it.
  NodeSet Lacking(const NodeSet& of, const VersionVector& entries) const;
  // How far a switch to strong has come, as that log says (era_switch.cc).
  void OnMode(const ModeState& mode);
  // The digest of all rows, as they are now, and the entry of the namespace's log that they are as of; nullopt: the map is
  // being replaced.
  void NoteRows(std::optional<Digest> rows, Index applied);
  // The map holds an entry more of that log.
  void OnLogApplied(const EraContext& context);
  // A state that is to become this node's stands for these entries: they are taken, be the era fenced or not. The member
  // that sent it holds them, so that no cut leaves them out.
  void Want(const VersionVector& entries);
  const VersionVector& wanted() const { return wanted_; }
  // Such a state may take the place of the map: the logs hold durably what they have to, and go on behind it.
  enum class Goes : std::uint8_t { kYes, kNotYet, kTooOld };
  Goes GoesOnBehind(const VersionVector& state) const;
  // The node's byte budgets (engine/replica/log_budget.h). Each limit is for one origin's log.
  void SetLogSizes(OriginId origin, LogSizes sizes) { logs_.at(origin).SetSizes(std::move(sizes)); }
  void TrimCaches(std::uint64_t bytes);
  void TrimLogs(EraContext& context, LogLimit limit);
  // Compacts as far as a peer has, if the map holds that much.
  void TrimLogTo(EraContext& context, OriginId origin, const OriginPlace& place);
  // Repeats a read of the origin's log that has failed.
  void RetryRead(OriginId origin) { reading_.erase(origin); }
  // ---- for the repair of a fork
  Forks& forks() { return forks_; }
  const Forks& forks() const { return forks_; }
  // Whether a peer holds entries of this node's origin that this node does not. Its writes then wait for a new origin.
  bool has_lost_own_entries() const { return has_lost_own_entries_; }
  bool IsAdopted(OriginId origin) const { return adopted_.contains(origin); }
  // The state is not of the adopted branch yet.
  bool AwaitsBranch(OriginId origin) const {
    return IsAdopted(origin) && logs_.at(origin).has_skipped();
  }
  // These go by the peers' last tips.
  bool HasReported(NodeId peer, OriginId origin) const;
  std::vector<OriginPlace> TipsOfPeers(OriginId origin) const;
  std::ptrdiff_t CountAdoptedBy(NodeId peer) const;
  std::optional<OriginPlace> BranchAdoptedByPeer(OriginId origin) const;
  // Whether the peer's state may replace this node's: its tips show that it is of this node's branches.
  bool AcceptsStateOf(NodeId peer, bool expects_tips, absl::FunctionRef<bool(OriginId)> is_own,
                      bool is_voter = true) const;
  // Whether the peer's tips are recent enough to show the branches of its state.
  bool HasTipsUpTo(NodeId peer, const VersionVector& state) const;
  // Reports to the peer in this step, with tips.
  void SendTips(const EraContext& context, NodeId peer);
  // Makes a first entry if the own log has none. It tells the peers that this node's former origins have ended.
  void AnnounceOrigin(EraContext& context);
  // While they are held, clients' writes wait.
  void HoldWrites() { holds_writes_ = true; }
  void ReleaseWrites() { holds_writes_ = false; }
  bool MayRepublish(const EraContext& context) const;
  // Appends to the own log. Requires: MayRepublish; the entries are well-formed, and later than that log's last.
  void Republish(EraContext& context, std::span<const OriginEntry> entries);
  // Replaces the origin's log by an empty one that ends at `place`, and asks for a state. false: not now.
  bool Adopt(EraContext& context, OriginId origin, const OriginPlace& place);

  // Once at the end of each step.
  void Finish(EraContext& context);
  // Nothing will come of it any more, here: whoever waits is told the truth. kSwitched: what was written is in the next
  // era, or is a late write.
  void Abandon(EraContext& context, EraRefusal refusal);

  // ---- for whoever leads the namespace's log: the members that a switch waits for, this node among them
  NodeSet Away() const;  // cannot be reached
  // Lack more entries than that, or hold so many more, or have not come to this entry of the namespace's log.
  NodeSet Behind(std::uint64_t most, Index applied) const;
  // Hold some whose time has not come: a cut would take them to everybody, and if the era went on after all, nobody could
  // write until then.
  NodeSet Ahead(WallTime date, const ClockLimits& clock) const;
  NodeSet NotFenced() const;  // have not said yet that they take no writes any more
  // What they hold together, for good once all are fenced. This, `AllAgree`, `Differing` and `ToFetch` leave out absentees.
  VersionVector Cut() const;
  // Do not have exactly that in their maps, as far as they said.
  NodeSet NotAt(const VersionVector& cut) const;
  bool AllAgree() const;  // they hold the same entries
  // Have other rows than most members, or if there is no majority, than this node. Requires: all are at the same cut.
  NodeSet Differing(NodeId rows_of) const;
  // The same while the era goes on: who has found it itself, and those that were at the same place as this node when they spoke
  // last.
  NodeSet Damaged(NodeId rows_of) const;
  // Of the map. Requires: it is still, here.
  Digest Rows() const { return *rows_; }
  // For whoever looks on. The most entries that one of them lacks of what they hold together.
  std::uint64_t ToFetch() const;
  EraFigures Figures(WallTime date, NodeId rows_of) const;
  // How many other members hold all of this durably, and what the era began with, as they have said in it.
  std::size_t HoldersOf(const VersionVector& seen) const;

  // ---- state
  std::uint32_t era() const { return era_; }
  OriginId own() const { return own_; }
  // The time by which reads hid expired keys in the last step; 0: none. It stands still while the era is fenced.
  std::uint64_t read_date_ms() const { return read_date_ms_; }
  // Whether a write may still be appended to the own log.
  bool is_preparing() const { return preparing_ > 0; }
  bool is_fenced() const { return fence_ != Index(); }
  bool based() const { return based_; }
  bool ready() const { return ready_; }
  // The map is not what it should be, and waits to be replaced.
  bool spoiled() const { return spoiled_; }
  const HybridClock& clock() const { return clock_; }
  // Appended, not necessarily durable.
  const VersionVector& have() const { return have_; }
  // Nothing of an origin whose log has skipped entries. A lost state does not lower it.
  VersionVector durable() const;
  // What a reader of the map sees at least.
  VersionVector merged() const;
  const std::map<OriginId, OriginLog>& logs() const { return logs_; }
  // No tombstone of this stamp or an earlier one is needed any more, as far as the namespace's log says.
  Stamp horizon() const { return horizon_; }
  // How many deletes and writes with a TTL it has logged in this boot.
  std::uint64_t removable_writes() const { return removable_writes_; }
  // The entry of the namespace's log that the map is as of; 0: not known.
  Index applied() const { return applied_; }
  // Writes and reads that are not answered.
  std::size_t pending() const { return early_.size() + deadlines_.size() + reads_.size(); }
  Digest StateDigest() const;
  friend bool operator==(const Era&, const Era&) = default;
  MonoTime NextWakeup() const;

 private:
  struct Peer {
    NodeId node;
    bool up = false;
    VersionVector have;  // durable there, as it said

    Index fence;           // since which it takes no writes,
    VersionVector closed;  // and what it held then, as it said
    bool still = false;    // its map was the merge of exactly this, after that entry,
    VersionVector still_at;
    Digest rows;  // and had these rows
    NodeId rows_of;
    EraHave latest;             // that says `still`, of any time
    Index applied;              // of the namespace's log
    std::uint64_t members = 0;  // the latest epoch that it said it goes by
    bool spoiled = false;
    // Of its latest EraHave: its refreshes beyond the first have merged the second.
    VersionVector reported;
    VersionVector refresh_floor;

    OriginSeq sent;        // of the own log
    bool probing = false;  // one message at a time, until one is acknowledged
    bool silent = false;   // it has not said what it holds since that began
    MonoTime resend_at = kNever;
    Duration resend_after{};
    bool has_waited_for_link = false;  // `resend_at` includes the time to send what is in flight

    std::map<OriginId, OriginSeq> pulls;  // it asked for what follows; answered once
    bool asked = false;                   // it was asked, and has not sent anything since
    bool ask = false;                     // ask it (again)

    PersistSeq acknowledge;  // holds the last entries that came; 0: it was acknowledged
    bool tell = false;       // a vector is due
    bool gap = false;
    Stamp early;  // of the entry that was not taken last, since its time had not come
    std::uint64_t asked_round = 0;  // its latest question
    VersionVector told;
    bool has_reported = false;  // on the current link
    std::uint64_t adoptions = 0;
    MonoTime tips_at{};
    std::map<OriginId, OriginTip> tips;  // the last ones on the current link
    MonoTime notice_at{};
    Duration notice_after{};
    friend bool operator==(const Peer&, const Peer&) = default;
  };
  struct Own {      // a write under way
    OriginSeq seq;  // 0: it is being prepared, and no entry yet
    RequestId request;
    Copies copies = kOneCopy;
    MonoTime deadline;
    Stamp stamp;
    bool verified = true;
    VersionVector seen;  // by the client
    Payload reply;
    bool answered = false;
    std::optional<VersionVector> refresh_floor = {};
    friend bool operator==(const Own&, const Own&) = default;
  };
  struct Reading {
    EraRead read;
    bool asks = false;       // a majority is to be asked what it holds
    bool evaluated = false;  // the map is being asked
    friend bool operator==(const Reading&, const Reading&) = default;
  };
  struct Round {  // of questions to a majority
    std::uint64_t number = 0;
    NodeSet answered;  // of peers
    VersionVector held;
    std::vector<RequestId> reads;
    MonoTime ask_again_at{};
    friend bool operator==(const Round&, const Round&) = default;
  };

  struct Reach {
    OriginPlace reached;
    OriginPlace next;  // looked for
    // They have come so far, and the log to its end.
    void Follow(OriginSeq so_far, const OriginPlace& end);
    friend bool operator==(const Reach&, const Reach&) = default;
  };
  struct Spread {         // of an origin's entries
    Reach everywhere;     // every member holds them durably
    Reach released;       // this node does, and the namespace's log says that a majority does
    OriginPlace trimmed;  // it may go, and is to go at the next flush however little it is
    OriginPlace flushed;  // the map holds so much durably once the flush under way has ended
    const OriginPlace& goes() const {
      return std::max(everywhere.reached, released.reached,
                      [](const OriginPlace& a, const OriginPlace& b) { return a.seq < b.seq; });
    }
    friend bool operator==(const Spread&, const Spread&) = default;
  };
  struct Candidate {  // for the next Collect
    Stamp upto;
    VersionVector refreshes;  // covers all that were made without the entries up to there
    std::uint64_t members_epoch = 0;
    friend bool operator==(const Candidate&, const Candidate&) = default;
  };
  struct Waiting {  // an entry of the namespace's log
    Index index;
    VersionVector needs;
    Stamp horizon;
    std::optional<Digest> rows;  // that the map must have then
    bool rest = false;           // up to the horizon
    friend bool operator==(const Waiting&, const Waiting&) = default;
  };

  struct Pace {            // of own writes, since a switch waits for somebody who lags
    OriginSeq written;     // then
    OriginSeq arrived;     // then, at the slowest peer
    OriginSeq latest;      // now
    MonoTime latest_at{};  // when it last was a new one
    friend bool operator==(const Pace&, const Pace&) = default;
  };

  Peer* Find(NodeId node);
  void SyncPeers(const EraContext& context);
  void FollowMembers(const EraContext& context);
  static bool IsWriter(const EraContext& context, OriginId origin);
  // Before the map holds what the logs held at boot nothing is said; who has no map for it yet cannot mislead anybody.
  bool Speaks() const { return ready_ || !based_; }
  static bool EndsAt(const Peer& peer, OriginId origin, const OriginPlace& place);
  void OnEntries(EraContext& context, Peer& peer, const EraEntries& message);
  void OnHave(EraContext& context, Peer& peer, const EraHave& message);
  void OnFork(EraContext& context, Peer& peer, OriginId origin);
  void OnOwnEntriesLost(EraContext& context);
  void OnTips(EraContext& context, Peer& peer, const EraHave& message);
  static void ForgetReports(Peer& peer);
  bool MayWrite(const EraContext& context) const;
  void FollowOwnOrigin(const EraContext& context);
  void OnPull(Peer& peer, const EraPull& message);
  static void OnAsk(Peer& peer, const EraAsk& message);
  bool Skip(EraContext& context, Peer& peer, OriginId origin, const OriginPlace& to);
  bool Lacks() const;
  std::size_t Admitted(EraContext& context, std::span<const OriginEntry> entries);
  void Append(EraContext& context, OriginId origin, std::span<const OriginEntry> entries);
  static void Refuse(EraContext& context, RequestId request, EraRefusal refusal);
  // Whether somebody who has seen this finds all of it here: in the map, or among what is being written.
  bool Shows(const VersionVector& seen) const;
  bool MayRefresh(const EraContext& context, const VersionVector& floor) const;
  // The least floor of the refreshes that are not durable yet; nullopt: there are none.
  std::optional<VersionVector> RefreshFloor() const;
  void TakeEarly(EraContext& context);
  void Accept(EraContext& context, const EraWrite& write);
  std::deque<Own>::iterator BeingPrepared(Stamp stamp);
  void Answer(EraContext& context, Own& own, EraRefusal refusal);
  void ResolveHeld(EraContext& context);

  // ---- era_reads.cc
  void StartRound(EraContext& context);
  void AskPeers(EraContext& context);
  void CheckRound(const EraContext& context);
  void ServeReads(EraContext& context);
  void EndRead(RequestId request);
  void RefuseReads(EraContext& context, EraRefusal refusal);

  // ---- era_collect.cc
  void NoteDeletes(std::span<const EventualWrite> writes, Stamp stamp);
  void LookWhatMayGo(EraContext& context);
  // Since when there is something to let go of: some time ago, or one day. kNever: there is nothing.
  MonoTime WasteSince(const EraContext& context) const;
  void Promise(EraContext& context);
  void FollowSpread();
  Collect Stable(const EraContext& context) const;
  // The part of it that no refresh in flight can bring back.
  Collect PastRefreshes(const EraContext& context, Collect stable);
  // What every member holds durably of that origin.
  OriginSeq HeldEverywhere(OriginId origin) const;
  // As much of `wanted` as one majority holds; nullopt unless that is `least` more entries of some origin.
  std::optional<Release> ToRelease(const EraContext& context, const VersionVector& wanted,
                                   std::uint64_t least) const;
  void CheckWaiting(EraContext& context);

  // ---- era_switch.cc
  // Some peer lacks so much of what is written here that a switch would wait for it, and go on waiting.
  bool Outruns(const EraContext& context);
  // Takes no writes any more, and all that it took is durable.
  bool IsClosed() const;
  // The map holds all that the logs do.
  bool IsSettled() const;
  // And the map holds exactly what it will until the era ends or goes on.
  bool IsStill() const;
  void TellOfFence();
  // What is missing here, and this peer holds, is to be sent (again).
  void AskFor(Peer& peer);
  // What a peer holds who takes no writes any more is part of whatever the next era begins with: it is taken.
  void NoteClosed(Peer& peer);
  void NoteSpoiled(EraContext& context);
  void CompareRows(EraContext& context, const EraHave& theirs);
  struct Seen {  // the rows of a replica at the same place as this one
    NodeId node;
    NodeId witness;
    Digest digest;
  };
  std::vector<Seen> SeenHere(NodeId rows_of) const;

  // ---- era_figures.cc
  MemberLag LagOf(NodeId member, const VersionVector& reported, WallTime date) const;
  std::vector<MemberProgress> ProgressOfPeers() const;

  bool LacksWhatPeersHave() const;
  void LookForMissing(EraContext& context);
  void MergeDue(EraContext& context);
  void EmitMerge(EraContext& context, OriginId origin, OriginSeq first,
                 std::span<const OriginEntry> entries);
  void Push(EraContext& context, Peer& peer);
  void ServePulls(EraContext& context, Peer& peer);
  // Entries behind `after`, at most so many, in one message; 0: they have to be read first.
  std::size_t Send(EraContext& context, Peer& peer, OriginId origin, OriginSeq after,
                   std::size_t most, bool asked);
  void Read(EraContext& context, OriginId origin, OriginSeq first);
  void Notify(EraContext& context, Peer& peer);

  NodeId self_;
  OriginId own_;
  std::uint32_t era_ = 0;
  HybridClock clock_;
  std::map<OriginId, OriginLog> logs_;
  VersionVector have_;
  VersionVector at_boot_;  // what the logs held then
  bool based_ = true;
  bool ready_ = false;
  bool spoiled_ = false;
  std::deque<Own> pending_;                         // by stamp: not answered, or no entry yet
  std::size_t preparing_ = 0;                       // the last of them
  std::set<std::pair<MonoTime, Stamp>> deadlines_;  // of those that are not answered
  std::deque<EraWrite> early_;  // wait for what their clients have seen, or for the date
  MonoTime date_at_ = kNever;   // when the date has come so far that a write can be stamped
  MonoTime sure_by_{};          // until then writes wait for a date that a majority agrees on
  std::map<RequestId, Reading> reads_;
  std::set<std::pair<MonoTime, RequestId>> read_deadlines_;  // of all of them
  std::vector<RequestId> waiting_;  // reads that are not evaluated; some may be over
  std::optional<Round> round_;      // under way
  std::uint64_t rounds_ = 0;
  std::uint64_t read_date_ms_ = 0;         // of the latest reads, as a majority has it
  std::vector<Peer> peers_;                // every other member, by node
  std::map<OriginId, OriginSeq> merging_;  // up to here it was handed out to be merged
  std::map<OriginId, OriginSeq> reading_;  // from here on it is being read
  MonoTime look_at_ = kNever;              // when it is looked at next what is missing
  VersionVector looked_;                   // what was held at the last look
  std::size_t turn_ = 0;                   // whom to ask next
  LagTracker lag_;
  std::map<OriginId, std::size_t>
      merge_sizes_;  // entries in the last merge that was read from disk

  PersistSeq skip_write_;  // the last write that moved a log past entries that it never held
  Stamp deleted_;          // of the latest entry that deletes a key, or gives one a TTL
  Stamp horizon_;          // as the namespace's log says
  bool rest_ = false;      // of what may go up to there something is left for the next entry
  bool is_horizon_stored_ = true;  // the last Collect entry has put it into the meta row
  std::uint64_t removable_writes_ = 0;
  RemovalPace collect_pace_;
  MonoTime collect_at_ = kNever;  // when it is looked at next whether something may go
  std::map<OriginId, Spread> spread_;
  VersionVector released_;  // a majority holds all of it, as the namespace's log says
  std::optional<Waiting> waiting_for_merge_;
  std::optional<Candidate> candidate_;

  NodeSet absent_;        // ModeState::absent
  bool has_cut_ = false;  // the era has ended, and the logs hold exactly its cut
  bool predrains_ = false;
  std::optional<Pace> pace_;
  Index fence_;  // of the namespace's log: no writes are taken since; 0 = they are
  bool draining_ = false;
  VersionVector cut_;           // then: nothing beyond is taken
  VersionVector closed_;        // before: nothing beyond what those hold who take no writes either
  std::optional<Digest> rows_;  // as the map said last
  Index applied_;
  std::uint64_t goes_by_ = 0;  // EraHave::members
  VersionVector wanted_;
  bool told_closed_ = false;
  bool told_still_ = false;

  Forks forks_;
  std::set<OriginId> adopted_;
  std::uint64_t adoptions_ = 0;  // in this boot
  bool has_lost_own_entries_ = false;
  OriginId restored_origin_;  // the own origin of which this disk had lost entries
  OriginAt republished_;      // the end of the own log after republishing or giving up a branch
  bool holds_writes_ = false;
};

}  // namespace quorate
