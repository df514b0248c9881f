// node/monitor/transfer_watch.h — counts and logs the snapshot transfers of namespaces.
//
// Model: a transfer begins with its first chunk. It is completed when the receiver uses the snapshot, and aborted when the
//   connection or the leadership ends or another snapshot replaces it. Bytes are those of the chunks, repeated ones included.
//   The catalogue's snapshot, a single small chunk, is not counted.
// Threads: one.
#pragma once
#include <cstdint>
#include <map>
#include <utility>

#include "engine/replica.h"
#include "node/journal.h"

namespace quorate {

struct TransferCounts {
  std::uint64_t active = 0;
  std::uint64_t completed = 0;
  std::uint64_t aborted = 0;
  std::uint64_t bytes = 0;
};

class TransferWatch {
 public:
  explicit TransferWatch(Journal& journal) : journal_(journal) {}

  void OnSent(const Replica& replica, const Send& send, MonoTime now);
  // Before the engine is given the frame.
  void OnReceived(const FrameReceived& frame);
  // After the step: the group may have begun to receive a snapshot.
  void Look(const Replica& replica, const Raft& raft, MonoTime now);
  // After the step: finds the transfers that have ended.
  void Settle(const Replica& replica, MonoTime now);

  const TransferCounts& sent() const { return sent_; }
  const TransferCounts& received() const { return received_; }

 private:
  using Key = std::pair<GroupId, NodeId>;
  struct Stream {
    SnapshotName name;
    Generation generation;  // that the receiver fills
    MonoTime started_at;
    std::uint64_t bytes = 0;
  };
  enum class Direction : std::uint8_t { kSend, kReceive };
  enum class End : std::uint8_t { kCompleted, kAborted };

  void LogStart(const Replica& replica, Direction direction, const Key& key);
  void LogEnd(const Replica& replica, Direction direction, const std::pair<const Key, Stream>& one,
              End end, MonoTime now);

  Journal& journal_;
  std::map<Key, Stream> sending_;
  std::map<Key, Stream> receiving_;
  std::map<Key, std::uint64_t> arrived_;  // bytes, in this step
  TransferCounts sent_;
  TransferCounts received_;
};

}  // namespace quorate
