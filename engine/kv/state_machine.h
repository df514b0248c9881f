// engine/kv/state_machine.h — one namespace's rows and sessions, over the map port.
//
// Model: a deterministic function of the log. `Apply` takes entries in log order and writes rows, session
//   window, digest, revision and applied index in *one* map batch. Every (session, seq) takes effect at most
//   once; a retry gets the very bytes of the first reply, or its head. State does not have to fit in memory: rows are
//   read from the map; what is kept in memory is the table of sessions, without the replies.
// Invariants: applied rises by exactly one an entry; revision and digest are those of the rows and sessions;
//   equal applied index means equal digest on every replica; the digest kept incrementally equals the one
//   computed from scratch (`RecomputeDigest`).
// Errors: a status from the map means that nothing of the batch counts; the machine must not be applied to
//   again (its sessions are ahead of its map). After a read error (`IsReadError`), `Reload` makes it usable. A read
//   error that follows the write does not fail the batch, but needs `Reload` too.
// Mode and era are state, too: an entry of the log changes them. In eventual eras the rows are changed by merging entries
//   of origins' logs; those of the group's own log still raise the applied index, and one of them lets go of tombstones.
//   A command of another era than the one at its index changes nothing, unless it was applied before: then it is answered
//   as it was.
// Source: sessions as in the Raft dissertation 6.3.
#pragma once
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include <map>
#include "absl/status/statusor.h"
#include "engine/base/bytes.h"
#include "engine/eventual/collect.h"
#include "engine/eventual/merge.h"
#include "engine/history/table.h"
#include "engine/input.h"
#include "engine/kv/claims.h"
#include "engine/kv/conflict_log.h"
#include "engine/kv/prepared_rows.h"
#include "engine/kv/session_table.h"
#include "engine/kv/state_check.h"
#include "engine/kv/tombstone_runs.h"
#include "engine/kv/txn.h"
#include "engine/map_port.h"
#include "engine/options.h"
#include "engine/rows/meta.h"

namespace quorate {

class RowOverlay;
namespace history {
class Feed;
}  // namespace history

class StateMachine {
 public:
  // Opens what the map holds in `space`; an empty space is a namespace just born in `birth`, at applied = {0, 0}.
  // `map` must outlive the result.
  static absl::StatusOr<StateMachine> Open(MapPort& map, MapSpace space, const KvLimits& limits,
                                           const ModeState& birth = {});

  EntryId applied() const { return meta_.applied; }
  Revision revision() const { return meta_.revision; }
  const ModeState& mode() const { return meta_.mode; }
  // The expiry that comes first of all that rows have, be it over or not; 0 = no row has one. In a strong era what a former one
  // has deleted and not let go of is over since the beginning: 1.
  std::uint64_t next_expiry_ms() const { return next_expiry_ms_; }
  // Rows that were to be over by then are absent, whatever the date.
  std::uint64_t expired_before() const { return meta_.expired_before; }
  // Of rows, sessions, history, delete markers and the late list; equal on every replica at equal applied index.
  Digest digest() const;
  // Of the rows alone, tombstones and all.
  Digest row_digest() const { return Digest{meta_.row_digest}; }
  // What replicas compare: the rows in an eventual era; rows, sessions, history and revision in a strong one.
  Digest compared_digest() const;
  const KvMeta& meta() const { return meta_; }
  const MapSpace& space() const { return space_; }
  std::size_t session_count() const { return sessions_.size(); }
  const Size& size() const { return meta_.size; }
  const QuotaState& quota() const { return meta_.quota; }
  const KeyClaims& claims() const { return claims_; }
  // nullptr: it keeps none, or is in an eventual era.
  const history::State* history() const {
    return meta_.history && mode().mode == Mode::kStrong ? &*meta_.history : nullptr;
  }
  history::StoredState stored() const { return {*map_, space_, meta_, limits_}; }

  // Applies entries first, first + 1, … in one batch; results of commands and openings are appended.
  // A command that was refused by its session, or is none, took effect nowhere: `took_effect` is its index.
  // Requires: first = applied + 1; terms do not fall. No entries: no effect.
  // With `staged` it stops before the write. Reads then see the former state until `Commit`, and nothing else may change it.
  struct StagedBatch {
    std::vector<MapChange> changes;
    KvMeta meta;
  };
  absl::Status Apply(Index first, std::span<const Entry> entries, std::vector<ApplyResult>& results,
                     history::Feed* feed = nullptr, StagedBatch* staged = nullptr);
  absl::Status Commit(StagedBatch& staged);
  // Reads again what it keeps in memory of the map: the sessions and the next expiry.
  absl::Status Reload();
  // The encoded reply to an encoded query, of the state as applied. Malformed: a reply that says so. In eventual eras
  // rows that are over at `date_ms` are left out: they go later.
  absl::StatusOr<Payload> Answer(std::string_view query, std::uint64_t date_ms = 0) const;

  // The same for one transaction. Requires: it does not write.
  absl::StatusOr<TxnResult> Answer(const Txn& txn, std::uint64_t date_ms = 0) const;

  absl::StatusOr<Digest> RecomputeDigest() const;

  // ---- eventual eras ------------------------------------------------------------------------------------
  // The rows are the merge of exactly these entries of the era.

  const VersionVector& merged() const { return meta_.merged; }
  // Since it was opened.
  const MergeCounts& merge_counts() const { return merge_counts_; }
  absl::StatusOr<ConflictReport> Conflicts(const ConflictQuery& query) const;
  // The entry that strips at most so many of the rows that have expired by then; fewer if they are large.
  absl::StatusOr<Strip> PlanStrip(std::uint64_t upto_ms, std::uint64_t max_rows) const;
  // Requires: it is a query of own_query.h.
  absl::StatusOr<Payload> AnswerOwn(std::string_view query) const;
  struct PreparedWrites {
    bool over_quota = false;  // nothing is to be written
    Payload writes;           // an OriginEntry's payload
    Payload reply;            // an encoded KvReply
  };
  // What a command writes under this version, with the versions that it finds: those in the map, and of commands that
  // were prepared before and are not merged yet. A key that a batch writes twice is written once.
  // Requires: each transaction is mergeable or only gets, and one writes; versions ascend.
  absl::StatusOr<PreparedWrites> Prepare(const Version& version, std::string_view command);
  // Merges entries first, first + 1, … of `origin` in one batch. Requires: it is in this eventual era; No effect unless
  // first = merged + 1, or the second merge of that log (coverage.h) continues there.
  absl::Status Merge(std::uint32_t era, WriterId origin, OriginSeq first,
                     std::span<const OriginEntry> entries, history::Feed* feed = nullptr);
  // How far an entry that lets go of rows up to this stamp is to go, so that it takes `most` of those that were deleted and as
  // many of those that are over.
  absl::StatusOr<WasteEnd> FindWaste(Stamp upto, std::size_t most);
  // This state stands for `former` from now on: what was prepared there and is not merged is found here, too.
  absl::Status Succeed(const StateMachine& former);

  // ---- state transfer ---------------------------------------------------------------------------------
  // Chunks are opaque bytes: rows of all tables in order, the last one with the digest of the whole. The meta
  // row travels last: a space that a transfer did not finish is nothing that could be opened.

  // Reads the chunk that starts behind position `from` (empty = the beginning) of a pinned space: about
  // `max_bytes`, at least one row. Errors: a position that no chunk gave out.
  struct Chunk {
    Payload rows;
    std::string next;  // position to go on from
    bool last = false;
  };
  static absl::StatusOr<Chunk> ReadChunk(const MapReader& pinned, std::string_view from,
                                         std::size_t max_bytes);
  // Writes one chunk into `space`, which nobody reads. The same chunk may come twice. Returns, with `last` set, the check that
  // the finished space has to pass before anybody opens it: it must be as of `entry`, and what its digests say.
  // Errors: kInvalidArgument for bytes that are no chunk (nothing was written), the map's own.
  static absl::StatusOr<std::optional<StateCheck>> WriteChunk(MapPort& map, MapSpace space,
                                                              EntryId entry, std::string_view rows,
                                                              bool last);
  // The entry as of which a pinned space is.
  static absl::StatusOr<EntryId> AppliedOf(const MapReader& pinned);

 private:
  struct Round;  // one Apply under way: what all of its entries share

  void OpenSession(Index index, const Entry& entry, Round& round);
  absl::Status ApplyCommand(Index index, const Entry& entry, Round& round);
  void ApplySwitch(Index index, const Entry& entry, Round& round);
  absl::Status ApplyStep(Index index, const Entry& entry, Round& round);
  static void ApplyQuota(Index index, const Entry& entry, Round& round);
  static absl::Status ApplyLate(Index index, const Entry& entry, Round& round);
  absl::Status DropTombstones(const Entry& entry, Round& round);
  absl::Status StripValues(const Entry& entry, Round& round);
  absl::Status DropOver(const Entry& entry, Round& round);
  absl::Status DropOverWithEvents(std::uint64_t upto_ms, Round& round);
  absl::Status DropInherited(std::size_t most, Round& round);
  // `listed`: a row of Table::kTombstone. false: something else was made of it in this batch.
  static absl::StatusOr<bool> DropTombstone(const MapRow& listed, Round& round);
  // Turns what differs in `rows` into changes of the map, and tells those rows that are prepared on top of it.
  void Flush(RowOverlay& rows, std::vector<MapChange>& changes, KvMeta& meta);
  // `mode`: that the state is in afterwards.
  absl::Status WriteAndFollow(std::span<const MapChange> changes, Mode mode);
  absl::Status FindNextExpiry(Mode mode);
  absl::StatusOr<ConflictLog> OpenConflictLog() const;
  std::string_view FirstIn(Table table) const;
  // Walks over a table's rows from the first one on, and notes where that stands.
  template <class Take>
  absl::Status ScanFromFirst(Table table, std::optional<std::string_view> to, const MapLimit& page,
                             Take take);
  absl::StatusOr<Payload> RecordedReply(SessionId session, SessionSeq seq, Index took_effect,
                                        const Round& round) const;

  MapPort* map_ = nullptr;
  MapSpace space_;
  KvLimits limits_;
  KvMeta meta_;
  std::uint64_t next_expiry_ms_ = 0;
  SessionTable sessions_{KvLimits{}};
  PreparedRows prepared_;
  MergeCounts merge_counts_;
  std::optional<ConflictLog> conflict_log_;  // opened by the first conflict
  KeyClaims claims_;
  mutable TombstoneRuns tombstone_runs_{limits_};
  // Of tables whose rows go in order: the first key that may be there. A map takes its time to forget what was removed before it.
  std::map<Table, std::string> firsts_;
};

}  // namespace quorate
