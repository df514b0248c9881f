// engine/eventual/era_context.h — what an era (era.h) is given in a step, and what it asks its node to do.
#pragma once
#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "engine/base/time.h"
#include "engine/eventual/collect.h"
#include "engine/eventual/entry.h"
#include "engine/eventual/message.h"
#include "engine/eventual/options.h"
#include "engine/eventual/peer_list.h"

namespace quorate {

// ---- clients' requests ---------------------------------------------------------------------------------

struct EraWrite {
  RequestId request;
  Payload command;
  Copies copies = kOneCopy;
  VersionVector seen;  // by the client; the write finds all of it, and gets a later timestamp
  MonoTime deadline;
  // Of a command with a refresh: what was durable here when it arrived, and has to be merged first.
  std::optional<VersionVector> refresh_floor = {};
  friend bool operator==(const EraWrite&, const EraWrite&) = default;
};
struct EraRead {
  RequestId request;
  Payload query;
  ReadLevel level = ReadLevel::kLocal;
  VersionVector seen;  // by the client; the read sees at least this
  MonoTime deadline;
  friend bool operator==(const EraRead&, const EraRead&) = default;
};

enum class EraRefusal : std::uint8_t {
  kNone,
  kNotReady,   // the state store has not caught up with the logs, or has diverged
  kBusy,       // a limit was reached
  kClock,      // this node's timestamps are too far ahead of cluster time
  kTooFew,     // the write asks for more copies than there are voters
  kBehind,     // what the client has seen did not arrive in time
  kTimeout,    // a write has too few copies, but will spread; a read found no majority
  kEnded,      // the namespace was dropped
  kSwitching,  // the era is fenced; certainly not written
  kSwitched,   // the era has ended
  kOverQuota,  // certainly not written
  kNoVoter,    // this replica serves no clients
  kStopped,    // the node has stopped
};

// ---- the output of a step ------------------------------------------------------------------------------

struct EraOut {
  struct Append {  // part of this step's write
    WriterId origin;
    OriginSeq first;
    std::vector<OriginEntry> entries;
  };
  // Asks the state machine what a command writes, and which versions it replaces. It replies in order, by
  // `Era::OnPrepared` or `OwnWrites::OnRefused`.
  struct Prepare {
    Stamp stamp;
    Payload command;
  };
  struct Merge {  // the reply is `Era::OnMerged`
    WriterId origin;
    OriginSeq first;
    std::vector<OriginEntry> entries;
    PersistSeq after;
  };
  struct Query {  // the reply is `EraReads::OnAnswered`
    RequestId request;
    Payload query;
    std::uint64_t date_ms = 0;  // rows that have expired by then are left out
  };
  struct Read {  // of the log, from `first` to at most `last`; the reply is `Era::OnLogRead`
    WriterId origin;
    OriginSeq first;
    OriginSeq last;
  };
  struct Tell {  // a message to a peer
    NodeId to;
    PersistSeq after;
    EraMessage message;
  };
  struct Answer {  // a reply to a client
    RequestId request;
    PersistSeq after;
    EraRefusal refusal = EraRefusal::kNone;
    bool unknown = false;  // the write may take effect in spite of the refusal
    Version version;       // of what was written
    VersionVector token;   // covers the write, and what its client had seen
    bool verified = true;  // its timestamp comes from a time that a majority agreed on
    Payload reply;         // as it was prepared
  };
  struct Drop {  // part of this step's write, before the appends
    WriterId origin;
    OriginPlace upto;
    bool skips = false;  // it includes entries that this node never held
  };

  std::vector<Append> appends;
  std::vector<Prepare> prepares;
  std::vector<Merge> merges;
  std::vector<Query> queries;
  std::vector<Read> reads;
  std::vector<Tell> tells;
  std::vector<Answer> answers;
  std::vector<Drop> drops;
  std::vector<WriterId> deletions;  // of whole logs; part of this step's write
  bool flush = false;               // of the state store, so that entries can be compacted
  std::optional<Collect> collect;   // to propose, if this node leads; it has no `end` yet
  std::uint64_t collect_rows = 0;   // how many rows it may remove
  std::optional<Release> release;   // to propose, if this node leads and has applied its whole log
  bool has_hole = false;            // the release is to get rid of a damaged entry
  Index ready_for;                  // the waiting Raft entry that may now be applied; 0: none
  std::uint64_t refused_ahead = 0;  // entries too far ahead of cluster time
  std::uint64_t refused_space = 0;  // messages whose entries found no disk space
  std::uint64_t malformed = 0;      // messages
  std::vector<WriterId> forked;     // a peer has other entries in these logs
  bool needs_state = false;         // a snapshot: the state lacks entries, or has diverged
  bool confirmed = false;           // most members have the same rows
};

struct EraContext {
  MonoTime now;
  WallTime date;  // cluster time
  bool verified;  // a majority agreed on it
  const EraOptions& options;
  const NodeSet& members;
  const NodeSet& voters;  // a subset of the members
  // Every origin that may make entries, starting with one for each voter, in their order; 0 = not known yet.
  const std::vector<OriginId>& writers;
  std::uint64_t members_epoch;  // of the configuration that names them
  PersistSeq write;             // the number of this step's write, if it makes one
  bool has_space;               // on the disk, for entries of other origins
  // The Raft log is being replayed, so the node does not know yet what it promised before its restart. It accepts only
  // the entries that an incoming snapshot covers.
  bool only_wanted = false;
  bool may_skip = true;  // no snapshot that has been checked against the logs is being installed
  NodeId rows_of = {};   // the member from which this node's rows were copied; 0: none
  std::uint64_t next_expiry_ms = 0;  // the earliest expiry time in the state store; 0 = none
  std::uint64_t read_time_ms = 0;    // reads hide keys that expired by then; 0 = none
  Duration date_lag = {};            // ClusterClock::lag
  EraOut& out;
  bool takes_deletes = false;  // also without `has_space`
  // This node's writer. nullopt: the catalogue is being replayed. {}: the one that the era has.
  std::optional<WriterId> own = WriterId();
  bool awaits_state = false;  // the node applies no Raft entry until it has a snapshot
  bool leads = false;         // the Raft log
  // The disk is an old copy, and the node has not applied again all that it may have acted on.
  bool may_have_forgotten = false;
  bool has_stale_voters = false;  // for that reason, or until it has applied a committed change
};

// The request has certainly had no effect.
inline void Refuse(EraContext& context, RequestId request, EraRefusal refusal) {
  context.out.answers.push_back({.request = request,
                                 .after = {},
                                 .refusal = refusal,
                                 .unknown = false,
                                 .version = {},
                                 .token = {},
                                 .reply = {}});
}

inline bool MayWrite(const EraContext& context, OriginId origin) {
  return std::ranges::contains(context.writers, origin);
}

}  // namespace quorate
