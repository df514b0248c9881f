// engine/input.h — everything the engine may ever react to.
//
// Model: a closed list of comparable values. Time comes beside each input, as `Now`. Answers to questions carry the
//   question's `PortRequest` and may come late, failed, or never.
#pragma once
#include <optional>
#include <variant>
#include <vector>

#include "engine/base/time.h"
#include "engine/eventual/clock.h"
#include "engine/eventual/collect.h"
#include "engine/eventual/coverage.h"
#include "engine/eventual/options.h"
#include "engine/late/state.h"
#include "engine/peer/watermark.h"
#include "engine/raft/message.h"
#include "engine/rebuild_step.h"

namespace quorate {

// ---- from peers -------------------------------------------------------------------------------------
// A link to `peer` was agreed on: it is in its life `boot`, the link in its life `session` (at this node).
struct LinkUp {
  NodeId peer;
  BootNumber boot;
  LinkSession session;
  friend bool operator==(const LinkUp&, const LinkUp&) = default;
};
struct LinkDown {
  NodeId peer;
  LinkSession session;
  friend bool operator==(const LinkDown&, const LinkDown&) = default;
};
// `peer` has heard a watermark that this node's disk has never reached. Their link waits for `Replica::has_recorded_old_disk`.
struct OldDisk {
  NodeId peer;
  Watermark heard;
  friend bool operator==(const OldDisk&, const OldDisk&) = default;
};
// What one peer sent in one frame. A frame of a session that is over is dropped.
struct FrameReceived {
  NodeId from;
  LinkSession session;
  std::vector<PeerMessage> messages;
  friend bool operator==(const FrameReceived&, const FrameReceived&) = default;
};

// ---- from the clock ---------------------------------------------------------------------------------
struct Wakeup {
  friend bool operator==(const Wakeup&, const Wakeup&) = default;
};

// ---- from the disk ----------------------------------------------------------------------------------
struct Persisted {
  PersistSeq upto;     // every write numbered <= upto is on stable storage
  Duration took = {};  // by the disk, for the sync; 0: not measured
  friend bool operator==(const Persisted&, const Persisted&) = default;
};
// A write or a sync failed. Final: what came after the last `Persisted` may or may not be there.
struct PersistFailed {
  PersistSeq seq;
  friend bool operator==(const PersistFailed&, const PersistFailed&) = default;
};
// kTight: the node accepts no write that needs space, but still replicates those that others have accepted. That leaves
// no such write in the way of a delete. kLow: it does not replicate them either.
enum class Space : std::uint8_t { kEnough, kLow, kTight };
// Told before space runs out: what is written already will still fit, and so does all that engine/full_disk.h allows.
struct DiskSpace {
  Space space = Space::kEnough;
  // What the members' unreplicated writes may take (engine/health/free_space.h); nullopt: not known.
  std::optional<std::uint64_t> headroom_bytes = {};
  friend bool operator==(const DiskSpace&, const DiskSpace&) = default;
};
// Whether the state store's flushes are so far behind that it takes no writes. The host runs no work meanwhile.
struct StateBacklog {
  bool is_full = false;
  friend bool operator==(const StateBacklog&, const StateBacklog&) = default;
};

// The scrub has found damage in the log's files. Some entries may be unreadable.
struct LogDamaged {
  friend bool operator==(const LogDamaged&, const LogDamaged&) = default;
};
// Part of this state is unreadable. The host passes it on only for a state that is in use, and does no more work on that.
struct StateDamaged {
  GroupId group;
  Generation generation;
  friend bool operator==(const StateDamaged&, const StateDamaged&) = default;
};

struct LogRead {
  PortRequest id;
  GroupId group;
  Index first;
  EntryList entries;  // as many as the limit allowed, at least one
  bool ok = true;     // false: the entry at `first` is unreadable
  friend bool operator==(const LogRead&, const LogRead&) = default;
};

struct OriginRead {
  // A failed read looks for an intact entry among the first so many. `entries` then holds it, and `before` the place after it.
  static constexpr std::size_t kEntriesProbed = 16;

  PortRequest id;
  GroupId group;
  std::uint32_t era = 0;
  WriterId origin;
  OriginPlace before;  // the first of `entries`
  std::vector<OriginEntry> entries;
  bool ok = true;
  friend bool operator==(const OriginRead&, const OriginRead&) = default;
};

// ---- from the state machines ------------------------------------------------------------------------
struct ApplyResult {
  Index index;  // of the entry in this batch
  Index
      took_effect;  // of the entry that took effect first: smaller for a retry answered from the table
  // An encoded KvReply; of kOpenSession: empty (the session's id is `took_effect`), or the refusal of a copy
  // whose first one is forgotten.
  Payload reply;
  friend bool operator==(const ApplyResult&, const ApplyResult&) = default;
};
struct Applied {
  GroupId group;
  Generation generation;
  EntryId upto;
  std::vector<ApplyResult> results;  // of commands, openings and switches, in order
  bool ok = true;                    // false: the map failed; the node stops
  ModeState mode = {};               // of the namespace as of `upto`
  Digest rows = {};                  // StateMachine::compared_digest, as of `upto`
  std::uint64_t next_expiry_ms = 0;  // the first that a row has; 0 = none has one
  bool has_history = false;
  LateState late = {};
  Coverage coverage = {};
  std::uint64_t state_bytes = 0;  // of the keys, values and history that a snapshot would carry
  friend bool operator==(const Applied&, const Applied&) = default;
};
struct QueryAnswer {
  RequestId request;
  Payload reply;
  friend bool operator==(const QueryAnswer&, const QueryAnswer&) = default;
};
struct Answered {
  PortRequest id;
  GroupId group;
  EntryId at;  // the state that was read
  std::vector<QueryAnswer> answers;
  bool ok = true;
  VersionVector merged = {};  // of an eventual namespace: what of its era the state held
  friend bool operator==(const Answered&, const Answered&) = default;
};
struct Prepared {
  GroupId group;
  std::uint32_t era = 0;
  Stamp stamp;              // of the write, as it was asked for
  Payload writes;           // an OriginEntry's payload
  Payload reply;            // an encoded KvReply; empty: the write is refused
  bool ok = true;           // false: the map failed; the node stops
  bool over_quota = false;  // it is not to be made
  friend bool operator==(const Prepared&, const Prepared&) = default;
};
struct WasteFound {
  GroupId group;
  std::uint32_t era = 0;
  Stamp upto;  // as it was asked for
  WasteEnd end;
  bool ok = true;  // false: the map failed; the node stops
  friend bool operator==(const WasteFound&, const WasteFound&) = default;
};
struct Merged {
  GroupId group;
  std::uint32_t era = 0;
  WriterId origin;
  OriginSeq upto;
  bool ok = true;
  Generation generation = {};
  Digest rows = {};  // of all of them, then
  std::uint64_t next_expiry_ms = 0;
  std::vector<OriginAt> redo = {};  // `Coverage::redo`
  friend bool operator==(const Merged&, const Merged&) = default;
};
struct SnapshotOpened {
  PortRequest id;
  GroupId group;
  EntryId entry;  // the pinned state is as of this entry
  Generation generation;
  bool ok = true;
  ModeState mode = {};
  VersionVector merged = {};  // in an eventual era
  friend bool operator==(const SnapshotOpened&, const SnapshotOpened&) = default;
};
struct ChunkRead {
  PortRequest id;
  GroupId group;
  std::uint64_t number = 0;  // the one asked for, or 0 if the view ends before it
  Payload rows;
  bool last = false;
  bool ok = true;
  friend bool operator==(const ChunkRead&, const ChunkRead&) = default;
};
struct ChunkInstalled {
  PortRequest id;
  GroupId group;
  std::uint64_t number = 0;
  bool ok =
      true;  // false: these bytes are no chunk, or the finished state is not what its digest says
  VersionVector merged =
      {};  // of a finished state with sealed logs; unlike its name, this has their table
  friend bool operator==(const ChunkInstalled&, const ChunkInstalled&) = default;
};
struct FlushedGroup {
  GroupId group;
  Generation generation;
  Index applied;  // durable in the map
  friend bool operator==(const FlushedGroup&, const FlushedGroup&) = default;
};
struct MapFlushed {
  PortRequest id;
  std::vector<FlushedGroup> groups;
  bool ok = true;
  friend bool operator==(const MapFlushed&, const MapFlushed&) = default;
};
struct GenerationSwitched {
  GroupId group;
  Generation generation;
  EntryId applied;
  bool ok = true;
  ModeState mode = {};
  Digest rows = {};
  std::uint64_t next_expiry_ms = 0;
  LateState late = {};
  Coverage coverage = {};
  friend bool operator==(const GenerationSwitched&, const GenerationSwitched&) = default;
};

// ---- from clients -----------------------------------------------------------------------------------
enum class RequestKind : std::uint8_t {
  kWrite,        // `payload` is an encoded Command
  kRead,         // `payload` is an encoded Query
  kStaleRead,    // as kRead, of whatever this node has applied, if that is not older than `max_lag`
  kOpenSession,  // `payload` empty
  kCatalogue,    // `payload` is an encoded CatalogueCommand; group = kSystemGroup
  kSwitchMode,   // `payload` is an encoded SwitchMode
  kSetQuota,     // `payload` is an encoded SetQuota
  kInspect,      // how does the namespace stand? `payload` empty
  kConflicts,    // `payload` is an encoded ConflictQuery, and the result a ConflictReport
  // See engine/request/fallback.h. The first two have a batch of transactions that are plain (kv/txn.h).
  kFallbackRead,
  kFallbackWrite,
  kStartFallback,  // with a payload it only checks; the result is one byte, a FallbackObstacle
  kLate,  // `payload` is an encoded SetFallback or ClearLateList, and the result a LateReply
};
struct ClientRequest {
  RequestId id;  // given by the clients port, never twice in a boot, ascending
  GroupId group;
  RequestKind kind = RequestKind::kWrite;
  SessionId session;  // 0: the node lends its own
  SessionSeq seq;
  Payload payload;
  Duration timeout;  // 0 = Options::request_timeout
  // Of eventual namespaces only:
  Copies copies = kOneCopy;                  // of a write, before it is answered
  ReadLevel read_level = ReadLevel::kLocal;  // of a read
  Payload token = {};  // an encoded `Token` of what the client has seen; empty: nothing
  // Refused in another mode (nullopt: any), and by a node that has not come to this epoch of the namespace.
  std::optional<Mode> require_mode = {};
  std::uint32_t min_epoch = 0;
  // Of a stale read in a strong namespace: it shows everything that was acknowledged longer ago than this. 0: nothing is promised.
  Duration max_lag = {};
  friend bool operator==(const ClientRequest&, const ClientRequest&) = default;
};
struct ClientRequests {
  std::vector<ClientRequest> requests;  // of one turn
  friend bool operator==(const ClientRequests&, const ClientRequests&) = default;
};
// Rebalancing does not undo it. With kEveryGroup, the node hands over all that it leads, and rebalancing may.
struct TransferLeadership {
  GroupId group;
  NodeId target;  // 0 = whoever is best
  friend bool operator==(const TransferLeadership&, const TransferLeadership&) = default;
};
// Changes the voters of one group at once. Clients change the members through the catalogue (replica/membership_driver.h).
struct ChangeConfiguration {
  GroupId group;
  absl::InlinedVector<MemberChange, 4> changes;  // empty: leave the joint state
  Transition transition = Transition::kAuto;
  std::uint64_t expected_epoch = 0;  // of the configuration it replaces
  Index ordered_at = {};             // Configuration::ordered_at; 0: as it is
  friend bool operator==(const ChangeConfiguration&, const ChangeConfiguration&) = default;
};
// The operator has acknowledged the contradictions (raft/recovery.h). A leader that still shows one raises it again.
struct ClearContradictions {
  friend bool operator==(const ClearContradictions&, const ClearContradictions&) = default;
};

using Input =
    std::variant<LinkUp, LinkDown, FrameReceived, Wakeup, Persisted, PersistFailed, DiskSpace,
                 LogRead, OriginRead, Applied, Answered, Prepared, WasteFound, Merged,
                 SnapshotOpened, ChunkRead, ChunkInstalled, MapFlushed, GenerationSwitched,
                 ClientRequests, TransferLeadership, ChangeConfiguration, StateBacklog, LogDamaged,
                 StateDamaged, RebuildStepDone, OldDisk, ClearContradictions>;

const char* NameOf(const Input& input);

}  // namespace quorate
