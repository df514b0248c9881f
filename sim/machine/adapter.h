// sim/machine/adapter.h — the protocol adapter of a simulated process: every client enters the engine through its service.
//
// Model: each connection (messages.h) is one of the service. Its requests wait here while that is full, and its results
//   stay in the service while the client does not read. Connections are served in iterations of their own, like those of
//   an event loop. Some clients' requests and results pass through a real protocol (sim/protocols/translation.h).
// Violations: those of sim/check/connections.h, which is told here what is submitted and taken.
// Units: virtual nanoseconds.
#pragma once
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "engine/service/service.h"
#include "net/peer/link_table.h"
#include "sim/machine/txn_procedure.h"
#include "sim/machine/watch_streams.h"
#include "sim/network/messages.h"
#include "sim/network/wire.h"
#include "sim/protocols/translation.h"
#include "sim/shared/shared.h"

namespace quorate::sim {

class LockPort;
class RespAdapter;

class Adapter {
 public:
  Adapter(Shared& shared, Wire& wire, NodeId node, const Options& options);
  ~Adapter();
  void Attach(const Host& host, const MapStore& map);
  // Before the host is destroyed: a call that is cancelled may still use the service.
  void Detach();
  // In a run with programs, after `Attach`. `links` must outlive the adapter.
  void OpenResp(LinkTable& links, Now now);
  // nullptr: it is not open.
  RespAdapter* resp() { return resp_.get(); }

  // ---- the engine
  service::Service& service() { return service_; }
  // What is left of the TTL of a key, or of the first to expire, by this replica; 0: none. It meets no fault.
  Duration TtlOf(GroupId group, std::optional<std::string_view> key, Now now) const;
  // Any step may end a wait for replicas.
  void OnStep() { has_stepped_ = true; }

  // ---- connections
  void Receive(ClientCall call);
  // No effect if it has not arrived here.
  void Reset(Socket& socket);
  void ResetAll();
  // The client sends nothing more, reads at once, and waits for replicas only briefly.
  void WindDown(Socket& socket, Now now);
  // Resets the pipelines that are finished, and returns whether all requests are. `since`: when the core had a leader.
  // Violations: CONN-11 if a connection gets no result for `bound_ns`.
  bool Drain(std::int64_t since, std::int64_t bound_ns);

  // Whether an iteration has something to do now.
  bool HasWork() const;
  MonoTime NextWakeup() const;
  // When a slow client reads again, or a round of procedures goes on.
  std::optional<std::int64_t> NextRead() const;
  // Returns the requests for the engine.
  std::vector<ClientRequest> Iterate(Now now);

 private:
  // A request whose result was not taken.
  struct Pending {
    enum class Kind : std::uint8_t { kData, kManagement, kRefusedHere };
    Kind kind = Kind::kData;
    ConnectionRequest::Kind form = {};  // of kData
  };
  struct Link {
    std::shared_ptr<Socket> socket;
    service::ConnectionId id;
    std::unique_ptr<Translation> translation = {};
    std::deque<ClientRequestItem> unsubmitted = {};
    std::deque<Pending> pending = {};
    bool may_have_result = false;
    std::int64_t last_result_at = 0;

    bool is_idle() const { return unsubmitted.empty() && pending.empty(); }
    bool waits_for_replicas() const;
  };

  struct RunningRound {
    std::shared_ptr<service::Round> round;
    std::shared_ptr<RoundRun> run;  // nullptr: it runs programs' commands
    std::int64_t started_at = 0;
    std::int64_t due = 0;
    bool has_run = false;
  };

  std::uint64_t ClusterTimeMs(Now now) const;
  // Returns the connections that have results.
  std::vector<service::ConnectionId> Advance(Now now);
  void Close(std::uint32_t socket);
  static std::int64_t ReadsAt(const Link& link);
  bool IsFull(const Link& link) const;
  void StartRound(Now now);
  void ContinueRound(Now now);
  void TakeResults(Link& link, Now now);
  void NoteResult(const Link& link, ConnectionRequest::Kind form, const service::Result& result);
  void Submit(Link& link, ClientRequestItem item, Now now);
  void SubmitData(Link& link, GroupId group, DataRequest data, Now now);
  void CheckProgress();

  Shared& shared_;
  Wire& wire_;
  const NodeId node_;
  const Options options_;
  const Host* host_ = nullptr;
  const MapStore* map_ = nullptr;
  service::Service service_;
  ProtocolNode protocols_{shared_, options_};
  WatchStreams streams_{protocols_, service_.watches(), node_};
  SimulatedThread thread_;
  std::optional<RunningRound> running_;
  std::unique_ptr<RespAdapter> resp_;
  std::unique_ptr<LockPort> locks_;
  std::map<std::uint32_t, Link> links_;  // by socket
  bool has_stepped_ = false;             // since the last iteration
};

}  // namespace quorate::sim
