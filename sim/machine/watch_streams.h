// sim/machine/watch_streams.h — the watch streams of a node's connection clients.
//
// Model: a client has one stream for each namespace that it watches, at the node of its connection. It takes messages at
//   the pace at which it takes results. After a stream or the connection has ended, its next turn resumes its watches.
// Violations: those of sim/check/watches.h, which is told here what is submitted and taken.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "engine/service/watch_hub.h"
#include "sim/check/watches.h"
#include "sim/protocols/translation.h"
#include "sim/shared/shared.h"
#include "storage/state/map_store.h"

namespace quorate::sim {

struct Reader;

class WatchStreams {
 public:
  WatchStreams(const ProtocolNode& protocols, service::WatchHub& hub, NodeId node)
      : protocols_(protocols), shared_(protocols.shared), hub_(hub), node_(node) {}
  // `map`: the host's state store, without injected faults.
  void Attach(const Host& host, const MapStore& map);

  void Submit(Reader& reader, GroupId group, const ScriptedWatch& command);
  // Opens the streams that the client lacks for its watches.
  void Resume(Reader& reader);
  void Close(const Reader& reader);

  // A client has taken a strong result with this revision.
  void OnAcknowledged(GroupId group, Revision revision);
  void OnClusterTime(std::uint64_t now_ms) { date_ms_ = std::max(date_ms_, now_ms); }
  // When a client takes its next message.
  std::optional<std::int64_t> NextRead() const;
  // After the service has advanced.
  void Iterate(MonoTime now, const std::vector<service::StreamId>& ready);

 private:
  struct Stream {
    Reader* reader = nullptr;
    GroupId group;
    service::StreamId id;
    bool needs_leader = false;
    std::unique_ptr<WatchTranslation> translation = {};  // may be nullptr
    std::optional<MonoTime> leaderless_since = {};
    bool may_have_message = false;
    std::optional<Digest> drained_at = {};  // the node's state, if nothing has happened since
    // The time by which reads hide expired keys: as last sampled, and as sampled before that.
    MonoTime read_time_at = {};
    std::uint64_t read_time_ms = 0;
    std::uint64_t overdue_ms = 0;
    std::vector<history::SharedChange> partial = {};
  };

  Stream& Open(Reader& reader, GroupId group);
  void Send(Stream& stream, service::WatchCommand command);
  WatchCheck::Context ContextOf(const Stream& stream) const;
  // Returns whether the stream has ended.
  bool TakeMessages(Stream& stream);
  void CheckHasLeader(Stream& stream, MonoTime now);
  void NoteReadTime(Stream& stream, MonoTime now) const;
  void CheckDrained(Stream& stream, MonoTime now);

  const ProtocolNode& protocols_;
  Shared& shared_;
  service::WatchHub& hub_;
  const NodeId node_;
  const Host* host_ = nullptr;
  const MapStore* map_ = nullptr;
  std::map<std::pair<std::uint32_t, GroupId>, Stream> streams_;  // by client
  std::map<GroupId, std::int64_t> acknowledged_;
  std::uint64_t date_ms_ = 0;
};

}  // namespace quorate::sim
