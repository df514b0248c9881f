// engine/raft/progress.h — the leader's view of one peer.
//
// Model: a peer is probed (one empty message at a time, to find where the logs agree), replicated to (a
//   window of messages in flight), or sent a snapshot. One that said that its disk is full is paused beside
//   that: nothing but heartbeats goes there for a while, and no answer of it ends the pause.
// Invariants: match < next; nothing in flight unless replicating; the window is within its limits, one
//   message beyond excepted; match falls within a leadership only if the peer has restarted with less than it had.
// Units: indexes are log positions; the window is limited in messages and in bytes.
// Source: Raft dissertation 10.2.1; states as in etcd-io/raft.
#pragma once
#include <algorithm>
#include <deque>
#include <optional>

#include "engine/base/time.h"
#include "engine/raft/chunk_window.h"
#include "engine/raft/types.h"

namespace quorate {

enum class ProgressState : std::uint8_t { kProbe, kReplicate, kSnapshot };
const char* NameOf(ProgressState state);

struct InFlight {
  Index first;
  Index last;
  std::size_t bytes = 0;
  friend bool operator==(const InFlight&, const InFlight&) = default;
};

// After a snapshot, the leader keeps its log for the follower until that has caught up, stalls, or lags by more than this.
struct CatchUpHold {
  std::uint64_t max_bytes = 0;
  MonoTime stalls_at;
  friend bool operator==(const CatchUpHold&, const CatchUpHold&) = default;
};

struct Progress {
  NodeId node;
  ProgressState state = ProgressState::kProbe;
  Index match;
  BootNumber match_boot;  // of the peer, when it last confirmed `match`
  Index next{1};
  std::deque<InFlight> in_flight;
  std::size_t in_flight_bytes = 0;
  bool probe_sent = false;      // one probe is out; nothing more until an answer or a heartbeat's
  MonoTime last_contact{};      // when a valid answer of this leadership last came
  MonoTime vouched_at{};        // while the group slept: when its node last said that it knows so
  MonoTime rested_at{};         // when it last said that nothing is under way there
  MonoTime resend_at = kNever;  // when what is out counts as lost
  Duration resend_after{};      // doubles with every resend, up to the election timeout
  std::optional<MonoTime> paused_until;  // without space
  ReadCounter read_counter;              // the latest read round it answered
  Index commit_sent;                     // the greatest commit index it was told
  PortRequest log_read;                  // entries for it are being read; 0 = none
  SnapshotName snapshot;   // kSnapshot: what is being sent; generation 0 until the view is open
  ChunkWindow chunks;      // kSnapshot
  PortRequest chunk_read;  // kSnapshot: the next chunk is being read; 0 = none
  // Its own state is spoiled: it is sent one beside the log, whatever `state` says, and asks until it has it.
  bool needs_state = false;
  MonoTime chunk_at{};  // when a chunk was last sent or acknowledged; kNever: one is being read
  bool lacks_space = false;  // as of its last heartbeat reply
  Index log_start;  // of the leader when this began: until it replies, it may lack all after that
  std::optional<CatchUpHold> catch_up;
  Index recovery_entry;  // the first since it reported over this link that it is untrusted; 0: none

  // What is in flight counts as lost.
  void ResendChunks() {
    chunk_read = PortRequest();
    chunks.RestartAt(chunks.acknowledged());
  }
  MonoTime there_at() const { return std::max(last_contact, vouched_at); }
  friend bool operator==(const Progress&, const Progress&) = default;
};

}  // namespace quorate
