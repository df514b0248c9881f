// sim/check/expiry.h — cluster time and TTLs, measured against the simulator's true time.
//
// Model: a TTL starts at one reading of cluster time and ends at another, perhaps on another node. It lasts its duration
//   exactly if cluster time minus true time (the *offset*) stays put. The offset may move at the drift of the monotonic
//   clocks plus the slew, and may jump at a cold start, as far as some wall clock was ahead.
// Reported ids: EXP-4 cluster time gains or loses on true time, or a TTL started from a wrong estimate · EXP-5 a read
//   returns a key that expired more than the bound before · EXP-6 a node shows a key again that it had shown as expired.
// Units: nanoseconds, unless named otherwise. Threads: one. Errors: violations go to `Verdicts`.
#pragma once
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "engine/kv/reply.h"
#include "engine/replica.h"
#include "sim/check/violation.h"

namespace quorate::sim {

class ExpiryCheck {
 public:
  ExpiryCheck(Verdicts& verdicts, Duration bound) : verdicts_(verdicts), bound_ns_(bound.ns) {}

  // What a node's clocks show at the true time `now_ns`.
  struct Reading {
    std::int64_t now_ns = 0;
    WallTime wall;  // plus the calendar offset that an operator has set
    WallTime date;
    bool verified = false;
  };
  void OnBoot(NodeId node, std::int64_t mono_drift_ppm);
  // An old copy of its disk knows nothing of what the node has shown since.
  void OnRestored(NodeId node);
  void OnClock(NodeId node, const Reading& reading, const Input& input);
  void OnEffects(NodeId node, const Replica& replica, const Effects& effects);
  void OnRequest(NodeId node, const Reading& reading, const ClientRequest& request);
  void OnReply(NodeId node, RequestId id, const Outcome& outcome, std::int64_t now_ns);
  // The largest of any monotonic clock.
  std::int64_t drift_ppm() const { return drift_ppm_; }

 private:
  struct Offset {
    std::int64_t ns = 0;
    std::int64_t at_ns = 0;
  };
  struct Request {
    ClientRequest request;
    Reading reading;
    std::uint64_t number = 0;  // in the order of requests and replies of the run
    // Of a read, when it was handed to the state machine:
    std::optional<ModeState> mode = {};
    Index applied = {};
    std::uint64_t date_ms = 0;
  };
  struct Process {
    std::optional<Offset> first;  // when it became verified
    std::int64_t latest_ns = 0;   // a delayed notice can make the first one too small
    std::optional<Offset> least;  // that it may have from now on, before drift
    std::map<RequestId, Request> requests;
  };
  struct Shown {
    Version version;
    std::uint64_t expiry_ms = 0;
    std::optional<std::uint64_t> hidden_since;
  };

  std::int64_t DriftSince(std::int64_t since_ns, std::int64_t now_ns) const;
  void CheckEstimate(NodeId node, const Request& write, std::int64_t now_ns);
  void CheckNotLate(NodeId node, const Request& read, const ReplyRow& row, std::int64_t now_ns);
  void CheckStaysHidden(NodeId node, const Request& read, const ReplyRow& row);
  void CheckStaysLogged(NodeId node, const Request& read, Index serial);

  Verdicts& verdicts_;
  std::int64_t bound_ns_;
  std::int64_t drift_ppm_ = 0;
  std::optional<std::int64_t> wall_offset_;  // the largest that any wall clock had
  std::optional<Offset> greatest_;           // that cluster time may have, before drift
  bool disk_was_full_ = false;
  std::uint64_t count_ = 0;
  std::map<NodeId, Process> processes_;
  std::map<std::tuple<NodeId, GroupId, std::string>, Shown> shown_;
  std::map<GroupId, std::set<Index>> expire_entries_;
  // The last Expire entry that a stale read has shown, and since when.
  std::map<std::pair<NodeId, GroupId>, std::pair<Index, std::uint64_t>> logged_;
};

}  // namespace quorate::sim
