// engine/ports.h — what the host needs from the world.
//
// Model: interfaces declared by the one who needs them. Everything asynchronous is answered by an `Input`
//   that the driver feeds to the host later: no port calls back.
// Threads: none here; a port that uses one hands results over to the driver's thread.
#pragma once
#include <span>
#include <vector>

#include "engine/effect.h"
#include "engine/map_port.h"
#include "engine/row_loader.h"

namespace quorate {

// The truth: one stream of records, durable in order.
class LogPort {
 public:
  virtual ~LogPort() = default;
  // Takes batch `seq`, the successor of the one before. Answered by Persisted{upto >= seq} or PersistFailed.
  virtual void Append(PersistSeq seq, std::span<const LogRecord> records) = 0;
  // End of a turn: what was appended is to be made durable now, with one sync for all.
  virtual void Sync() = 0;
  // Answered by LogRead. Sees what was appended before, durable or not.
  virtual void Read(const ReadLog& request) = 0;
  // Answered by OriginRead, likewise.
  virtual void Read(const ReadOrigin& request) = 0;
};

struct Outgoing {
  NodeId to;
  LinkSession session;
  std::vector<PeerMessage> messages;  // one frame
};
class WirePort {
 public:
  virtual ~WirePort() = default;
  // May lose, delay, and (over a new session) reorder.
  virtual void Send(Outgoing frame) = 0;
};

namespace history {
class Feed;
}  // namespace history

class ClientsPort {
 public:
  virtual ~ClientsPort() = default;
  virtual void Answer(RequestId request, const Outcome& outcome) = 0;
  // A few bytes of a read can ask for megabytes, and only the port knows who takes what he has asked for. Before a read is
  // evaluated: false, and it is not. It is answered as done with an empty result, which no read has; the port may ask anew.
  virtual bool HasRoomFor(RequestId /*read*/) { return true; }
  // After it was: its answer will have so many bytes.
  virtual void Expect(RequestId /*read*/, std::size_t /*bytes*/) {}
  // Whether the read may get such an empty result instead of waiting for the disk. If it does, `load` reads what was missing.
  virtual bool MayAwaitLoad(RequestId /*read*/) { return false; }
  virtual void AwaitLoad(RequestId /*read*/, std::uint64_t /*load*/) {}
  // For watches: where the group's next changes are to be appended; nullptr: nowhere.
  virtual history::Feed* FeedOf(GroupId /*group*/) { return nullptr; }
  // The group's state machine has changed, was replaced, or is gone.
  virtual void OnStateChanged(GroupId /*group*/) {}
};

class Replica;
// Sees what the engine is given, and what comes of it: for recordings. Changes nothing.
class StepWatch {
 public:
  virtual ~StepWatch() = default;
  // Just before the engine starts, and before it is given an input.
  virtual void OnStart(Now now) = 0;
  virtual void OnInput(Now now, const Input& input) = 0;
  // The step is made, its effects (`last_effects`) are not carried out yet.
  virtual void OnStepped(const Replica& replica) = 0;
};

}  // namespace quorate
