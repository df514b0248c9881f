// sim/history/reference_model.h — one namespace, as its committed log says it must be.
//
// Model: applies entries in order, once, and remembers what was: rows with all their versions back to a
//   horizon, the revision at each index, and for each entry what it did. So it answers a query as of any
//   index that is kept. Written on its own from the contract in docs/reference/formats.md; it shares the codec and
//   the envelope with the state machine and nothing else, so that a mistake has to be made twice.
//   Sessions: opened by an entry, whose index is the id; at a limit the one whose last use (opening, command,
//   retry) is oldest goes; a window of sequence numbers (floor, floor + window] with replies; beyond so many
//   bytes of rows the lowest numbers' replies lose theirs, but for the newest one; at or below the floor, or with no
//   session, a command is refused and not applied.
//   Named sessions begin with a command, and have a limit of their own. Once that is reached a new command is taken only if
//   one of them has not been used after the first place where a copy of it could stand.
//   Modes: an entry asks for another one, and names the epoch that it means to end. A command of another era than the
//   one it comes to, or in an eventual one, is refused unless it was applied before. So is one that a fallback
//   write of its node has overtaken. Rows stand still in eventual eras.
//   Expiry: a row is over once an entry says that it is as late as that; by a switch to strong, too, and what an eventual era
//   has let go of counts. The date never goes back. Which rows a map still has, to be removed later, is no matter here.
//   An opening with a nonce that took effect is answered with the first one's index; of a node's nonces those of its
//   last life count, in a window like that of a session. An opening tagged as implicit closes the sessions that earlier
//   boots of its node opened with that tag.
// Invariants: indexes have no gap; revisions do not fall; each (session, seq) has one effect.
// Cost: O(log n) an entry, amortised; memory: the rows, versions since the horizon, and 16 bytes an entry.
// Errors: none; wrong calls are assertions.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/kv/envelope.h"
#include "engine/mode/mode.h"
#include "engine/options.h"
#include "engine/raft/types.h"
#include "engine/rows/quota.h"
#include "sim/history/call.h"
#include "sim/history/reference_history.h"
#include "sim/history/reference_txn.h"
#include "sim/history/size_model.h"

namespace quorate::sim {

class LateModel;

// What one entry did.
struct EntryEffect {
  enum class Kind : std::uint8_t {
    kNothing,  // a barrier, a configuration
    kOpened,   // a session: its id is the index
    kApplied,  // a command, decided here for the first time (perhaps refused by its conditions)
    kRetried,  // answered as at `took_effect`
    kSessionUnknown,  // refused
    kMalformed,       // not a command
    kSwitched,        // or not: the mode of the namespace was asked for
    kQuotaSet,        // or not
    kTooLate,         // of a strong era that is over
    kEraEnded,        // an eventual one: the next one begins with the merge of `cut`
  };
  Kind kind = Kind::kNothing;
  SessionId session;
  SessionSeq seq;
  bool without_rows = false;  // kRetried: the session had no room for the first reply's rows
  Index took_effect;
  Digest command;  // of the encoded command
  KvReply reply;
  Digest reply_bytes;         // of the encoded reply; of the empty one for an opening
  VersionVector cut;          // kEraEnded
  std::uint64_t date_ms = 0;  // likewise: rows that were to be over by then are
};

class ReferenceModel {
 public:
  // The namespace is empty as of `start`.
  ReferenceModel(const KvLimits& limits, Index start);
  ~ReferenceModel();

  // Requires: index = applied + 1. The result is valid until the next call.
  const EntryEffect& Apply(Index index, const Entry& entry);

  Index applied() const { return applied_; }
  Index horizon() const { return horizon_; }
  Revision revision() const { return revision_; }
  // The mode that the log has come to, and where the era began; `start` = it is the first one.
  const ModeState& mode() const { return mode_; }
  Index era_began() const { return era_began_; }
  // The latest strong era that had begun by that index.
  std::uint32_t StrongEraAt(Index at) const;
  // Requires: horizon <= at <= applied.
  Revision RevisionAt(Index at) const;
  // Rows that were to be over by then are, as of `at`. Requires: horizon <= at <= applied.
  std::uint64_t DateAt(Index at) const;
  // Keys of which a row was over, and may still be in a map.
  const std::set<std::string>& over() const { return over_; }
  // Requires: just before the first entry.
  void BeginIn(const ModeState& mode) { mode_ = mode; }
  // An eventual era has ended with the last entry: the namespace has these rows now.
  void Rebase(const EraOutcome& merged);
  const HistoryModel& history() const { return history_; }
  const LateModel& late() const { return *late_; }
  std::uint64_t evictions() const { return evictions_; }

  // What `read` must be told as of `at`. Requires: horizon <= at <= applied.
  KvReply Answer(const Read& read, Index at) const;
  // The rows as of `at` that the transaction can reach. Requires: horizon <= at <= applied.
  ModelRows RowsFor(const Txn& txn, Index at) const;
  // The rows with behind < key <= last (nullopt: to the end; "" as `behind`: from the beginning), with their
  // values. Requires: horizon <= at <= applied.
  std::vector<ReplyRow> RowsBetween(Index at, const std::optional<std::string>& behind,
                                    const std::optional<std::string>& last) const;
  // nullptr: before the horizon. Requires: start < at <= applied.
  const EntryEffect* EffectAt(Index at) const;
  // Kept for ever, for replays.
  struct Trace {
    Index took_effect;
    Digest reply_bytes;
  };
  const Trace& TraceAt(Index at) const;
  Index start() const { return start_; }

  // Nobody will ask for anything before `horizon` any more.
  void Forget(Index horizon);

 private:
  struct RowVersion {
    Index since;
    Version version;                   // {} = absent
    std::optional<std::string> value;  // nullopt = absent
    std::uint64_t expiry_ms = 0;
  };
  using Rows = std::map<std::string, std::deque<RowVersion>, std::less<>>;
  struct Superseded {
    Index since;  // from here on the older versions are not current
    Rows::iterator row;
  };
  struct Done {
    Index at;
    std::size_t bytes = 0;  // of rows
    Digest reply_bytes;
    KvReply reply;
    bool without_rows = false;
  };
  struct Session {
    SessionSeq floor;
    SessionSeq highest;
    Index last_used;
    std::map<SessionSeq, Done> window;
    std::size_t bytes = 0;
  };
  using Sessions = std::map<SessionId, Session>;

  EntryEffect Decide(Index index, const Entry& entry);
  EntryEffect DecideOpening(Index index, std::string_view payload);
  EntryEffect DecideCommand(Index index, const Entry& entry);
  EntryEffect DecideSwitch(Index index, std::string_view payload);
  EntryEffect DecideStep(Index index, std::string_view payload);
  EntryEffect DecideQuota(Index index, std::string_view payload);
  void ApplyLate(Index index, std::string_view payload);
  EntryEffect TooLate(Index index) const;
  void PassTo(std::uint64_t date_ms, Index index);
  void ExpireWithEvents(std::uint64_t upto_ms, Index index);
  void RestartHistoryAfter(std::int64_t last);
  void AdoptRowsIntoHistory(Index index, const std::set<std::string>& written = {});
  ModelTxn ExecuteRequest(Index index, const history::Steps& steps, const TxnRules& rules);
  void EndSwitch();
  KvReply Execute(Index index, const KeyTxn& txn);
  KvReply ExecuteWrites(Index index, const std::vector<KeyWrite>& writes);
  KvReply ExecuteTransactions(Index index, std::string_view encoded);
  // Returns whether the quota admits them.
  bool StoreWrites(Index index, const Txn& txn, const ModelTxn& done);
  KvReply Refuse(ReplyStatus status) const;
  KvReply Found(ReplyStatus status, const std::string& key) const;
  KvReply ExecuteIncrement(Index index, const std::string& key, std::int64_t by);

  const RowVersion& Current(std::string_view key) const;
  static const RowVersion* VersionAt(const std::deque<RowVersion>& versions, Index at);
  void Write(Index index, const std::string& key, std::optional<std::string> value,
             std::uint64_t expiry_ms);
  void Store(Index index, const std::string& key, std::optional<std::string> value,
             std::uint64_t expiry_ms);
  KvReply AnswerRange(const Read& range, Index at) const;
  KvReply AnswerTransactions(std::string_view encoded, Index at) const;

  void OpenSession(SessionId id, Index index);
  void ReplaceImplicitSessions(const Nonce& opening, SessionId id);
  bool IsRefused(const Envelope& envelope) const;
  void Use(SessionId id, Session& session, Index index);
  void Remember(SessionId id, SessionSeq seq, const EntryEffect& effect, std::size_t reply_size);
  static void DropLowest(Session& session);

  ModeState mode_;
  Index era_began_;
  KvLimits limits_;
  SizeLimits sizes_;                    // of the command that is being decided
  std::optional<Submitter> submitter_;  // likewise
  std::uint16_t first_origin_ = 0;      // of each entry
  std::uint16_t origin_ = 0;            // of the version that the entry being applied writes now
  Index start_;
  Index applied_;
  Index horizon_;
  Revision revision_;
  Rows rows_;
  std::deque<Superseded> superseded_;
  struct RevisionSince {
    Index since;
    Revision revision;
  };
  std::deque<RevisionSince> revisions_;
  std::map<Index, std::uint64_t> stored_keys_;  // since that index
  std::map<Index, std::uint32_t> strong_eras_;  // likewise
  struct DateSince {
    Index since;
    std::uint64_t date_ms;
  };
  std::deque<DateSince> dates_;
  std::set<std::pair<std::uint64_t, std::string>> ends_;  // of current rows: expiry and key
  std::set<std::string> over_;
  HistoryModel history_;
  std::unique_ptr<LateModel> late_;
  SizeModel size_;
  QuotaState quota_;
  std::vector<SizeModel::Collected> collected_;  // in this eventual era
  Sessions sessions_;
  std::map<Index, SessionId> by_use_[2];  // opened, named
  struct Asker {                          // one node's nonces
    std::pair<Incarnation, BootNumber> life;
    Index last_used;
    std::map<SessionSeq, Index> opened;
  };
  std::map<NodeId, Asker> askers_;
  // The tagged sessions of each node, by boot. Some may have been evicted since.
  std::map<NodeId, std::multimap<std::pair<Incarnation, BootNumber>, SessionId>> implicit_;
  std::deque<EntryEffect> effects_;  // of (horizon, applied]
  std::vector<Trace> traces_;        // of (start, applied]
  std::uint64_t evictions_ = 0;
};

}  // namespace quorate::sim
